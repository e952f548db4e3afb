import pytest

from mesh.media.frame import AUDIO, EPOCH_SHIFT, VIDEO, Frame
from mesh.stream.log import Budget, StreamLog
from mesh.stream.quality import Pictures, Punctuality, pictures

LATE_S = 2.0


def opened() -> StreamLog:
    log = StreamLog("live/x", 10, 1 << 20, Budget(1 << 20))
    log.begin(1, "n1")
    return log


def write(log: StreamLog, kind: int, dts: int, keyframe: bool = False) -> None:
    log.append(Frame(max(log.head, 1 << EPOCH_SHIFT), kind, dts, 0, keyframe, False, b"x"))


@pytest.mark.parametrize(
    ("shown", "expected"),
    [
        (0, Pictures()),
        (10, Pictures(25.0, 0, 40)),  # the only keyframe so far
        (51, Pictures(25.0, 2000, 40)),
        (120, Pictures(25.0, 2000, 40)),
    ],
)
def test_the_rhythm_of_the_video_is_that_from_keyframe_to_keyframe(shown: int, expected: Pictures) -> None:
    log = opened()
    for number in range(shown):
        write(log, VIDEO, 40 * number, number % 50 == 0)
        write(log, AUDIO, 40 * number)
    assert pictures(log) == expected


def test_missing_pictures_are_a_gap_and_jitter() -> None:
    log = opened()
    for dts in 0, 40, 80, 200, 240, 280:
        write(log, VIDEO, dts, dts == 0)
    assert pictures(log)[2:] == (120, 40.0)


def test_video_that_has_ended_has_no_rhythm() -> None:
    log = opened()
    write(log, VIDEO, 0, True)
    for dts in range(0, 15_000, 1000):
        write(log, AUDIO, dts)
    assert pictures(log) == Pictures()


def test_sound_has_no_pictures() -> None:
    log = opened()
    write(log, AUDIO, 0)
    assert pictures(log) == Pictures()


class Publisher:
    """Sends a frame each 0.2 s, after a delay."""

    def __init__(self) -> None:
        self.log = opened()
        self.punctuality = Punctuality(self.log)
        self.now = 1000.0

    def send(self, seconds: float, delay_s: float = 0.0, growing: float = 0.0) -> bool:
        """Whether the stream is degraded after so many seconds; `growing` is how much longer each second takes."""
        for _ in range(round(5 * seconds)):
            self.now += 0.2
            delay_s += 0.2 * growing
            newest = max(self.log.last_dts.values(), default=-1)
            write(self.log, AUDIO, max(newest + 1, round(1000 * (self.now - delay_s - 900))))
            self.punctuality.check(self.now, LATE_S)
        return self.punctuality.degraded


def test_a_stream_is_degraded_while_its_frames_are_late() -> None:
    publisher = Publisher()
    assert not publisher.send(20)
    assert not publisher.send(10, delay_s=1.5) and publisher.punctuality.late_ms == 1500
    assert not publisher.send(1, delay_s=3), "one late second is not enough"
    assert publisher.send(5, delay_s=3) and publisher.punctuality.late_ms == 3000
    assert publisher.send(2), "two punctual seconds are not enough"
    assert not publisher.send(5)


def test_an_encoder_that_is_too_slow_degrades_its_stream() -> None:
    assert Publisher().send(60, growing=0.1)


def test_players_get_used_to_a_constant_delay() -> None:
    publisher = Publisher()
    publisher.send(20)
    assert publisher.send(20, delay_s=3)
    assert not publisher.send(60, delay_s=3)


def test_a_pause_is_no_delay() -> None:
    publisher = Publisher()
    publisher.send(20)
    for _ in range(100):
        publisher.now += 0.2
        publisher.punctuality.check(publisher.now, LATE_S)
    assert not publisher.punctuality.degraded and not publisher.send(5)
