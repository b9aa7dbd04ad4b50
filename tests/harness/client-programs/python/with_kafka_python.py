"""kafka-python: a topic is created, written with acks=all, and read back in a group."""

import time

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from kafka.admin import NewTopic
from kafka.net.sasl.oauth import AbstractTokenProvider

from terms import compare, login, terms, values

PATIENCE_S = 60
# kafka-python treats failed authentication as a broken connection, and retries for this long.
BOOTSTRAP_MS = 10_000


class Token(AbstractTokenProvider):
    """Token provider that always returns the same token."""

    def __init__(self, token):
        self._token = token

    def token(self):
        return self._token


def main():
    asked = terms()
    where = {"bootstrap_servers": asked.bootstrap.split(","), "bootstrap_timeout_ms": BOOTSTRAP_MS}
    if asked.truststore:
        where |= {
            "security_protocol": "SSL",
            "ssl_cafile": asked.truststore,
            "ssl_certfile": asked.keystore,
        }
    where |= login(asked)
    if asked.token:
        where["sasl_oauth_token_provider"] = Token(asked.token)
    admin = KafkaAdminClient(**where)
    admin.create_topics([NewTopic(asked.topic, num_partitions=3, replication_factor=3)])
    admin.close()

    wrote = values(asked.count)
    producer = KafkaProducer(acks="all", **where)
    for sent in [producer.send(asked.topic, value) for value in wrote]:
        sent.get(timeout=PATIENCE_S)
    producer.close()

    consumer = KafkaConsumer(asked.topic, group_id=f"{asked.topic}-readers", auto_offset_reset="earliest", **where)
    read, until = [], time.monotonic() + PATIENCE_S
    while len(read) < len(wrote) and time.monotonic() < until:
        for records in consumer.poll(timeout_ms=500).values():
            read += [record.value for record in records]
    consumer.close()
    compare(wrote, read)


main()
