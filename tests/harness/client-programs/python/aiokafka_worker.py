"""The worker of `cargo acceptance clients` for aiokafka. tests/process/chaos/worker.rs describes its arguments and lines."""

import asyncio
import logging
import os
import sys
from functools import partial
from typing import Any, NoReturn

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener
from aiokafka.errors import KafkaError


def report(*words: object) -> None:
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def kind(error: BaseException) -> str:
    print(repr(error), file=sys.stderr)
    return type(error).__name__


def exit_after(error: BaseException) -> NoReturn:
    report("error", kind(error))
    os._exit(1)


def on_delivery(value: str, delivery: asyncio.Future[Any]) -> None:
    if (error := delivery.exception()) is not None:
        # The manual's advice: the failed batch has used up its sequence numbers, so this producer cannot go on.
        exit_after(error)
    report("acked", value, delivery.result().offset)


async def produce(settings: dict[str, Any], name: str, transactional: bool) -> None:
    if transactional:
        settings |= {"transactional_id": name, "transaction_timeout_ms": 20000}
    producer = AIOKafkaProducer(**settings, enable_idempotence=True, linger_ms=5)
    await producer.start()
    report("done")
    steps = {"begin": producer.begin_transaction, "commit": producer.commit_transaction, "abort": producer.abort_transaction}
    while line := await asyncio.to_thread(sys.stdin.readline):
        command, *words = line.split()
        if command in steps:
            await steps[command]()
            report("done")
        for partition, value in zip(words[::2], words[1::2]):
            delivery = await producer.send(name, value.encode(), partition=int(partition))
            delivery.add_done_callback(partial(on_delivery, value))


class CommitBarrier(ConsumerRebalanceListener):  # type: ignore[misc]
    """Delays a rebalance until the running commit has ended, as the manual advises."""

    def __init__(self) -> None:
        self.committing = asyncio.Lock()

    async def on_partitions_revoked(self, revoked: object) -> None:
        async with self.committing:
            pass

    async def on_partitions_assigned(self, assigned: object) -> None:
        pass


async def consume(settings: dict[str, Any], name: str, topics: tuple[str, ...]) -> None:
    settings |= {"group_id": name, "session_timeout_ms": 6000, "heartbeat_interval_ms": 2000, "isolation_level": "read_committed"}
    consumer = AIOKafkaConsumer(**settings, auto_offset_reset="earliest", enable_auto_commit=False)
    barrier = CommitBarrier()
    consumer.subscribe(topics, listener=barrier)
    await consumer.start()
    while True:
        batches = await consumer.getmany(timeout_ms=1000)
        for records in batches.values():
            for record in records:
                report("read", record.topic, record.partition, record.offset, record.value.decode())
        ends = {partition: records[-1].offset + 1 for partition, records in batches.items()}
        if not ends:
            continue
        try:
            async with barrier.committing:
                await consumer.commit(ends)
            for partition, end in ends.items():
                report("committed", partition.topic, partition.partition, end)
        except KafkaError as error:
            report("error", kind(error))


async def main(bootstrap: str, role: str, name: str, *topics: str) -> None:
    # A JoinGroup request waits for the session of a killed member, and must not time out before that.
    settings = {"bootstrap_servers": bootstrap.split(","), "client_id": name, "request_timeout_ms": 10000}
    try:
        await (consume(settings, name, topics) if role == "consumer" else produce(settings, name, role == "transactional"))
    except Exception as error:
        exit_after(error)


if __name__ == "__main__":
    # A reset of an offset is logged at this level.
    logging.basicConfig(level=logging.INFO)
    asyncio.run(main(*sys.argv[1:]))
