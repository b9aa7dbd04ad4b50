"""Validation of the keys of tiered topics and of their broker defaults."""
from itertools import product

from probe import Session, case
from tieredkit import BROKER, COPY_DISABLE, DELETE_ON_DISABLE, ENABLE, TOPIC, Configs, alter, described

UNITS = ("ms", "bytes")


def label(configs: Configs) -> str:
    return " ".join(f"{key}={value}" for key, value in configs.items())


def create(c: Session, variants: list[Configs], enable: str = "true") -> dict[str, object]:
    """Validates the creation of one topic for each variant, and returns the error codes."""
    named = {c.name(f"t{index}"): configs for index, configs in enumerate(variants)}
    topics = [{"name": name, "numPartitions": 1, "replicationFactor": 1,
               "configs": [{"name": key, "value": str(value)} for key, value in {ENABLE: enable, **configs}.items()]}
              for name, configs in named.items()]
    response = c.client().send("CreateTopics", 7, {"topics": topics, "timeoutMs": 15000, "validateOnly": True})
    codes = {topic["name"]: topic["errorCode"] for topic in response["topics"]}
    return {label(configs): codes[name] for name, configs in named.items()}


def validate(c: Session, kind: int, name: str, variants: list[Configs]) -> dict[str, object]:
    return {label(configs): alter(c, kind, name, configs, validate_only=True) for configs in variants}


def retentions(prefix: str = "") -> list[Configs]:
    return [{f"{prefix}retention.{unit}": total, f"{prefix}local.retention.{unit}": local}
            for unit, total, local in product(UNITS, (-2, -1, 100), (-3, -2, -1, 0, 100, 101))]


def lags(prefix: str = "") -> list[Configs]:
    return [{f"{prefix}retention.{unit}": total, f"{prefix}local.retention.{unit}": local, f"{prefix}remote.copy.lag.{unit}": lag}
            for unit, (total, local), lag in product(UNITS, ((-1, -2), (100, -2), (200, 100), (100, 0)), (-2, -1, 0, 100, 101))]


@case("tiered/config-cleanup-policy")
def cleanup_policy(c: Session) -> object:
    """Only topics without compaction can be tiered."""
    return create(c, [{"cleanup.policy": policy} for policy in ("delete", "", "compact", "compact,delete", "delete,delete")])


@case("tiered/config-local-retention")
def local_retention(c: Session) -> object:
    """The local retention against the total retention, also against its default."""
    return create(c, [*retentions(), {"local.retention.ms": 604800001}, {"local.retention.ms": -1}, {"local.retention.bytes": -1}])


@case("tiered/config-copy-lag")
def copy_lag(c: Session) -> object:
    """The copy lag against the effective local retention."""
    return create(c, lags())


@case("tiered/config-copy-disable")
def copy_disable(c: Session) -> object:
    """Without copying, the local retention must equal the total retention."""
    return create(c, [{COPY_DISABLE: "true", **configs} for configs in retentions()])


@case("tiered/config-not-tiered")
def not_tiered(c: Session) -> object:
    """The rules between keys do not apply to a topic that is not tiered."""
    return create(c, [{"local.retention.ms": -1}, {"local.retention.ms": -3}, {"retention.ms": 1, "remote.copy.lag.ms": 2},
                      {COPY_DISABLE: "true", "local.retention.ms": 1}, {DELETE_ON_DISABLE: "true"}], enable="false")


@case("tiered/config-alter")
def alter_topic(c: Session) -> object:
    """A change is validated together with the keys that the topic already has."""
    tiered = c.topic("tiered", configs={ENABLE: "true", "local.retention.ms": 1000})
    compacted = c.topic("compacted", configs={"cleanup.policy": "compact"})
    return {"tiered": validate(c, TOPIC, tiered, [{"retention.ms": 999}, {"retention.ms": 1000}, {"cleanup.policy": "compact"},
                                                  {"remote.copy.lag.ms": 1001}, {COPY_DISABLE: "true"},
                                                  {COPY_DISABLE: "true", "local.retention.ms": None}]),
            "compacted": validate(c, TOPIC, compacted, [{ENABLE: "true"}, {ENABLE: "true", "cleanup.policy": "delete"}])}


@case("tiered/config-disable")
def disable(c: Session) -> object:
    """Every way to turn tiering off needs remote.log.delete.on.disable in the resulting configuration."""
    variants: list[Configs] = [{ENABLE: "false"}, {ENABLE: None}, {ENABLE: "false", DELETE_ON_DISABLE: "TRUE"},
                               {ENABLE: "false", DELETE_ON_DISABLE: None}, {ENABLE: "false", COPY_DISABLE: "true"},
                               {ENABLE: "false", "cleanup.policy": "compact"}]
    results = {}
    for allowed in ("false", "true"):
        topic = c.topic(allowed, configs={ENABLE: "TRUE", DELETE_ON_DISABLE: allowed})
        request = {"resources": [{"resourceType": TOPIC, "resourceName": topic, "configs": []}], "validateOnly": True}
        replaced = c.client().send("AlterConfigs", 2, request)["responses"][0]["errorCode"]
        results[allowed] = {**validate(c, TOPIC, topic, variants), "replace all keys": replaced}
    return results


@case("tiered/config-describe")
def describe(c: Session) -> object:
    """Values, sources and synonyms of the topic keys."""
    entries = described(c, TOPIC, c.topic(configs={ENABLE: "true", "local.retention.ms": 1000}))
    return {key: entries[key] for key in sorted(entries) if key.startswith(("remote.", "local."))}


@case("tiered/config-broker-defaults")
def broker_defaults(c: Session) -> object:
    """Dynamic defaults follow the rules of topics, for one broker and for all."""
    return {"broker": validate(c, BROKER, str(c.own()), retentions("log.") + lags("log.")),
            "cluster": validate(c, BROKER, "", [{"log.local.retention.ms": 604800000}, {"log.local.retention.ms": 604800001},
                                                {"log.remote.copy.lag.ms": 604800001}])}


@case("tiered/config-broker-keys")
def broker_keys(c: Session) -> object:
    """Which broker keys are dynamic, and how far a pool size may change at once."""
    pools = ("remote.log.reader.threads", *(f"remote.log.manager.{pool}.thread.pool.size" for pool in ("copier", "expiration", "follower")))
    limits = ("remote.fetch.max.wait.ms", "remote.list.offsets.request.timeout.ms", "remote.log.manager.task.interval.ms",
              "remote.log.manager.copy.max.bytes.per.second", "remote.log.manager.fetch.max.bytes.per.second",
              "remote.log.manager.copy.quota.window.num")
    switches = ("remote.log.storage.system.enable", "follower.fetch.last.tiered.offset.enable")
    pairs = [*product(pools, (0, 4, 5, 20, 21)), *product(limits, (0, 1)), *product(switches, ("true",))]
    return validate(c, BROKER, str(c.own()), [{key: value} for key, value in pairs])


@case("tiered/config-cluster-defaults", slow=True)
def cluster_defaults(c: Session) -> object:
    """Broker defaults are validated against the existing cluster-wide defaults, but topics are not."""
    defaults = {"log.retention.ms": 2_000_000_000, "log.local.retention.ms": 1_000_000_000}
    assert alter(c, BROKER, "", defaults) == 0
    try:
        c.wait(lambda: "log.retention.ms" in described(c, BROKER, ""))
        topics: list[Configs] = [{}, {"retention.ms": 1000}, {"local.retention.ms": 2_000_000_000}, {COPY_DISABLE: "true"}]
        brokers: list[Configs] = [{"log.retention.ms": 1000}, {"log.retention.ms": None}]
        return {"topic": create(c, topics), "cluster": validate(c, BROKER, "", brokers),
                "broker": validate(c, BROKER, str(c.own()), brokers)}
    finally:
        alter(c, BROKER, "", dict.fromkeys(defaults))
