"""A tiered topic with a known layout, for the cases in `tiered/`.

A batch has two records and a segment has two batches, so segments start at offsets 0, 4, 8 and so on. Timestamps are given in
hours since the topic's origin, which is 100 hours ago. By default the record at offset N has hour N.
"""
import time
from collections.abc import Mapping
from typing import Any

from kbatch import parse
from plane import Log
from probe import Session

Configs = Mapping[str, object]

TOPIC, BROKER = 2, 4
HOUR_MS = 3_600_000
ORIGIN_AGE_HOURS = 100
VALUE = b"v" * 200
BATCH_BYTES = 482
SEGMENT_BYTES = 2 * BATCH_BYTES
LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, PENDING_UPLOAD = -1, -2, -3, -4, -5, -6
BOUNDS = {"earliest": EARLIEST, "earliest local": EARLIEST_LOCAL, "latest tiered": LATEST_TIERED, "pending upload": PENDING_UPLOAD,
          "latest": LATEST}

ENABLE = "remote.storage.enable"
COPY_DISABLE = "remote.log.copy.disable"
DELETE_ON_DISABLE = "remote.log.delete.on.disable"
KEEP_LOCAL: Configs = {"local.retention.bytes": -2}


def age_ms(hour: int) -> int:
    """Returns a retention time or lag that the records before this hour exceed, with half an hour of margin."""
    return (ORIGIN_AGE_HOURS - hour) * HOUR_MS + HOUR_MS // 2


def alter(c: Session, kind: int, name: str, configs: Configs, validate_only: bool = False) -> object:
    """Sets keys, deletes those whose value is None, and returns the error code."""
    rows = [{"name": key, "configOperation": int(value is None), "value": None if value is None else str(value)}
            for key, value in configs.items()]
    request = {"resources": [{"resourceType": kind, "resourceName": name, "configs": rows}], "validateOnly": validate_only}
    return c.client().send("IncrementalAlterConfigs", 1, request)["responses"][0]["errorCode"]


def described(c: Session, kind: int, name: str) -> dict[str, Any]:
    """Returns the DescribeConfigs entries of a resource by key."""
    request = {"resources": [{"resourceType": kind, "resourceName": name, "configurationKeys": None}], "includeSynonyms": True}
    return {entry["name"]: entry for entry in c.client().send("DescribeConfigs", 4, request)["results"][0]["configs"]}


class TieredLog(Log):
    """A tiered topic that keeps only its active segment on disk, unless `configs` says otherwise."""

    def __init__(self, c: Session, configs: Configs | None = None, replicas: int = 1, partitions: int = 1) -> None:
        defaults = {ENABLE: "true", "internal.segment.bytes": 1024, "local.retention.bytes": 1}
        super().__init__(c, partitions=partitions, replicas=replicas, configs={**defaults, **(configs or {})})
        self.origin = int(time.time() * 1000) - ORIGIN_AGE_HOURS * HOUR_MS

    def append(self, hour: int, partition: int = 0) -> None:
        """Writes one batch, whose records have this hour and the next."""
        response = self.put([{"value": VALUE, "ts": self.origin + (hour + i) * HOUR_MS} for i in range(2)], partition=partition)
        assert response["errorCode"] == 0, response

    def fill(self, end: int, partition: int = 0) -> None:
        """Writes batches until the log end offset is `end`."""
        for offset in range(self.end(partition), end, 2):
            self.append(offset, partition)

    def configure(self, configs: Configs) -> None:
        """Sets keys and waits until the leader has them."""
        code = alter(self.c, TOPIC, self.name, configs)
        assert code == 0, code
        self.c.wait(lambda: all(described(self.c, TOPIC, self.name)[key]["value"] == str(value) for key, value in configs.items()))

    def lookup(self, timestamp: int, version: int = 11, **options: int) -> dict[str, object]:
        found = self.list(timestamp, version, **options)
        hour = {} if found["timestamp"] == -1 else {"hour": (found["timestamp"] - self.origin) / HOUR_MS}
        return {"error": found["errorCode"], "offset": found["offset"], "epoch": found.get("leaderEpoch"), **hour}

    def at_hours(self, *hours: int) -> dict[int, object]:
        return {hour: self.lookup(self.origin + hour * HOUR_MS) for hour in hours}

    def bounds(self, **options: int) -> dict[str, object]:
        return {name: self.lookup(kind, **options) for name, kind in BOUNDS.items()}

    def reach(self, *, start: int = 0, local: int = 0, tiered: int = -1, partition: int = 0) -> object:
        """Waits until copying and retention have reached these offsets. Returns the bounds once they have been the same for
        several task intervals, so that a broker that goes too far is noticed."""
        targets = {EARLIEST: start, EARLIEST_LOCAL: local, LATEST_TIERED: tiered}
        try:
            self.c.wait(lambda: all(low <= self.list(kind, partition=partition)["offset"] for kind, low in targets.items()), 30)
        except AssertionError:
            found = [self.list(kind, partition=partition)["offset"] for kind in targets]
            raise AssertionError(f"start, local start and last tiered offset are {found}, not {[start, local, tiered]}") from None
        return self.c.steady(lambda: self.bounds(partition=partition), 8)

    def fetch(self, offset: int, version: int = 12, **options: int) -> dict[str, object]:
        return summary(self.get(offset, version, **options))

    def read(self, offset: int) -> object:
        """Returns the offset, leader epoch and first hour of each batch from `offset` on. Parsing checks the CRCs."""
        return [[batch["baseOffset"], batch["leaderEpoch"], (batch["baseTimestamp"] - self.origin) // HOUR_MS]
                for batch in self.batches(offset)]


def summary(partition: Mapping[str, Any]) -> dict[str, object]:
    """Summarizes a fetched partition. Only the first batch is compared, because a broker may end a response after any batch."""
    fields = {name: partition.get(name) for name in ("errorCode", "highWatermark", "lastStableOffset", "logStartOffset")}
    return {**fields, "first batch": [batch["baseOffset"] for batch in parse(partition["records"])[:1]]}


def two_tiers(c: Session, configs: Configs | None = None, replicas: int = 1) -> TieredLog:
    """Returns a log with offsets 0 to 11 only in the store, and 12 and 13 only on disk."""
    log = TieredLog(c, configs, replicas)
    log.fill(14)
    log.reach(local=12, tiered=11)
    return log
