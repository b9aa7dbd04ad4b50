"""Compares the records that a consumer has read with those that were acknowledged."""
from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass

RETENTION_S = 180
COMPACTED = "compacted"


@dataclass(frozen=True)
class Record:
    """A record of the ledger. Its value is unique."""

    topic: str
    partition: int
    offset: int
    key: bytes
    value: bytes
    time: float


def retained(acknowledged: Iterable[Record], now: float) -> set[Record]:
    """Returns the records that neither retention nor compaction may have removed yet."""
    in_order = sorted(acknowledged, key=lambda record: record.offset)
    newest = {record.key: record for record in in_order if record.topic == COMPACTED}
    young = {record for record in in_order if record.topic != COMPACTED and record.time > now - RETENTION_S}
    return young | set(newest.values())


def compare(due: Set[Record], acknowledged: Mapping[bytes, Record], aborted: Set[bytes], read: Iterable[Record]) -> list[str]:
    """Returns the problems of one pass over the topics. A record that was never acknowledged may be read or not."""
    problems = []
    seen: dict[bytes, Record] = {}
    for record in read:
        if record.value in seen:
            problems.append(f"{record} is a duplicate")
        elif record.value in aborted:
            problems.append(f"{record} was aborted")
        elif acknowledged.get(record.value, record) != record:
            problems.append(f"{record} was acknowledged as {acknowledged[record.value]}")
        seen[record.value] = record
    if lost := [record for record in due if record.value not in seen]:
        problems.append(f"{len(lost)} acknowledged records were not read, such as {lost[0]}")
    return problems
