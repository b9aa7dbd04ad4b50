"""Local retention, total retention and DeleteRecords."""
from plane import delete
from probe import Session, case
from tieredkit import BATCH_BYTES, KEEP_LOCAL, ORIGIN_AGE_HOURS, SEGMENT_BYTES, TieredLog, age_ms, two_tiers


@case("tiered/delete-records-remote")
def delete_remote(c: Session) -> object:
    """The log start moves into a remote batch, and then to a segment boundary."""
    log = two_tiers(c)
    return {offset: [delete(log, [(0, offset)]), log.reach(start=offset), log.fetch(offset - 1), log.fetch(offset), log.at_hours(0)]
            for offset in (5, 8)}


@case("tiered/delete-records-local")
def delete_local(c: Session) -> object:
    """The log start moves beyond the remote end, and copying goes on from there."""
    log = two_tiers(c)
    deleted = [delete(log, [(0, 15)]), delete(log, [(0, 13)]), log.reach(start=13), log.fetch(11), log.at_hours(0)]
    log.fill(18)
    return {"deleted": deleted, "copied again": [log.reach(local=16, tiered=15), log.fetch(12), log.read(13), log.at_hours(0)]}


@case("tiered/local-retention-size")
def local_size(c: Session) -> object:
    """A local segment is deleted only if the rest still has local.retention.bytes. A limit of 0 rolls the active segment."""
    log, results = TieredLog(c, KEEP_LOCAL), {}
    log.fill(14)
    for limit, local in ((SEGMENT_BYTES + BATCH_BYTES + 1, 4), (SEGMENT_BYTES + BATCH_BYTES, 8), (0, 14)):
        log.configure({"local.retention.bytes": limit})
        results[limit] = log.reach(local=local, tiered=11)
    return results


@case("tiered/local-retention-time")
def local_time(c: Session) -> object:
    """Segments leave the disk by their largest timestamp. An expired active segment is rolled and copied."""
    log = TieredLog(c, KEEP_LOCAL)
    log.fill(14)
    log.configure({"local.retention.ms": age_ms(7)})
    partly = log.reach(local=4, tiered=11)
    log.configure({"local.retention.ms": age_ms(14)})
    return {"partly": partly, "fully": [log.reach(local=14, tiered=13), log.read(0), log.at_hours(13, 14), log.fetch(14)]}


@case("tiered/future-timestamps")
def future_timestamps(c: Session) -> object:
    """A segment with a future timestamp is copied despite the lag, and stays on disk."""
    log = TieredLog(c, {**KEEP_LOCAL, "local.retention.ms": age_ms(50), "remote.copy.lag.ms": -1, "message.timestamp.after.max.ms": 2**62})
    for hour in (60, ORIGIN_AGE_HOURS + 10, 4, 6, 60):
        log.append(hour)
    return log.reach(tiered=7)


@case("tiered/retention-size")
def total_size(c: Session) -> object:
    """retention.bytes counts a segment that is in both tiers once, and deletes only what exceeds it."""
    log, results = TieredLog(c, {"local.retention.bytes": SEGMENT_BYTES}), {}
    log.fill(18)
    log.reach(local=12, tiered=15)
    for limit, start in ((2 * SEGMENT_BYTES + BATCH_BYTES + 1, 4), (2 * SEGMENT_BYTES + BATCH_BYTES, 8)):
        log.configure({"retention.bytes": limit})
        results[limit] = [log.reach(start=start), log.fetch(start - 1), log.fetch(start)]
    return results


@case("tiered/retention-time")
def total_time(c: Session) -> object:
    """retention.ms deletes one remote segment, and then all of them."""
    log, results = two_tiers(c), {}
    for hour, start in ((7, 4), (12, 12)):
        log.configure({"retention.ms": age_ms(hour)})
        results[hour] = [log.reach(start=start), log.fetch(start - 1), log.read(start), log.at_hours(0)]
    return results


@case("tiered/empty-cleanup-policy")
def empty_cleanup_policy(c: Session) -> object:
    """Local retention also applies without the delete policy."""
    log = two_tiers(c, {"cleanup.policy": ""})
    return [log.bounds(), log.read(0)]


@case("tiered/empty-cleanup-policy-retention")
def empty_cleanup_policy_retention(c: Session) -> object:
    """retention.ms and remote segments, without the delete policy."""
    log = two_tiers(c, {"cleanup.policy": ""})
    log.configure({"retention.ms": age_ms(7)})
    return log.reach(start=4)
