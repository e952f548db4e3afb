import pytest

from mesh.access.greeting import Greeting


@pytest.mark.parametrize(
    ("greeting", "token"),
    [
        (Greeting("token=a+b/c="), "a+b/c="),
        (Greeting("token=a%2Bb", bearer="b"), "a+b"),
        (Greeting("token=", bearer="b", password="c"), "b"),
        (Greeting(password="c"), "c"),
    ],
)
def test_the_token_is_in_the_query_or_else_in_a_header(greeting, token):
    assert greeting.token == token


@pytest.mark.parametrize(
    ("query", "changed"),
    [("", "token=a%2Bb"), ("x&via=a&y=%2f:", "x&y=%2f:&token=a%2Bb"), ("token=c&via", "token=c")],
)
def test_parameters_are_removed_and_added_and_the_others_stay_as_written(query, changed):
    assert Greeting(query).query_without({"via"}, token="a+b", sid="") == changed
