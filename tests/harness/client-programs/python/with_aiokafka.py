"""aiokafka: a topic is created, written with acks=all, and read back in a group."""

import asyncio

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.abc import AbstractTokenProvider
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.helpers import create_ssl_context

from terms import compare, login, terms, values

PATIENCE_S = 60


class Token(AbstractTokenProvider):
    """Token provider that always returns the same token."""

    def __init__(self, token):
        self._token = token

    async def token(self):
        return self._token


async def main():
    asked = terms()
    where = {"bootstrap_servers": asked.bootstrap}
    if asked.truststore:
        context = create_ssl_context(cafile=asked.truststore, certfile=asked.keystore)
        where |= {"security_protocol": "SSL", "ssl_context": context}
    where |= login(asked)
    if asked.token:
        where["sasl_oauth_token_provider"] = Token(asked.token)
    admin = AIOKafkaAdminClient(**where)
    await admin.start()
    try:
        await admin.create_topics([NewTopic(asked.topic, num_partitions=3, replication_factor=3)])
    finally:
        await admin.close()

    wrote = values(asked.count)
    async with AIOKafkaProducer(acks="all", **where) as producer:
        await asyncio.gather(*[await producer.send(asked.topic, value) for value in wrote])

    readers = {"group_id": f"{asked.topic}-readers", "auto_offset_reset": "earliest"}
    async with AIOKafkaConsumer(asked.topic, **readers, **where) as consumer:
        async with asyncio.timeout(PATIENCE_S):
            read = [(await consumer.getone()).value for _ in wrote]
    compare(wrote, read)


asyncio.run(main())
