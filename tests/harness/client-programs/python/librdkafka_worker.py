"""The worker of `cargo acceptance clients` for librdkafka. tests/process/chaos/worker.rs describes its arguments and lines."""

import os
import sys
import threading
from collections.abc import Callable
from typing import Any, NoReturn

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

CALL_TIMEOUT_SECONDS = 10


def report(*words: object) -> None:
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def kind(error: KafkaError) -> str:
    print(error, file=sys.stderr)
    return error.name()


def exit_after(error: KafkaError) -> NoReturn:
    report("error", kind(error))
    os._exit(1)


def value(record: Message) -> str:
    return (record.value() or b"").decode()


def on_delivery(error: KafkaError | None, record: Message) -> None:
    if error is not None:
        report("failed", value(record), kind(error))
    else:
        report("acked", value(record), -1 if record.offset() is None else record.offset())


def serve_callbacks(producer: Producer) -> None:
    try:
        while True:
            producer.poll(1)
    except KafkaException as error:
        exit_after(error.args[0])


def call(step: Callable[[], object]) -> None:
    while True:
        try:
            step()
            return report("done")
        except KafkaException as error:
            if not error.args[0].retriable():
                return report("refused", kind(error.args[0]))
            report("error", kind(error.args[0]))


def produce(settings: dict[str, Any], name: str, transactional: bool) -> None:
    settings |= {"enable.idempotence": True, "request.timeout.ms": 5000}
    if transactional:
        settings |= {"transactional.id": name, "transaction.timeout.ms": 20000}
    producer = Producer(settings)
    threading.Thread(target=serve_callbacks, args=[producer], daemon=True).start()
    call(lambda: producer.init_transactions(CALL_TIMEOUT_SECONDS) if transactional else None)
    steps: dict[str, Callable[[], object]] = {
        "begin": producer.begin_transaction,
        "commit": lambda: producer.commit_transaction(CALL_TIMEOUT_SECONDS),
        "abort": lambda: producer.abort_transaction(CALL_TIMEOUT_SECONDS),
    }
    for command, *words in map(str.split, sys.stdin):
        if command in steps:
            call(steps[command])
        for partition, text in zip(words[::2], words[1::2]):
            try:
                producer.produce(name, text, partition=int(partition), on_delivery=on_delivery)
            except KafkaException as error:
                if error.args[0].code() == KafkaError._FATAL:
                    exit_after(error.args[0])
                report("failed", text, kind(error.args[0]))


def consume(settings: dict[str, Any], name: str, topics: list[str]) -> None:
    settings |= {"group.id": name, "session.timeout.ms": 6000, "heartbeat.interval.ms": 2000}
    consumer = Consumer(settings | {"auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe(topics)
    while True:
        ends: dict[tuple[str, int], int] = {}
        for record in consumer.consume(500, 0.3):
            if (failure := record.error()) is not None:
                report("error", kind(failure))
                continue
            topic, partition, offset = record.topic() or "", record.partition() or 0, record.offset() or 0
            report("read", topic, partition, offset, value(record))
            ends[topic, partition] = offset + 1
        if not ends:
            continue
        try:
            for result in consumer.commit(offsets=[TopicPartition(*key, end) for key, end in ends.items()], asynchronous=False):
                if result.error is None:
                    report("committed", result.topic, result.partition, result.offset)
        except KafkaException as error:
            report("error", kind(error.args[0]))


def main(bootstrap: str, role: str, name: str, *topics: str) -> None:
    settings = {"bootstrap.servers": bootstrap, "client.id": name, "socket.timeout.ms": 5000}
    if role == "consumer":
        consume(settings, name, list(topics))
    else:
        produce(settings, name, role == "transactional")


if __name__ == "__main__":
    main(*sys.argv[1:])
