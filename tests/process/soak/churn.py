"""Rounds of work in which everything has a new name, and is later deleted or left to expire.

In half of the rounds, the clients end their transactions and leave their groups. In the others, they vanish.
"""
import base64
import hashlib
import heapq
import hmac
import itertools
import json
import os
import time
from collections import Counter
from collections.abc import Callable
from contextlib import closing
from functools import partial
from http.client import HTTPException, HTTPSConnection
from typing import Any

import kbatch
import kwire
from nodes import HOST, Cluster
from records import COMPACTED

# The ledger has one topic of each kind, with the kind as its name.
KINDS: dict[str, dict[str, str]] = {
    "classic": {},
    COMPACTED: {"cleanup.policy": "compact"},
    "transactional": {},
    "flushed": {"flush.messages": "1"},
    "tiered": {"remote.storage.enable": "true", "local.retention.ms": "20000"},
    "diskless": {"diskless.enable": "true"},
}
KEY = b"churn"
LIFETIME_S = 30
SALT = b"the same for all"
SALTED_PASSWORD = hashlib.pbkdf2_hmac("sha256", b"a test password", SALT, 4096)
# Version 0 of a subscription, without topics and user data.
EMPTY_SUBSCRIPTION = b"\0\0\0\0\0\0\xff\xff\xff\xff"


class Rejected(Exception):
    """A response has an error."""


def error_names(response: Any) -> set[str]:
    if isinstance(response, dict):
        return error_names(list(response.values()))
    if isinstance(response, list):
        return {name for part in response for name in error_names(part)}
    return {response.name} if isinstance(response, kwire.Err) and response else set()


def send(client: kwire.Client, api: str, version: int, accept: str = "", **body: Any) -> Any:
    """Retries a few times, because a broker learns of a new topic or user a moment after its creation."""
    for pause_s in (0.1, 0.2, 0.4, 0):
        response = client.send(api, version, body)
        if not (errors := error_names(response) - {accept}):
            return response
        time.sleep(pause_s)
    raise Rejected(f"{api} {min(errors)}")


def authenticate(client: kwire.Client, user: str) -> None:
    send(client, "SaslHandshake", 1, mechanism="SCRAM-SHA-256")
    first = f"n={user},r={os.urandom(8).hex()}"
    challenge = send(client, "SaslAuthenticate", 2, authBytes=f"n,,{first}".encode())["authBytes"].decode()
    last = f"c=biws,{challenge.split(',')[0]}"
    key = hmac.digest(SALTED_PASSWORD, b"Client Key", "sha256")
    signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{last}".encode(), "sha256")
    proof = base64.b64encode(bytes(one ^ other for one, other in zip(key, signature)))
    send(client, "SaslAuthenticate", 2, authBytes=f"{last},p=".encode() + proof)


class Churn:
    """Failures are only counted, because nodes are restarted meanwhile."""

    def __init__(self, primary: Cluster, standby: Cluster) -> None:
        self.primary = primary
        self.brokers = {broker.node_id: (cluster, broker) for cluster in (primary, standby) for broker in cluster.brokers}
        self.standby_id = standby.brokers[0].node_id
        self.round = 0
        self.serials = itertools.count()
        self.deletions: list[tuple[float, int, Callable[[], object]]] = []
        self.topic = "classic"
        self.deleted_topics: set[str] = set()
        self.successes: Counter[str] = Counter()
        self.failures: Counter[str] = Counter()
        self.steps = (self.new_topic, self.producer, self.transaction, self.classic_group, self.consumer_group, self.share_group,
                      self.user, self.subject)

    def run_round(self) -> None:
        self.round += 1
        for step in self.steps:
            self.attempt(step.__name__, partial(step, f"churn-{step.__name__}-{self.round}".replace("_", "-")))

    def run_deletions(self) -> None:
        """Every deletion is repeated until it succeeds, so that the cluster is to blame for whatever remains."""
        now = time.monotonic()
        while self.deletions and self.deletions[0][0] < now:
            _, _, delete = heapq.heappop(self.deletions)
            if not self.attempt("deletion", delete):
                self.later(delete, 10)

    def problems(self) -> list[str]:
        """A step that mostly fails would leave nothing that could grow."""
        counts = {step.__name__: self.successes[step.__name__] for step in self.steps}
        return [f"the step {name} succeeded in only {count} of {self.round} rounds" for name, count in counts.items() if 2 * count < self.round]

    def attempt(self, name: str, action: Callable[[], object]) -> bool:
        try:
            action()
        except (Rejected, OSError, HTTPException) as error:
            self.failures[f"{name}: {error if isinstance(error, Rejected) else type(error).__name__}"] += 1
            return False
        self.successes[name] += 1
        return True

    def later(self, delete: Callable[[], object], delay_s: float = LIFETIME_S) -> None:
        heapq.heappush(self.deletions, (time.monotonic() + delay_s, next(self.serials), delete))

    def is_graceful(self) -> bool:
        return self.round % 4 < 2

    def any_broker(self) -> int:
        """Returns one of the brokers that are never restarted."""
        return 1 + self.round % 2

    def connect(self, broker: int, port: int | None = None) -> closing[kwire.Client]:
        if broker not in self.brokers:
            raise Rejected("no leader")
        cluster, node = self.brokers[broker]
        return closing(kwire.Client(HOST, port or node.port, client_id=f"client-{next(self.serials)}", timeout=15, tls=cluster.tls))

    def call(self, api: str, version: int, accept: str = "", broker: int | None = None, **body: Any) -> Any:
        """Sends one request on a new connection."""
        with self.connect(broker or self.any_broker()) as client:
            return send(client, api, version, accept, **body)

    def coordinator(self, key: str, key_type: int = 0) -> int:
        return int(self.call("FindCoordinator", 4, keyType=key_type, coordinatorKeys=[key])["coordinators"][0]["nodeId"])

    def describe(self, topic: str) -> tuple[str, int]:
        """Returns the topic's ID and the leader of its first partition."""
        described = self.call("Metadata", 12, topics=[{"name": topic}])["topics"][0]
        leaders = {partition["partitionIndex"]: partition["leaderId"] for partition in described["partitions"]}
        return described["topicId"], leaders[0]

    def create_topic(self, name: str, kind: str) -> None:
        configs = [{"name": key, "value": value} for key, value in KINDS[kind].items()]
        topic = {"name": name, "numPartitions": 2, "replicationFactor": -1, "configs": configs}
        self.call("CreateTopics", 7, topics=[topic], timeoutMs=10000)

    def delete_topic(self, name: str, broker: int) -> None:
        self.deleted_topics.add(name)
        self.call("DeleteTopics", 6, "UNKNOWN_TOPIC_OR_PARTITION", broker, topics=[{"name": name}], timeoutMs=10000)

    def produce(self, topic: str, producer: Any, transactional_id: str | None = None) -> None:
        batch = kbatch.batch([(KEY, b"x" * 200)], producer_id=producer["producerId"], producer_epoch=producer["producerEpoch"],
                             base_sequence=0, transactional=bool(transactional_id))
        self.call("Produce", 12, broker=self.describe(topic)[1], transactionalId=transactional_id, acks=-1, timeoutMs=10000,
                  topicData=[{"name": topic, "partitionData": [{"index": 0, "records": batch}]}])

    def offsets(self) -> list[dict[str, Any]]:
        return [{"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": 1}]} for topic in {self.topic, "classic"}]

    def new_topic(self, name: str) -> None:
        """Every third round creates a topic, which the other steps use. The mirror keeps its copy of a deleted topic."""
        if self.round % 3 != 1:
            return

        def delete() -> None:
            self.delete_topic(name, self.any_broker())
            self.later(lambda: self.delete_topic(name, self.standby_id))

        self.topic = "classic"
        self.later(delete)
        self.create_topic(name, list(KINDS)[self.round // 3 % len(KINDS)])
        self.topic = name

    def producer(self, _: str) -> None:
        producer = self.call("InitProducerId", 5, transactionalId=None, transactionTimeoutMs=5000)
        for topic in {self.topic, list(KINDS)[self.round % len(KINDS)]}:
            self.produce(topic, producer)

    def transaction(self, name: str) -> None:
        coordinator = self.coordinator(name, 1)
        producer = self.call("InitProducerId", 5, broker=coordinator, transactionalId=name, transactionTimeoutMs=5000)
        ids = {"transactionalId": name, "producerId": producer["producerId"], "producerEpoch": producer["producerEpoch"]}
        topics = [self.topic, *KINDS]
        self.produce(topics[self.round % len(topics)], producer, name)
        self.call("TxnOffsetCommit", 5, broker=self.coordinator(name), groupId=name, topics=self.offsets(), **ids)
        if self.is_graceful():
            self.call("EndTxn", 5, broker=coordinator, committed=self.round % 2 == 0, **ids)

    def classic_group(self, name: str) -> None:
        join: dict[str, Any] = {"groupId": name, "sessionTimeoutMs": 6000, "rebalanceTimeoutMs": 6000, "protocolType": "consumer",
                                "protocols": [{"name": "range", "metadata": EMPTY_SUBSCRIPTION}]}
        with self.connect(self.coordinator(name)) as client:
            member = send(client, "JoinGroup", 9, "MEMBER_ID_REQUIRED", **join)["memberId"]
            generation = send(client, "JoinGroup", 9, memberId=member, **join)["generationId"]
            send(client, "SyncGroup", 3, groupId=name, generationId=generation, memberId=member)
            send(client, "OffsetCommit", 9, groupId=name, generationIdOrMemberEpoch=generation, memberId=member, topics=self.offsets())
            if self.is_graceful():
                send(client, "LeaveGroup", 5, groupId=name, members=[{"memberId": member}])

    def consumer_group(self, name: str) -> None:
        ids = {"groupId": name, "memberId": kwire.uuid_text(os.urandom(16))}
        regex = f"classic|{name}" if self.round % 2 else None
        with self.connect(self.coordinator(name)) as client:
            joined = send(client, "ConsumerGroupHeartbeat", 1, memberEpoch=0, rebalanceTimeoutMs=6000, subscribedTopicNames=[self.topic],
                          subscribedTopicRegex=regex, topicPartitions=[], **ids)
            send(client, "OffsetCommit", 9, generationIdOrMemberEpoch=joined["memberEpoch"], topics=self.offsets(), **ids)
            if self.is_graceful():
                send(client, "ConsumerGroupHeartbeat", 1, memberEpoch=-1, **ids)

    def share_group(self, name: str) -> None:
        """Share groups never expire, so they are deleted."""
        ids = {"groupId": name, "memberId": kwire.uuid_text(os.urandom(16))}
        coordinator = self.coordinator(name)
        topic_id, leader = self.describe(self.topic)
        self.later(lambda: self.call("DeleteGroups", 2, "GROUP_ID_NOT_FOUND", self.coordinator(name), groupsNames=[name]))
        self.call("ShareGroupHeartbeat", 1, broker=coordinator, memberEpoch=0, subscribedTopicNames=list({self.topic, "classic"}), **ids)
        self.call("ShareFetch", 1, broker=leader, shareSessionEpoch=0, maxWaitMs=50, minBytes=1, maxBytes=10000, maxRecords=10,
                  batchSize=10, topics=[{"topicId": topic_id, "partitions": [{"partitionIndex": 0}]}], **ids)
        if self.is_graceful():
            self.call("ShareGroupHeartbeat", 1, broker=coordinator, memberEpoch=-1, **ids)

    def user(self, name: str) -> None:
        """A user with an ACL and a quota authenticates, creates a delegation token, and is denied a topic."""
        entity = [{"entityType": "user", "entityName": name}]
        allow_read = {"operation": 3, "permissionType": 3}

        def delete() -> None:
            self.call("AlterUserScramCredentials", 0, "RESOURCE_NOT_FOUND", deletions=[{"name": name, "mechanism": 1}])
            self.call("AlterClientQuotas", 1, entries=[{"entity": entity, "ops": [{"key": "request_percentage", "remove": True}]}])
            self.call("DeleteAcls", 3, filters=[{"resourceTypeFilter": 2, "resourceNameFilter": name, "patternTypeFilter": 3,
                                                 "principalFilter": None, "hostFilter": None, **allow_read}])

        self.later(delete)
        self.call("AlterUserScramCredentials", 0,
                  upsertions=[{"name": name, "mechanism": 1, "iterations": 4096, "salt": SALT, "saltedPassword": SALTED_PASSWORD}])
        self.call("AlterClientQuotas", 1, entries=[{"entity": entity, "ops": [{"key": "request_percentage", "value": 50}]}])
        self.call("CreateAcls", 3, creations=[{"resourceType": 2, "resourceName": name, "resourcePatternType": 3,
                                               "principal": f"User:{name}", "host": "*", **allow_read}])
        _, broker = self.brokers[self.any_broker()]
        with self.connect(broker.node_id, broker.sasl_port) as client:
            send(client, "ApiVersions", 3, clientSoftwareName="soak", clientSoftwareVersion=str(self.round))
            authenticate(client, name)
            send(client, "CreateDelegationToken", 2, maxLifetimeMs=-1)
            send(client, "Metadata", 12, "TOPIC_AUTHORIZATION_FAILED", topics=[{"name": f"not-for-{name}"}])

    def subject(self, name: str) -> None:
        def delete() -> None:
            self.call_registry("DELETE", f"/subjects/{name}")
            self.call_registry("DELETE", f"/subjects/{name}?permanent=true")

        self.later(delete)
        schema = json.dumps({"type": "record", "name": f"R{self.round}", "fields": []})
        self.call_registry("POST", f"/subjects/{name}/versions", json.dumps({"schema": schema}))

    def call_registry(self, method: str, path: str, body: str | None = None) -> None:
        _, broker = self.brokers[self.any_broker()]
        with closing(HTTPSConnection(HOST, broker.registry_port, timeout=15, context=self.primary.tls)) as connection:
            connection.request(method, path, body, {"Content-Type": "application/json"})
            status = connection.getresponse().status
        if status != 200 and (method, status) != ("DELETE", 404):
            raise Rejected(f"{method} {status}")
