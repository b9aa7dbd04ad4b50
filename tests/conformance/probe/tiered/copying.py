"""Copy lag, and turning copying or tiering off and on."""
from probe import Session, case
from tieredkit import BATCH_BYTES, COPY_DISABLE, DELETE_ON_DISABLE, ENABLE, KEEP_LOCAL, SEGMENT_BYTES, TieredLog, age_ms, two_tiers

LAG_MS, LAG_BYTES = "remote.copy.lag.ms", "remote.copy.lag.bytes"


@case("tiered/copy-lag-size")
def lag_size(c: Session) -> object:
    """A segment is copied once the newer local bytes reach the lag. With no limit at all it is never copied."""
    log, results = TieredLog(c, {**KEEP_LOCAL, LAG_MS: -1}), {}
    log.fill(14)
    for lag, tiered in ((-1, -1), (SEGMENT_BYTES + BATCH_BYTES + 1, 3), (SEGMENT_BYTES + BATCH_BYTES, 7), (0, 11)):
        log.configure({LAG_BYTES: lag})
        results[lag] = log.reach(tiered=tiered)
    return results


@case("tiered/copy-lag-time")
def lag_time(c: Session) -> object:
    """The time lag applies to a segment's largest timestamp, although the size lag is not reached."""
    log, results = TieredLog(c, {**KEEP_LOCAL, LAG_MS: age_ms(0), LAG_BYTES: 1 << 20}), {}
    log.fill(14)
    for lag, tiered in ((age_ms(7), 3), (age_ms(8), 7), (0, 11)):
        log.configure({LAG_MS: lag})
        results[lag] = log.reach(tiered=tiered)
    return results


@case("tiered/copy-lag-local-retention")
def lag_local_retention(c: Session) -> object:
    """A lag of -1 copies a segment when its local retention ends."""
    log = TieredLog(c, {LAG_MS: -1, "local.retention.bytes": SEGMENT_BYTES})
    log.fill(14)
    return log.reach(local=8, tiered=7)


@case("tiered/copy-disable")
def copy_disable(c: Session) -> object:
    """Without copying, remote records stay readable and still expire. Copying resumes without a gap."""
    log = two_tiers(c)
    log.configure({**KEEP_LOCAL, COPY_DISABLE: "true", "retention.ms": age_ms(4)})
    log.reach(start=4)
    log.fill(22)
    disabled = [log.reach(), log.read(4)]
    log.configure({COPY_DISABLE: "false", "local.retention.bytes": 1})
    return {"disabled": disabled, "resumed": [log.reach(local=20, tiered=19), log.read(4)]}


@case("tiered/copy-disable-retention")
def copy_disable_retention(c: Session) -> object:
    """Without copying, retention deletes local segments that were never copied."""
    log = TieredLog(c, {**KEEP_LOCAL, COPY_DISABLE: "true"})
    log.fill(14)
    log.configure({"retention.ms": age_ms(8)})
    return [log.reach(start=8), log.read(8)]


@case("tiered/enable-later")
def enable_later(c: Session) -> object:
    """Tiering copies the segments that a topic already has."""
    log = TieredLog(c, {ENABLE: "false"})
    log.fill(14)
    log.configure({ENABLE: "true"})
    return [log.reach(local=12, tiered=11), log.read(0)]


@case("tiered/disable-and-enable")
def disable_and_enable(c: Session) -> object:
    """Turning tiering off moves the log start to the local start. Turning it on again brings nothing back."""
    log = two_tiers(c)
    log.configure({ENABLE: "false", DELETE_ON_DISABLE: "true"})
    log.reach(start=12)
    log.fill(22)
    disabled = [log.reach(), log.fetch(11), log.read(12), log.at_hours(0)]
    log.configure({ENABLE: "true"})
    return {"disabled": disabled, "enabled": [log.reach(local=20, tiered=19), log.fetch(11), log.read(12), log.at_hours(0)]}
