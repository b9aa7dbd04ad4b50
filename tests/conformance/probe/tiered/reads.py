"""Fetch across both tiers, by consumers and by followers."""
from kbatch import parse
from plane import Sender, Txn, delete, multi, others
from probe import Session, case
from tieredkit import BATCH_BYTES, VALUE, TieredLog, summary, two_tiers


@case("tiered/fetch-both-tiers")
def both_tiers(c: Session) -> object:
    """The whole log, single offsets around each boundary, and a remote read at every version."""
    log = two_tiers(c)
    return {"batches": log.read(0), "offsets": {offset: log.fetch(offset) for offset in (-1, 0, 3, 4, 11, 12, 14, 15)},
            "versions": c.by_version("Fetch", lambda version: log.fetch(5, version), 4)}


@case("tiered/fetch-limits")
def limits(c: Session) -> object:
    """A remote read keeps the byte limits, but returns at least one batch."""
    log = two_tiers(c)
    return {limit: {"partition": len(parse(log.get(0, part={"partitionMaxBytes": limit})["records"])),
                    "request": len(parse(log.get(0, maxBytes=limit)["records"]))}
            for limit in (1, BATCH_BYTES, 2 * BATCH_BYTES - 1, 2 * BATCH_BYTES)}


@case("tiered/fetch-several-partitions")
def several_partitions(c: Session) -> object:
    """One request reads two partitions from the store and one from disk."""
    log = TieredLog(c, partitions=3)
    for partition in range(3):
        log.fill(6, partition)
        log.reach(local=4, partition=partition)
    rows = [(0, 0, BATCH_BYTES), (1, 4, BATCH_BYTES), (2, 2, BATCH_BYTES)]
    response = log.k.send("Fetch", 12, multi(log, 12, rows, minBytes=3 * BATCH_BYTES, maxWaitMs=10000))
    return {partition["partitionIndex"]: summary(partition) for partition in response["responses"][0]["partitions"]}


@case("tiered/fetch-replica", needs=2)
def replica(c: Session) -> object:
    """A follower cannot read from the store, and the debugging replica can."""
    log, follower = two_tiers(c, replicas=2), others(c)[0]
    delete(log, [(0, 2)], timeout=15000)
    return {"follower": {offset: log.fetch(offset, replicaId=follower) for offset in (1, 2, 11)},
            "versions": c.by_version("Fetch", lambda version: log.fetch(4, version, replicaId=follower), 4, 14),
            "debugging": log.fetch(4, replicaId=-2)}


def committed_offsets(log: TieredLog, offset: int) -> list[int]:
    """Returns the batches that a read_committed consumer delivers. It fetches one batch at a time, and relies only on the aborted
    transactions of that response."""
    delivered: list[int] = []
    while True:
        response = log.get(offset, isolationLevel=1, part={"partitionMaxBytes": 1})
        assert response["errorCode"] == 0, response
        if not response["records"]:
            return delivered
        batch = parse(response["records"])[0]
        aborted = {entry["producerId"] for entry in response["abortedTransactions"] or [] if entry["firstOffset"] <= batch["baseOffset"]}
        if not batch["control"] and batch["producerId"] not in aborted:
            delivered.append(batch["baseOffset"])
        offset = batch["baseOffset"] + batch["lastOffsetDelta"] + 1


def finish(c: Session, log: TieredLog, transaction: Txn, commit: bool) -> None:
    """Ends a transaction and waits for its marker, while other transactions may stay open."""
    end = log.end()
    transaction.finish(commit)
    c.wait(lambda: end < log.end())


@case("tiered/read-committed")
def read_committed(c: Session) -> object:
    """Interleaved transactions whose markers are in the same segment, in a later remote segment, and on disk."""
    log, long, short = TieredLog(c), Txn(c, "long"), Txn(c, "short")
    long.put(log, [VALUE] * 2)
    for commit in (False, True, False, True):
        short.put(log, [VALUE] * 2)
        finish(c, log, short, commit)
    finish(c, log, long, False)
    last = long.put(log, [VALUE] * 2)
    log.put([VALUE] * 4)
    finish(c, log, long, False)
    return {"bounds": log.reach(local=last + 2), "committed": committed_offsets(log, 0),
            "all": [[batch["baseOffset"], batch["control"]] for batch in log.batches(0)],
            "aborted list of read_uncommitted": log.get(0)["abortedTransactions"]}


@case("tiered/open-transaction")
def open_transaction(c: Session) -> object:
    """Nothing is copied beyond the last stable offset."""
    log, transaction = TieredLog(c), Txn(c)
    log.fill(4)
    transaction.put(log, [VALUE] * 2)
    log.fill(14)
    while_open = [log.reach(local=4, tiered=3), log.bounds(isolation=1), log.fetch(0, isolationLevel=1), committed_offsets(log, 0)]
    transaction.finish(False, log)
    return {"open": while_open, "aborted": [log.reach(local=12, tiered=11), committed_offsets(log, 0)]}


@case("tiered/producer-state")
def producer_state(c: Session) -> object:
    """The leader remembers a producer whose batches are only in the store."""
    log = TieredLog(c)
    sender = Sender(c, log)
    sender.at(0, 2, ts=None)
    log.fill(10)
    log.reach(local=8)
    return {"duplicate": sender.at(0, 2, ts=None), "gap": sender.at(5, ts=None), "next": sender.at(2, ts=None)}
