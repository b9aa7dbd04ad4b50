"""A librdkafka worker of a share group: BOOTSTRAP TOPIC GROUP EVENTS. It does what ShareWorker.java does."""

import random
import sys
import time
from collections import deque

from confluent_kafka import AcknowledgeType, Message, ShareConsumer

POLLS_BUFFERED = 4
HANG_SECONDS = 4.0


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def event(kind: str, record: Message) -> str:
    return f"{kind} {record.partition()} {record.offset()} {now_ms()}"


def decide(key: bytes, percentile: int) -> AcknowledgeType:
    if key.startswith(b"poison") or percentile < 5:
        return AcknowledgeType.RELEASE
    return AcknowledgeType.REJECT if percentile == 5 else AcknowledgeType.ACCEPT


def main(bootstrap: str, topic: str, group: str, path: str) -> None:
    consumer = ShareConsumer(
        {"bootstrap.servers": bootstrap, "group.id": group, "share.acknowledgement.mode": "explicit", "max.poll.records": 20}
    )
    events = open(path, "w", buffering=1)
    dice = random.Random(path)
    polls: deque[int] = deque(maxlen=POLLS_BUFFERED + 1)
    consumer.subscribe([topic])
    while True:
        polls.append(now_ms())
        records = [record for record in consumer.poll(0.1) if record.error() is None]
        for record in records:
            print(event("received", record), polls[0], file=events)
        if not records:
            continue
        time.sleep(HANG_SECONDS if dice.randrange(100) == 0 else 0.01)
        decisions = [(record, decide(record.key() or b"", dice.randrange(100))) for record in records]
        for record, kind in decisions:
            print(event(kind.name.lower(), record), file=events)
            consumer.acknowledge(record, kind)
        stored = [partition.partition for partition, error in consumer.commit_sync(15).items() if error is None]
        for record, kind in decisions:
            if kind == AcknowledgeType.ACCEPT and record.partition() in stored:
                print(event("confirmed", record), file=events)


if __name__ == "__main__":
    main(*sys.argv[1:])
