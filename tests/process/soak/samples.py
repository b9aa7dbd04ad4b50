"""Measures the nodes and the store, and says what each measurement may do."""
import os
import time
from contextlib import suppress
from pathlib import Path

from churn import Churn
from nodes import Minio, Node, http_get
from trends import Limit

Sample = dict[str, float]

IDLE_S = 3
NODE_LIMITS = {
    "threads": Limit(8, returns=True),
    "descriptors": Limit(30, returns=True),
    "files": Limit(150, returns=True),
    "series": Limit(60),
    "log lines": Limit(100),
    "idle CPU %": Limit(2),
}
LIMITS = {
    "broker": NODE_LIMITS | {
        # Without the cache, which has its own limit.
        "memory KiB": Limit(2048),
        # The soak allows the object store's records 1 MiB, and its indexes always have 32 MiB.
        "cache KiB": Limit(256, bound=33 << 10),
        "disk KiB": Limit(512),
        "journal KiB": Limit(256, returns=True),
    },
    "controller": NODE_LIMITS | {
        # At this load, the 4 MiB of recent batches for brokers and the store's cache fill slowly.
        "memory KiB": Limit(8192),
        # The store is rebuilt at 32 MiB, and grows in segments of 4 MiB.
        "disk KiB": Limit(8192, bound=48 << 10),
        "snapshot KiB": Limit(8, returns=True),
    },
    "store": {"objects": Limit(30, returns=True), "KiB": Limit(256)},
    "listed": {"groups": Limit(10, returns=True), "transactions": Limit(10, returns=True)},
}


def file_sizes(root: Path) -> dict[str, int]:
    """Files may vanish meanwhile."""
    sizes = {}
    for folder, _, names in os.walk(root):
        for path in (os.path.join(folder, name) for name in names):
            with suppress(FileNotFoundError):
                sizes[path] = os.stat(path).st_size
    return sizes


def strays(node: Node) -> list[Path]:
    """Returns the folders `TOPIC-PARTITION.ID-stray`."""
    return list(node.data.glob("*-stray"))


def cpu_seconds(node: Node) -> float:
    fields = Path(f"/proc/{node.pid()}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Sampler:
    """The load must pause during a sample, which then shows what an idle node costs."""

    def __init__(self, nodes: list[Node], minio: Minio, churn: Churn) -> None:
        self.nodes = nodes
        self.minio = minio
        self.churn = churn
        self.log_positions: dict[str, int] = {}
        self.expected_strays: set[Path] = set()
        owners = [(node.name, node.role) for node in nodes] + [("store", "store"), ("listed", "listed")]
        self.limits = {f"{owner} {name}": limit for owner, kind in owners for name, limit in LIMITS[kind].items()}

    def expect_strays(self, started: Node) -> None:
        """A broker that starts has no evidence that a topic was deleted while it was down, so it keeps that log until an operator
        removes it. These logs grow with the number of outages on purpose, and are the only files that the measurements leave out."""
        self.expected_strays |= {path for path in strays(started) if path.name.partition(".")[0].rpartition("-")[0] in self.churn.deleted_topics}

    def problems(self) -> list[str]:
        found = {path for node in self.nodes for path in strays(node)}
        return [*(f"no outage explains the stray log {path}" for path in sorted(found - self.expected_strays)),
                *(f"the stray log {path} was deleted" for path in sorted(self.expected_strays - found))]

    def sample(self) -> Sample:
        time.sleep(1)
        before = [cpu_seconds(node) for node in self.nodes]
        time.sleep(IDLE_S)
        sample = {f"{node.name} idle CPU %": round(100 * (cpu_seconds(node) - cpu) / IDLE_S, 1) for node, cpu in zip(self.nodes, before)}
        for node in self.nodes:
            sample |= {f"{node.name} {name}": value for name, value in (self.process(node) | self.disk(node)).items()}
        self.churn.attempt("sample", lambda: sample.update(self.listed()))
        sizes = file_sizes(self.minio.bucket)
        # MinIO keeps each object as a folder with this file.
        return sample | {"store objects": sum(path.endswith("/xl.meta") for path in sizes), "store KiB": sum(sizes.values()) // 1024}

    def process(self, node: Node) -> Sample:
        status = dict(line.split(":", 1) for line in Path(f"/proc/{node.pid()}/status").read_text().splitlines())
        sample: Sample = {"memory KiB": int(status["RssAnon"].split()[0]), "threads": int(status["Threads"]),
                          "descriptors": len(os.listdir(f"/proc/{node.pid()}/fd"))}
        with open(node.log, "rb") as log:
            log.seek(self.log_positions.get(node.name, 0))
            sample["log lines"] = log.read().count(b"\n")
            self.log_positions[node.name] = log.tell()
        if metrics := http_get(node.http_port, "/metrics"):
            sample["series"] = sum(line[:1].isalpha() for line in metrics.splitlines())
            caches = [line for line in metrics.splitlines() if line.startswith("millrace_broker_object_store_cache_bytes")]
            sample["cache KiB"] = sum(float(line.split()[-1]) for line in caches) // 1024
            sample["memory KiB"] -= sample["cache KiB"]
        return sample

    def disk(self, node: Node) -> Sample:
        sizes = {path: size for path, size in file_sizes(node.data).items() if Path(path).parent not in self.expected_strays}
        total = sum(sizes.values())
        if node.role == "broker":
            journal = sum(size for path, size in sizes.items() if path.endswith(".journal"))
            return {"files": len(sizes), "disk KiB": (total - journal) // 1024, "journal KiB": journal // 1024}
        snapshots = [size for path, size in sorted(sizes.items()) if path.endswith(".snapshot")]
        reserve = sum(size for path, size in sizes.items() if path.endswith(".reserve"))
        return {"files": len(sizes), "disk KiB": (total - reserve) // 1024, "snapshot KiB": sum(snapshots[-1:]) // 1024}

    def listed(self) -> Sample:
        def count(api: str, field: str) -> int:
            return sum(len(self.churn.call(api, 0, broker=broker)[field]) for broker in self.churn.brokers)

        return {"listed groups": count("ListGroups", "groups"), "listed transactions": count("ListTransactions", "transactionStates")}
