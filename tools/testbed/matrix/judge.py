"""The judge: compares what a player has shown and played with the show, and names each fault."""

from bisect import bisect_left
from dataclasses import dataclass, field
from itertools import pairwise
from statistics import median

import numpy as np

from tools.testbed.matrix.show import BEEP_HZ, EVENT_S, LEVEL, TONE_HZ, Show

RATE = 8000
"""The rate at which the judge listens, in Hz."""
WINDOW, HOP = 160, 40
"""The samples in which a frequency is measured, and those from one measurement to the next."""
NEAR_S = 0.35
"""How near to an interruption at the source the tone may be disturbed. Codecs have long frames, and delays."""


@dataclass
class Viewing:
    """What a player has shown and played from one file or source. Times are seconds on its clock."""

    pictures: list[tuple[float, int]] = field(default_factory=list)
    """The time and the number of each picture, in the order in which they were shown."""
    sound: np.ndarray = field(default_factory=lambda: np.zeros(0))
    """One channel, at `RATE`."""
    sound_times: np.ndarray = field(default_factory=lambda: np.zeros(0))
    """The time of each of its samples."""
    excused: list[float] = field(default_factory=list)
    """Times at which the player stood still or hurried, so that the tone cannot be steady."""
    errors: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class Demands:
    """What is expected of one player."""

    picture: bool = True
    sound: bool = True
    joins_s: float = EVENT_S
    """The latest time of the show at which it may begin."""
    unseen_s: float = 0.0
    """The longest series of pictures that may be missing. The judge in a browser does not get to see each one."""
    sync_s: float = 0.05
    """How far a beep may be from its flash."""
    clicks: int = 0
    """How many clicks are allowed. On a busy machine, a browser's output has some of its own."""


def faults(show: Show, viewings: list[Viewing], demands: Demands) -> list[str]:
    """All that is wrong with what a player has shown and played, in words."""
    found = [error for viewing in viewings for error in viewing.errors]
    numbers = [number for viewing in viewings for _, number in viewing.pictures]
    if demands.picture:
        found += _picture_faults(show, numbers, demands)
    elif numbers:
        found.append("it has pictures, which were not expected")
    heard = [_heard(viewing) for viewing in viewings]
    beeps = sum(len(beeps) for beeps, _ in heard)
    if not demands.sound:
        return found + ["it has sound, which was not expected"] * bool(beeps)
    expected = [beep for beep in show.beeps if beep > demands.joins_s and not _near(beep, show.breaks)]
    if beeps < len(expected) - 1:
        found.append(f"{beeps} beeps were heard, expected at least {len(expected) - 1}")
    clicks = []
    for viewing, (beeps, disturbed) in zip(viewings, heard, strict=True):
        disturbed = [time for time in disturbed if not _near(time, [(at, at) for at in viewing.excused])]
        if viewing.pictures and max(number for _, number in viewing.pictures) < len(show.pictures):
            found += _sync_faults(show, viewing, beeps, demands.sync_s)
            clicks += [_show_time(show, viewing, time) for time in disturbed if not _at_break(show, viewing, time)]
        else:  # without pictures, nothing tells where in the show a click is
            clicks += _bursts(disturbed)[4 * len(show.breaks) :]
    if len(bursts := _bursts(clicks)) > demands.clicks:
        found.append(f"{len(bursts)} clicks in the tone, at {', '.join(f'{time:.2f}' for time in bursts[:5])} s")
    return found


def _picture_faults(show: Show, numbers: list[int], demands: Demands) -> list[str]:
    if not numbers or max(numbers) >= len(show.pictures):
        return ["a picture is garbled" if numbers else "no picture was shown"]
    found = []
    if show.pictures[numbers[0]] > demands.joins_s:
        found.append(f"the first picture is from {show.pictures[numbers[0]]:.2f} s")
    allowed = max(2, int(demands.unseen_s * show.encoder.fps)) if demands.unseen_s else 0
    for before, after in pairwise([*numbers, len(show.pictures)]):
        if after <= before - 2 * bool(allowed):  # the judge in a browser may be a picture ahead
            found.append(f"picture {after} came after {before}")
        elif after - before - 1 > allowed:
            found.append(f"{after - before - 1} pictures are missing after {show.pictures[before]:.2f} s")
    return found[:5]


def _sync_faults(show: Show, viewing: Viewing, beeps: list[float], sync_s: float) -> list[str]:
    times = [_show_time(show, viewing, beep) for beep in beeps if not _near(beep, [(it, it) for it in viewing.excused])]
    late = [(time, time - min(show.beeps, key=lambda beep: abs(beep - time))) for time in times]
    late = [(time, by) for time, by in late if abs(by) > sync_s and not _near(time, show.breaks)]
    return [f"the beep at {time:.1f} s is {1000 * by:+.0f} ms from its flash" for time, by in late[:3]]


def _show_time(show: Show, viewing: Viewing, time: float) -> float:
    """Where in the show the pictures are at this time of the player."""
    at = bisect_left(viewing.pictures, (time,))
    before = viewing.pictures[max(0, at - 3) : max(1, at)]  # a player may show a single one late
    return time + median(show.pictures[number] - shown for shown, number in before)


def _at_break(show: Show, viewing: Viewing, time: float) -> bool:
    """Whether the source has no steady tone at this time of the player, which may be one without a publisher."""
    at = bisect_left(viewing.pictures, (time,))
    around = [show.pictures[number] for _, number in viewing.pictures[max(0, at - 3) : at + 1]]
    paused = any(around[0] < since == until <= around[-1] for since, until in show.breaks)
    return paused or _near(_show_time(show, viewing, time), show.breaks)


def _heard(viewing: Viewing) -> tuple[list[float], list[float]]:
    """The times at which beeps begin, and those at which the tone is not steady, apart from its start and end."""
    if len(viewing.sound) < RATE:
        return [], []
    windows = np.lib.stride_tricks.sliding_window_view(viewing.sound, WINDOW)[::HOP]
    times, weights = viewing.sound_times[WINDOW // 2 :: HOP][: len(windows)], np.hanning(WINDOW)
    tone, beep = (
        windows @ (weights * np.exp(-2j * np.pi * hz * np.arange(WINDOW) / RATE)) / (weights.sum() * LEVEL / 2)
        for hz in (TONE_HZ, BEEP_HZ)
    )
    sounding = np.flatnonzero(abs(tone) > 0.3)
    if not len(sounding):
        return [], []
    level = np.median(abs(tone[sounding]))
    beeping = abs(beep) > level / 2
    # Each measurement of a steady tone is the one before it, turned by the same angle.
    turned = tone[:-2] * np.exp(2j * np.pi * TONE_HZ * 2 * HOP / RATE)
    unsteady = np.flatnonzero((abs(tone[2:] - turned) > level / 5) | (abs(tone[2:]) < level / 2))
    edge = round(NEAR_S * RATE / HOP)
    unsteady = unsteady[(unsteady > sounding[0] + edge) & (unsteady < sounding[-1] - edge)]
    return [*times[1:][beeping[1:] & ~beeping[:-1]]], [*times[unsteady]]


def _near(time: float, spans: list[tuple[float, float]]) -> bool:
    return any(since - NEAR_S < time < until + NEAR_S for since, until in spans)


def _bursts(times: list[float]) -> list[float]:
    """The first time of each disturbance."""
    bursts: list[float] = []
    for before, time in pairwise([-np.inf, *times]):
        if abs(time - before) > 0.03:
            bursts.append(time)
    return bursts
