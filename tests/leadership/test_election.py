import pytest

from mesh.errors import NoRoom, StreamTaken
from mesh.gossip.member import LeadState, Status
from mesh.leadership import timing
from mesh.leadership.election import goes_first
from mesh.media.frame import Kind
from mesh.stream.end import End
from tests.leadership.alone import KEY, Alone, leads

AWAY = (Status.SUSPECT, Status.UNREACHABLE, Status.DEAD)
OTHERS = [
    # whether a standby claims, what b says of the stream, how b is, and whether the claim wins
    (False, LeadState.LIVE, Status.ALIVE, False),
    (False, LeadState.LIVE, Status.DRAINING, False),
    (False, LeadState.STALLED, Status.ALIVE, True),
    (False, LeadState.CLAIM, Status.ALIVE, False),
    (False, LeadState.STANDBY, Status.ALIVE, False),
    (False, LeadState.STANDBY_CLAIM, Status.ALIVE, False),
    (True, LeadState.LIVE, Status.ALIVE, False),
    (True, LeadState.CLAIM, Status.ALIVE, True),
    (True, LeadState.STANDBY, Status.ALIVE, True),
    (True, LeadState.STANDBY_CLAIM, Status.ALIVE, False),
    *((standby, state, status, True) for standby in (False, True) for state in LeadState for status in AWAY),
]


def ended(age_ms: int) -> End:
    """The end of a log whose newest frame came so long ago."""
    return End(3, {Kind.VIDEO: 1000}, 0, age_ms)


def wins(alone: Alone, standby: bool = False, supersedes: str = "") -> bool:
    """Whether a claim of node a wins; it is withdrawn then."""
    election = alone.leadership._election

    def steps():
        with election.claim(LeadState.STANDBY_CLAIM if standby else LeadState.CLAIM, supersedes) as claim:
            yield from election.win(claim, supersedes)
            raise ZeroDivisionError

    try:
        alone.decide(steps())
    except ZeroDivisionError:
        return True
    except StreamTaken as error:
        assert str(error).startswith(KEY) and str(error).endswith(" b")
        return False
    finally:
        assert alone.entry is None


@pytest.mark.parametrize(("standby", "state", "status", "won"), OTHERS)
def test_a_claim_yields_to_a_node_that_is_heard_and_leads_or_goes_first(
    standby: bool, state: LeadState, status: Status, won: bool
) -> None:
    alone = Alone()
    alone.says(leads("b", 3, state))
    alone.member("b", status)
    assert wins(alone, standby) == won


def test_of_two_equal_claims_the_one_that_was_known_before_wins_or_else_the_higher_node() -> None:
    for state in (LeadState.CLAIM, LeadState.STANDBY_CLAIM):
        low, high = leads("a", 0, state), leads("b", 0, state)
        assert goes_first(high, low, known=False) and not goes_first(low, high, known=False)
        assert goes_first(low, high, known=True)


def test_a_claim_that_comes_while_this_one_is_held_wins_by_the_higher_node() -> None:
    alone = Alone()
    procedure = alone.leadership.run(alone.publishing(), alone.now)
    alone.run(timing.MIN_CLAIM_S / 2)
    assert alone.entry == leads("a", 0, LeadState.CLAIM)
    alone.says(leads("b", 0, LeadState.CLAIM))
    alone.run(1, lambda: procedure.done)
    assert isinstance(procedure.error, StreamTaken) and alone.entry is None


def test_a_claim_is_made_once_at_a_time_on_a_node() -> None:
    alone = Alone()
    first, second = (alone.leadership.run(alone.publishing(), alone.now) for _ in range(2))
    alone.run(1)
    assert first.result() is alone.leadership.publishers.leading and isinstance(second.error, StreamTaken)


@pytest.mark.parametrize(("ages_ms", "won"), [((20, 20), False), ((20, 320), True), ((400,), True)])
def test_a_leader_that_cannot_be_reached_is_respected_as_long_as_the_stream_flows(
    ages_ms: tuple[int, ...], won: bool
) -> None:
    alone = Alone()
    alone.says(leads("b"), leads("c", 0, LeadState.STALLED))
    alone.member("b", Status.UNREACHABLE)
    ages = iter(ages_ms)

    class Told(dict[str, End]):
        def items(self):
            return {"c": ended(next(ages))}.items()

    alone.told = Told()
    assert wins(alone) == won


@pytest.mark.parametrize(("standby", "age_ms", "won"), [(False, 2100, True), (False, 60, False), (True, 60, True)])
def test_a_stale_publisher_that_sends_again_is_respected_by_a_new_one(standby: bool, age_ms: int, won: bool) -> None:
    alone = Alone()
    alone.says(leads("b"))
    alone.told = {"b": ended(age_ms)}
    assert wins(alone, standby, supersedes="b") == won


@pytest.mark.parametrize("silent_ms", [0, 300, 1900, 60_000])
def test_a_new_publisher_waits_until_the_old_one_has_been_silent_for_long_enough(silent_ms: int) -> None:
    alone = Alone()
    alone.says(leads("b"))
    began = alone.now

    class Told(dict[str, End]):
        def items(self):
            return {"b": ended(silent_ms + round(1000 * (alone.now - began)))}.items()

    alone.told = Told()
    assert alone.decide(alone.leadership._election.find_stale()) == "b"
    assert alone.now - began == pytest.approx(max(0, timing.STALE_S - silent_ms / 1000), abs=0.02)


def test_a_new_publisher_is_refused_as_soon_as_the_old_one_sends() -> None:
    alone = Alone()
    alone.says(leads("b"))
    began = alone.now

    class Told(dict[str, End]):
        def items(self):
            sent_at = began + 0.5 if alone.now > began + 0.5 else began - 0.3
            return {"b": ended(round(1000 * (alone.now - sent_at)))}.items()

    alone.told = Told()
    with pytest.raises(StreamTaken, match="live/x is live on b"):
        alone.decide(alone.leadership._election.find_stale())
    assert 0.5 < alone.now - began < 0.5 + 3 * timing.LOOK_S


def test_a_leader_that_does_not_say_whether_its_publisher_sends_is_respected() -> None:
    alone = Alone()
    alone.says(leads("b"))
    with pytest.raises(StreamTaken):
        alone.decide(alone.leadership._election.find_stale())


def test_a_node_that_begins_to_leave_while_it_claims_leads_nothing() -> None:
    alone = Alone()
    procedure = alone.leadership.run(alone.publishing(), alone.now)
    alone.member("a", Status.DRAINING)
    alone.run(1)
    assert isinstance(procedure.error, NoRoom) and alone.entry is None


def test_an_answer_that_is_long_on_its_way_does_not_make_a_silent_publisher_seem_to_send() -> None:
    alone = Alone()
    alone.says(leads("b"))
    began = alone.now

    class Told(dict[str, End]):
        def items(self):
            end = ended(round(1000 * (alone.now - began)))
            alone.now += 0.2
            return {"b": end}.items()

    alone.told = Told()
    assert alone.decide(alone.leadership._election.find_stale()) == "b"


def test_an_election_does_not_wait_for_the_answer_of_a_node_that_has_died() -> None:
    alone = Alone()
    alone.says(leads("b"))
    procedure = alone.leadership.run(alone.leadership._election.ask_ends(), alone.now)
    assert not procedure.done
    alone.member("b", Status.DEAD)
    alone.leadership.tables_changed(alone.now)
    assert procedure.done
