"""ListOffsets and leader epochs across both tiers."""
from functools import partial

from plane import bump, ends
from probe import Session, case
from tieredkit import BOUNDS, ENABLE, KEEP_LOCAL, MAX_TIMESTAMP, TieredLog, two_tiers


@case("tiered/offsets-nothing-copied")
def nothing_copied(c: Session) -> object:
    """An empty log, and a log with only an active segment."""
    log = TieredLog(c)
    empty = [log.bounds(), log.at_hours(0), log.lookup(MAX_TIMESTAMP)]
    log.fill(2)
    return {"empty": empty, "active segment": log.reach()}


@case("tiered/offsets-not-tiered")
def not_tiered(c: Session) -> object:
    """A topic without tiering ignores its local retention."""
    log = TieredLog(c, {ENABLE: "false"})
    log.fill(6)
    return log.reach()


@case("tiered/offsets-by-version")
def by_version(c: Session) -> object:
    """Every kind of lookup at every version."""
    log = two_tiers(c)
    kinds = {**BOUNDS, "max timestamp": MAX_TIMESTAMP, "timestamp": log.origin + 1}
    return {name: c.by_version("ListOffsets", partial(log.lookup, kind), 1, 11) for name, kind in kinds.items()}


@case("tiered/offsets-copied-and-local")
def copied_and_local(c: Session) -> object:
    """Segments that are in both tiers."""
    log = TieredLog(c, KEEP_LOCAL)
    log.fill(10)
    return [log.reach(tiered=7), log.at_hours(0, 5, 9, 10), log.lookup(MAX_TIMESTAMP)]


@case("tiered/offsets-timestamps")
def timestamps(c: Session) -> object:
    """A lookup finds the lowest offset, although the timestamps are out of order."""
    log = TieredLog(c)
    for hour in (10, 4, 30, 20, 6, 40, 35, 50):
        log.append(hour)
    log.reach(local=12, tiered=11)
    return log.at_hours(0, 10, 11, 12, 20, 31, 35, 41, 42, 51, 52)


@case("tiered/offsets-max-timestamp-remote")
def max_timestamp_remote(c: Session) -> object:
    """The largest timestamp is only in the store."""
    log = TieredLog(c)
    for hour in (10, 50, 20):
        log.append(hour)
    log.reach(local=4, tiered=3)
    return log.lookup(MAX_TIMESTAMP)


@case("tiered/offsets-leader-epochs", needs=2)
def leader_epochs(c: Session) -> object:
    """The leader epochs of remote records survive elections and local retention."""
    log = TieredLog(c, replicas=2)
    for end in (6, 12):
        log.fill(end)
        log.reach(local=(end - 1) // 4 * 4)
        epoch = bump(c, log)
    log.fill(14)
    return {"bounds": log.reach(local=12, tiered=11), "timestamps": log.at_hours(5, 6, 12), "batches": log.read(0),
            "epoch ends": [ends(log, earlier) for earlier in range(epoch + 1)]}
