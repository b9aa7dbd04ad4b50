"""Months of a cluster's life in an hour. Fails if a record is lost, a node exits, or a measurement does not level off or return.

Broker 3 and controller 103 are stopped or killed in turns. The other nodes stay up, so that their leaks accumulate.
"""
import argparse
import itertools
import json
import os
import shutil
import signal
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from pathlib import Path
from statistics import median

from churn import KINDS, Churn
from ledger import Ledger
from nodes import Cluster, Minio, Server, start_all
from records import RETENTION_S
from samples import Sample, Sampler
from trends import parts, return_problem, trend_problem

SAMPLE_INTERVAL_S, CHECK_INTERVAL_S, DOWNTIME_S = 30, 60, 12
# Retention, then the longest chain of intervals until an object is deleted.
EXPIRY_S = RETENTION_S + 150
# Below this, the warm-up quarter ends before the first records have expired and their objects are deleted.
JUDGED_MINUTES_MIN = 25
CORES = 2

# The interval, the action, and the lock that it holds.
Job = tuple[float, Callable[[], None], AbstractContextManager[object]]


class Soak:
    def __init__(self, primary: Cluster, standby: Cluster, minio: Minio, folder: Path) -> None:
        self.primary = primary
        self.standby = standby
        self.churn = Churn(primary, standby)
        self.ledger = Ledger(primary)
        self.sampler = Sampler(primary.nodes + standby.nodes, minio, self.churn)
        self.faults = itertools.cycle(itertools.product((Server.kill, Server.stop), (primary.brokers[-1], primary.controllers[-1])))
        self.samples_file = folder / "samples.jsonl"
        self.samples: list[Sample] = []
        self.problems: list[str] = []
        self.has_crashed = threading.Event()
        self.load_lock = threading.Lock()
        self.restart_lock = threading.Lock()

    def prepare(self) -> None:
        for kind in KINDS:
            self.churn.create_topic(kind, kind)
        self.primary.run("config", "set", "topic:__millrace_audit", f"retention.ms={RETENTION_S}000", "segment.ms=20000")
        self.standby.run("mirror", "create", "standby", "--source", self.primary.bootstrap, "--source-config", self.primary.client_properties,
                         "--include", "|".join([*KINDS, "churn-.*"]), "--topic-config", "min.insync.replicas=1")
        # This creates the internal topics, so that the first sample has them.
        for _ in range(3):
            self.churn.run_round()
            self.ledger.write()
        self.check_all()
        self.take_sample()

    def run(self, minutes: float, round_s: float) -> None:
        is_judged = minutes >= JUDGED_MINUTES_MIN
        self.prepare()
        with self.repeating((SAMPLE_INTERVAL_S, self.take_sample, self.restart_lock), (1, self.churn.run_deletions, self.load_lock)):
            with self.repeating(
                (round_s, self.churn.run_round, self.load_lock),
                (round_s, self.ledger.write, self.load_lock),
                (CHECK_INTERVAL_S, lambda: self.check("primary", self.primary), nullcontext()),
                (CHECK_INTERVAL_S, lambda: self.check("standby", self.standby), nullcontext()),
                # A short run also has each fault.
                (min(150, 12 * minutes), self.restart_node, self.restart_lock),
            ):
                self.has_crashed.wait(60 * minutes)
            under_load = self.samples[1:]
            self.check_all()
            self.has_crashed.wait(EXPIRY_S if is_judged else 0)
        if self.has_crashed.is_set():
            return
        self.check_all()
        self.take_sample()
        self.problems += self.churn.problems() + self.ledger.problems() + self.sampler.problems()
        if not any(sample["store objects"] for sample in self.samples):
            self.problems.append("the store never had an object")
        self.print_measurements(under_load)
        print(f"The restarted broker has kept {len(self.sampler.expected_strays)} stray logs.")
        if is_judged:
            self.judge(under_load)
        else:
            print(f"Growth is not judged in a run of less than {JUDGED_MINUTES_MIN} minutes.")

    @contextmanager
    def repeating(self, *jobs: Job) -> Iterator[None]:
        """Runs each job in a thread. An exception ends the soak early."""
        stop = threading.Event()

        def repeat(interval_s: float, action: Callable[[], None], lock: AbstractContextManager[object]) -> None:
            due = time.monotonic() + interval_s
            try:
                # The short pause lets another thread take the lock.
                while not stop.wait(max(0.05, due - time.monotonic())):
                    due = time.monotonic() + interval_s
                    with lock:
                        action()
            except Exception as error:
                traceback.print_exc()
                self.problems.append(repr(error))
                self.has_crashed.set()

        threads = [threading.Thread(target=repeat, args=job) for job in jobs]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.join()

    def take_sample(self) -> None:
        with self.load_lock:
            self.samples.append(self.sampler.sample())
        with open(self.samples_file, "a") as file:
            print(json.dumps({"time": round(time.time()), "round": self.churn.round, **self.samples[-1]}), file=file)

    def restart_node(self) -> None:
        end, node = next(self.faults)
        # This fails if the node has exited by itself.
        node.pid()
        print(f"{time.strftime('%X')} round {self.churn.round}: {end.__name__} {node.name}")
        end(node)
        time.sleep(DOWNTIME_S)
        node.start()
        node.wait_until_ready()
        self.sampler.expect_strays(node)

    def check(self, name: str, cluster: Cluster) -> None:
        for problem in self.ledger.check(cluster)[:5]:
            self.problems.append(f"{time.strftime('%X')} in the {name}: {problem}")
            print(self.problems[-1])

    def check_all(self) -> None:
        self.ledger.flush()
        self.check("primary", self.primary)
        self.check("standby", self.standby)

    def judge(self, under_load: list[Sample]) -> None:
        for name, limit in self.sampler.limits.items():
            trend = trend_problem(series(under_load, name), limit)
            ending = return_problem(self.samples[0].get(name), self.samples[-1].get(name), limit)
            self.problems += [f"{name} {problem}" for problem in (trend, ending) if problem]

    def print_measurements(self, under_load: list[Sample]) -> None:
        print(f"\n{'':32}" + "".join(f"{title:>12}" for title in ("before", "quarter 2", "quarter 3", "quarter 4", "after")))
        for name in self.sampler.limits:
            columns = [series(self.samples[:1], name), *parts(series(under_load, name), 4), series(self.samples[-1:], name)]
            print(f"{name:32}" + "".join(f"{median(values):12g}" if values else f"{'-':>12}" for values in columns))
        print(f"\n{self.churn.round} rounds, {len(self.ledger.acknowledged)} acknowledged records, {self.ledger.checked} checks of a record.")
        print(f"{len(self.churn.deletions)} deletions remain. Failed requests:")
        for failure, count in (self.churn.failures + self.ledger.failures).most_common():
            print(f"{count:6} {failure}")


def series(samples: list[Sample], name: str) -> list[float]:
    return [sample[name] for sample in samples if name in sample]


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/process/soak/run", description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with millrace, millrace-broker and millrace-controller")
    parser.add_argument("--minutes", type=float, default=60, help="the duration of the load (60)")
    parser.add_argument("--round", type=float, default=1, help="the seconds from one round of the load to the next (1)")
    parser.add_argument("--minio", type=Path, required=True, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    # A broker has threads and arenas for each core, and more of them need longer to warm up. The verdict must not depend on that.
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:CORES])
    # The nodes must not outlive this program.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder = Path(tempfile.mkdtemp(prefix="millrace-soak-"))
    print(f"The data, logs and samples are in {folder}, which is kept if the soak fails.")
    with ExitStack() as stack:
        soak = Soak(*start_all(arguments.programs.resolve(), arguments.minio, folder, stack), folder)
        soak.run(arguments.minutes, arguments.round)
    for problem in soak.problems:
        print(f"FAILED: {problem}")
    if soak.problems:
        return 1
    shutil.rmtree(folder)
    print("passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
