"""Details that tools implicitly rely on: the order within a response, page boundaries, and null versus empty strings."""
from itertools import product

import kwire
from coord import tidy
from probe import case


def filled(c, what, partitions=1):
    """Creates a topic on the broker under test, with one record in its first partition."""
    name = c.topic(what, assignments=[[c.own()]] * partitions)
    data = [{"name": name, "partitionData": [{"index": 0, "records": kwire.batch([b"a"])}]}]
    c.client().send("Produce", 9, {"acks": -1, "timeoutMs": 15000, "topicData": data})
    return name


def session(c, version, epoch=0):
    """Fetches repeatedly from offset 0 in one session. Returns topic, partition and error code in response order."""
    k, state, key = c.client(), {"sessionId": 0, "sessionEpoch": epoch}, "topicId" if version >= 13 else "topic"

    def fetch(*wanted):
        named = lambda t: c.ids.get(t, "B" * 21 + "A") if key == "topicId" else t
        topics = [{key: named(t), "partitions": [{"partition": p, "partitionMaxBytes": 1000}]} for t, p in wanted]
        a = k.send("Fetch", version, {"maxWaitMs": 0, "maxBytes": 1 << 20, "topics": topics, **state})
        state.update(sessionId=a["sessionId"], sessionEpoch=state["sessionEpoch"] + 1)
        return [[t[key], [[p["partitionIndex"], p["errorCode"], p["abortedTransactions"]] for p in t["partitions"]]] for t in a["responses"]]
    return fetch


@case("details/session-topic-deleted", rules="F-21")
def _(c):
    """By name and by id: a topic is deleted during a session, and made anew with fewer partitions."""
    gone, kept = filled(c, "gone", 2), filled(c, "kept")
    sessions = [session(c, 12), session(c, 17)]
    out = {"begun": [fetch((gone, 0), (gone, 1), (kept, 0)) for fetch in sessions]}
    c.client().send("DeleteTopics", 5, {"topicNames": [gone], "timeoutMs": 15000})
    c.wait(lambda: c.describe(gone)["errorCode"])
    out["deleted"] = [fetch() for fetch in sessions]
    out["deleted, and named again"] = [fetch((gone, 0)) for fetch in sessions]
    out["deleted, in a new session"] = session(c, 17)((gone, 0), (kept, 0))
    filled(c, "gone")
    out["made anew"] = [fetch() for fetch in sessions]
    return out


@case("details/fetch-order", rules="F-2 F-11")
def _(c):
    """What does not exist stands last, and only an incremental answer sends a partition to the back."""
    t, u, no = filled(c, "t", 2), filled(c, "u"), c.name("no")
    wanted = (no, 0), (t, 9), (t, 0), (t, 1), (u, 0)
    out = {"without a session": [session(c, v, -1)(*wanted) for v in (12, 17)]}
    fetch = session(c, 17)
    out["begun"] = fetch(*wanted)
    data = [{"name": t, "partitionData": [{"index": 1, "records": kwire.batch([b"b"])}]}]
    c.client().send("Produce", 9, {"acks": -1, "timeoutMs": 15000, "topicData": data})
    return out | {"then": [fetch(), fetch()]}


@case("details/pages", rules="D-6")
def _(c):
    """Every limit from every cursor, among names that exist, do not, and cannot."""
    names = [c.name("a"), c.topic("b", 2), c.name("c"), c.topic("d", 2), c.name("e?")]
    k, out = c.client(), {}
    for limit, cursor in product((1, 2, 3, 4), [None, (c.name("f"), 0), *product(names, (0, 1, 2, 5))]):
        start = cursor and {"topicName": cursor[0], "partitionIndex": cursor[1]}
        topics = [{"name": n} for n in names[::-1] + names[:1]]
        a = k.send("DescribeTopicPartitions", 0, {"topics": topics, "responsePartitionLimit": limit, "cursor": start})
        page = [f"{t['name']} {int(t['errorCode'])} {[p['partitionIndex'] for p in t['partitions']]}" for t in a["topics"]]
        out[f"{limit} from {cursor}"] = f"{', '.join(page)}; next {a['nextCursor'] and list(a['nextCursor'].values())}"
    return out


def texts(answer):
    """Returns each error code in a response with its message, outermost first."""
    if isinstance(answer, dict):
        own = [[answer.get("errorCode"), answer["errorMessage"]]] if "errorMessage" in answer else []
        return own + texts(list(answer.values()))
    return [pair for part in answer for pair in texts(part)] if isinstance(answer, list) else []


@case("details/texts-of-success")
def _(c):
    """Null or empty, in the answers to changes and questions that succeed."""
    k, t, new, time = c.client(), c.topic(), c.name("new"), {"timeoutMs": 15000}
    topic, user = {"resourceType": 2, "resourceName": t}, c.name("user")
    fresh = {"topics": [{"name": new, "numPartitions": 1, "replicationFactor": 1}], **time}
    config = {"resources": [{**topic, "configs": [{"name": "retention.ms", "value": "5000"}]}]}
    entity = [{"entityType": "user", "entityName": user}]
    credential = {"name": user, "mechanism": 1}
    rule = {"operation": 3, "permissionType": 3}
    rules = {**rule, "resourceTypeFilter": 2, "resourceNameFilter": t, "principalFilter": None, "hostFilter": None}
    asked = [
        ("CreateTopics", 7, {**fresh, "validateOnly": True}), ("CreateTopics", 7, fresh),
        ("CreatePartitions", 3, {"topics": [{"name": t, "count": 2, "assignments": None}], **time}),
        ("DeleteTopics", 6, {"topics": [{"name": new}], **time}),
        ("AlterConfigs", 2, config), ("IncrementalAlterConfigs", 1, config),
        ("DescribeConfigs", 4, {"resources": [{**topic, "configurationKeys": ["retention.ms"]}]}),
        ("AlterPartitionReassignments", 0, {"topics": [{"name": t, "partitions": [{"replicas": [c.own()]}]}], **time}),
        ("AlterPartitionReassignments", 0, time), ("ListPartitionReassignments", 0, {"topics": [], **time}),
        ("CreateAcls", 3, {"creations": [{**rule, "resourceType": 2, "resourceName": t, "principal": "User:x", "host": "*"}]}),
        ("DescribeAcls", 3, rules), ("DeleteAcls", 3, {"filters": [rules]}),
        ("AlterClientQuotas", 1, {"entries": [{"entity": entity, "ops": [{"key": "producer_byte_rate", "remove": True}]}]}),
        ("DescribeClientQuotas", 1, {}), ("DescribeCluster", 1, {}),
        ("AlterUserScramCredentials", 0, {"upsertions": [{**credential, "iterations": 4096, "salt": b"s", "saltedPassword": b"p" * 32}]}),
        ("AlterUserScramCredentials", 0, {"deletions": [credential]}),
        ("DescribeQuorum", 2, {"topics": [{"topicName": "__cluster_metadata", "partitions": [{}]}]}),
    ]
    return {f"{n} {api}": texts(tidy(k.send(api, version, body))) for n, (api, version, body) in enumerate(asked)}


@case("details/texts-of-an-election", needs=2)
def _(c):
    """Null or empty, where a preferred leader is elected."""
    k, ids = c.client(), [node["nodeId"] for node in c.nodes()[:2]]
    t = c.topic(assignments=[ids])
    k.send("AlterPartitionReassignments", 0, {"topics": [{"name": t, "partitions": [{"replicas": ids[::-1]}]}], "timeoutMs": 15000})
    return texts(tidy(k.send("ElectLeaders", 2, {"topicPartitions": [{"topic": t, "partitions": [0]}], "timeoutMs": 15000})))


@case("details/texts-without-ids")
def _(c):
    """Whether a refusal names a topic by its id, though it was asked for by its name."""
    k, t = c.client(), c.topic()
    elected = k.send("ElectLeaders", 2, {"topicPartitions": [{"topic": t, "partitions": [0, 9]}], "timeoutMs": 15000})
    cancelled = [{"partitionIndex": p, "replicas": None} for p in (0, 9)]
    moved = k.send("AlterPartitionReassignments", 0, {"topics": [{"name": t, "partitions": cancelled}], "timeoutMs": 15000})
    return [[code, c.ids[t] in (text or "")] for code, text in texts([elected, moved])]
