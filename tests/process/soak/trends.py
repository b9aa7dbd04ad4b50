"""Decides whether a measurement levels off under a steady load, and whether it returns once everything has expired."""
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median

# The last three eighths of a series need two values each.
SAMPLES_MIN = 16


@dataclass(frozen=True)
class Limit:
    """What a measurement may do."""

    # The change that says nothing about growth.
    noise: float
    # It may grow freely up to this value, because the node bounds it there.
    bound: float = 0
    # After the expiry, it must be back at its value from before the load.
    returns: bool = False


def parts(series: Sequence[float], count: int) -> list[Sequence[float]]:
    """Splits a series into equal parts, and returns the last three."""
    return [series[len(series) * part // count:len(series) * (part + 1) // count] for part in range(count - 3, count)]


def rises(three: list[Sequence[float]], step: float) -> bool:
    """A leak raises the minimum too, unlike a file that grows and is rewritten from time to time."""
    levels = [(min(part), median(part)) for part in three]
    return all(after - before > step for pair in zip(levels, levels[1:]) for before, after in zip(*pair))


def levels_off(series: Sequence[float], limit: Limit) -> bool:
    """The first quarter warms up. The eighths catch a growth that starts late."""
    if max(series) <= limit.bound:
        return True
    return not rises(parts(series, 4), limit.noise / 2) and not rises(parts(series, 8), limit.noise)


def trend_problem(series: Sequence[float], limit: Limit) -> str | None:
    """Judges the values from the time of the load."""
    if len(series) < SAMPLES_MIN:
        return f"has only {len(series)} samples"
    return None if levels_off(series, limit) else "does not level off"


def return_problem(before: float | None, after: float | None, limit: Limit) -> str | None:
    """Judges the values from before the load and after the expiry."""
    if not limit.returns:
        return None
    if before is None or after is None:
        return "was not measured before and after the load"
    return "does not return" if after > before + limit.noise else None
