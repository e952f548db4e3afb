import pytest

from tools.bench.load.clip import noise
from tools.bench.load.publisher import Feed
from tools.bench.load.wire import PUBLISH


@pytest.mark.parametrize(("burst_ms", "count"), [(0, 1), (100, 3)])
def test_a_write_has_the_tags_of_one_burst(burst_ms: int, count: int) -> None:
    clip, wire = noise(100, fps=25, sound=False), PUBLISH["http"]("http://a/live/x.flv", 4096)
    data, end, end_s = Feed(clip, False, burst_ms).write(wire, 0)
    assert data == b"".join(map(wire.encode, clip.tags[:count]))
    assert (end, end_s) == (count, count / 25)


@pytest.mark.parametrize(("burst_ms", "times"), [(0, [5.001, 5.009, 5.011]), (100, [5.01, 5.01, 5.02])])
def test_bursts_that_are_due_at_nearly_the_same_time_are_sent_together(burst_ms: int, times: list[float]) -> None:
    feed = Feed(noise(100), False, burst_ms)
    assert [feed.tick(due) for due in (5.001, 5.009, 5.011)] == pytest.approx(times)
