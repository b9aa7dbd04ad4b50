"""Writes numbered records with librdkafka, remembers which were acknowledged, and reads them back."""
import time
from collections import Counter
from contextlib import closing

from churn import KEY, KINDS
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from nodes import Cluster
from records import COMPACTED, Record, compare, retained

TIMEOUT_S = 30
# With a check every minute, this leaves no record time to expire unread.
READ_TIMEOUT_S = 50
KEYS = 50


def to_record(message: Message) -> Record:
    return Record(message.topic() or "", message.partition() or 0, message.offset() or 0, message.key() or b"", message.value() or b"",
                  message.timestamp()[1] / 1000)


def read(cluster: Cluster, due: set[Record]) -> list[Record]:
    """Reads each partition from its start to its last due record. The oldest tiered and diskless records come from the store."""
    ends = {(record.topic, record.partition): record.offset for record in sorted(due, key=lambda record: record.offset)}
    config = {"group.id": "ledger", "enable.auto.commit": False, "auto.offset.reset": "earliest", "isolation.level": "read_committed"}
    deadline = time.monotonic() + READ_TIMEOUT_S
    records = []
    with closing(Consumer({**cluster.librdkafka_config(), **config})) as consumer:
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for topic, partition in ends])
        while ends and time.monotonic() < deadline:
            for record in (to_record(message) for message in consumer.consume(1000, 0.5) if not message.error()):
                if record.offset >= ends.get((record.topic, record.partition), 0):
                    ends.pop((record.topic, record.partition), None)
                if record.key != KEY:
                    records.append(record)
    return records


class Ledger:
    """One thread writes, and others check."""

    def __init__(self, primary: Cluster) -> None:
        self.config = primary.librdkafka_config()
        self.producer = Producer({**self.config, "enable.idempotence": True, "linger.ms": 50})
        self.transactional: Producer | None = None
        self.acknowledged: dict[bytes, Record] = {}
        self.aborted: set[bytes] = set()
        self.failures: Counter[str] = Counter()
        self.writes = 0
        self.checked = 0

    def write(self) -> None:
        self.writes += 1
        for topic in KINDS.keys() - {"transactional"}:
            for number in range(3 * self.writes, 3 * self.writes + 3):
                self.producer.produce(topic, f"{topic} {number}".ljust(100), f"key-{number % KEYS}", on_delivery=self.on_delivery)
        self.producer.poll(0)
        try:
            self.write_transaction(f"transactional {self.writes}".encode())
        except KafkaException as error:
            self.failures[f"ledger transaction: {error.args[0].name()}"] += 1
            self.transactional = None

    def write_transaction(self, value: bytes) -> None:
        """Every fourth transaction is aborted."""
        if self.transactional is None:
            self.transactional = Producer({**self.config, "transactional.id": "ledger", "transaction.timeout.ms": 1000 * TIMEOUT_S})
            self.transactional.init_transactions(TIMEOUT_S)
        reports: list[tuple[KafkaError | None, Message]] = []
        self.transactional.begin_transaction()
        self.transactional.produce("transactional", value, value, on_delivery=lambda error, message: reports.append((error, message)))
        self.transactional.flush(TIMEOUT_S)
        if self.writes % 4 == 0:
            self.aborted.add(value)
            self.transactional.abort_transaction(TIMEOUT_S)
            return
        self.transactional.commit_transaction(TIMEOUT_S)
        for error, message in reports:
            self.on_delivery(error, message)

    def on_delivery(self, error: KafkaError | None, message: Message) -> None:
        if error:
            self.failures[f"ledger: {error.name()}"] += 1
        else:
            record = to_record(message)
            self.acknowledged[record.value] = record

    def flush(self) -> None:
        self.producer.flush(TIMEOUT_S)

    def check(self, cluster: Cluster) -> list[str]:
        """Returns the problems with the records in the primary cluster or the standby."""
        due = retained(self.acknowledged.copy().values(), time.time())
        records = read(cluster, due)
        # Records expire and are replaced during the read, also by a write whose acknowledgement has not arrived yet.
        acknowledged = self.acknowledged.copy()
        due &= retained([*acknowledged.values(), *(record for record in records if record.topic == COMPACTED)], time.time())
        self.checked += len(due)
        return compare(due, acknowledged, self.aborted.copy(), records)

    def problems(self) -> list[str]:
        """A topic that mostly rejects writes has little to lose."""
        counts = Counter(record.topic for record in self.acknowledged.values())
        expected = {topic: self.writes * (0.75 if topic == "transactional" else 3) for topic in KINDS}
        return [f"the topic {topic} acknowledged only {counts[topic]} records" for topic in KINDS if 2 * counts[topic] < expected[topic]]
