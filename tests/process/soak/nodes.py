"""The processes of the soak, all on loopback: a cluster with TLS, its standby, and MinIO."""
import socket
import ssl
import subprocess
import time
from collections.abc import Callable
from contextlib import ExitStack, closing
from http.client import HTTPConnection, HTTPException
from pathlib import Path

from records import RETENTION_S

HOST = "127.0.0.1"
START_TIMEOUT_S = 120
BUCKET, ACCESS_KEY_ID, SECRET_ACCESS_KEY = "soak", "soak-test-user", "soak-test-secret"
# No variable of the caller is passed on, so no process can find real credentials or a proxy.
ENVIRONMENT = {"NO_COLOR": "1", "AWS_EC2_METADATA_DISABLED": "true"}

# Everything that expires does so within minutes.
SETTINGS = f"""
    log.retention.ms={RETENTION_S}000 log.roll.ms=20000 log.retention.check.interval.ms=10000 log.segment.delete.delay.ms=5000
    log.cleaner.delete.retention.ms=30000 log.cleaner.max.compaction.lag.ms=30000 log.truncated.retention.ms=60000
    offsets.retention.minutes=1 offsets.retention.check.interval.ms=10000 offsets.topic.num.partitions=3
    producer.id.expiration.ms=60000 producer.id.expiration.check.interval.ms=10000 transactional.id.expiration.ms=60000
    transaction.remove.expired.transaction.cleanup.interval.ms=10000 transaction.state.log.num.partitions=3
    share.coordinator.state.topic.num.partitions=3 share.coordinator.state.topic.prune.interval.ms=20000
    group.consumer.session.timeout.ms=15000 group.consumer.min.session.timeout.ms=15000 group.initial.rebalance.delay.ms=0
    group.share.session.timeout.ms=15000 group.share.min.session.timeout.ms=15000 connections.max.idle.ms=60000
    metadata.log.max.snapshot.interval.ms=20000 metadata.log.max.record.bytes.between.snapshots=200000 metadata.max.retention.ms=60000
    delegation.token.secret.key=only-for-this-test delegation.token.expiry.time.ms=30000 delegation.token.expiry.check.interval.ms=10000
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer sasl.enabled.mechanisms=SCRAM-SHA-256
    auto.create.topics.enable=false controller.listener.names=CONTROLLER
    controller.quorum.election.timeout.ms=1500 broker.session.silence.ms=8000""".split()
PRIMARY_SETTINGS = """
    default.replication.factor=3 min.insync.replicas=2 audit.log.topic.enable=true audit.log.access.interval.ms=30000
    balancer.mode=full balancer.interval.ms=5000 balancer.imbalance.min.bytes=10000 balancer.imbalance.min.bytes.per.second=100
    leader.imbalance.check.interval.seconds=30""".split()
STORE_SETTINGS = f"""
    object.store.url=s3://{BUCKET}/primary object.store.credentials=static object.store.access.key.id={ACCESS_KEY_ID}
    object.store.secret.access.key={SECRET_ACCESS_KEY} object.store.delete.delay.ms=15000 object.store.sweep.interval.ms=60000
    object.store.cache.bytes=1048576 remote.log.storage.system.enable=true remote.log.manager.task.interval.ms=5000
    diskless.flush.interval.ms=10000 diskless.merge.interval.ms=40000""".split()
STANDBY_SETTINGS = ["offsets.topic.replication.factor=1"]


def wait_until(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + START_TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {START_TIMEOUT_S} s until {what}")
        time.sleep(0.5)


def http_get(port: int, path: str) -> str | None:
    """Returns the body, or `None` if the request fails."""
    try:
        with closing(HTTPConnection(HOST, port, timeout=15)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.read().decode() if response.status == 200 else None
    except (OSError, HTTPException):
        return None


class Server:
    """A process with a folder, a log and an HTTP probe."""

    def __init__(self, name: str, folder: Path, stack: ExitStack) -> None:
        self.name = name
        self.folder = folder / name.replace(" ", "-")
        self.data = self.folder / "data"
        self.log = self.folder / "log"
        self.data.mkdir(parents=True)
        self.stack = stack
        self.http_port = self.reserve_port()
        self.probe = "/readyz"
        self.command: list[str | Path] = []
        self.environment = ENVIRONMENT
        self.process: subprocess.Popen[bytes] | None = None
        stack.callback(self.kill)

    def reserve_port(self) -> int:
        """The socket stays bound without listening, so that nothing else gets the port while the server is down."""
        reservation = self.stack.enter_context(socket.socket())
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reservation.bind((HOST, 0))
        return int(reservation.getsockname()[1])

    def start(self) -> None:
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.environment)

    def pid(self) -> int:
        """Raises an error if the process has exited."""
        if self.process is None or self.process.poll() is not None:
            raise ChildProcessError(f"{self.name} has exited: see {self.log}")
        return self.process.pid

    def wait_until_ready(self) -> None:
        wait_until(lambda: self.pid() > 0 and http_get(self.http_port, self.probe) is not None, f"{self.name} is ready")

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait(START_TIMEOUT_S)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()


class Minio(Server):
    def __init__(self, program: Path, folder: Path, stack: ExitStack) -> None:
        super().__init__("minio", folder, stack)
        # MinIO serves every folder of its data directory as a bucket.
        self.bucket = self.data / BUCKET
        self.bucket.mkdir()
        self.probe = "/minio/health/cluster"
        self.command = [program, "server", "--quiet", "--address", f"{HOST}:{self.http_port}", "--certs-dir", self.folder / "certs", self.data]
        self.environment = ENVIRONMENT | {
            "HOME": str(self.folder), "MINIO_ROOT_USER": ACCESS_KEY_ID, "MINIO_ROOT_PASSWORD": SECRET_ACCESS_KEY,
            "MINIO_BROWSER": "off", "MINIO_UPDATE": "off", "MINIO_CALLHOME_ENABLE": "off",
        }


class Node(Server):
    """A broker or a controller."""

    def __init__(self, role: str, node_id: int, folder: Path, stack: ExitStack) -> None:
        super().__init__(f"{role} {node_id}", folder, stack)
        self.role = role
        self.node_id = node_id
        self.port, self.sasl_port, self.registry_port = (self.reserve_port() for _ in range(3))

    def configure(self, programs: Path, pki: Path, settings: list[str]) -> None:
        listeners = f"SSL://{HOST}:{self.port},SASL_SSL://{HOST}:{self.sasl_port}"
        if self.role == "controller":
            listeners = f"CONTROLLER://{HOST}:{self.port}"
        own = [f"process.roles={self.role}", f"node.id={self.node_id}", f"listeners={listeners}", f"log.dirs={self.data}",
               f"metrics.listener={HOST}:{self.http_port}"]
        tls = (pki / self.folder.name / "tls.properties").read_text().replace("super.users=", "super.users=User:CN=soak;")
        path = self.folder / "server.properties"
        path.write_text("\n".join([*own, *SETTINGS, *settings, tls]))
        self.command = [programs / f"millrace-{self.role}", "--config", path]


class Cluster:
    """Nodes with their own CA, and the client `soak`, which is a super user."""

    def __init__(self, programs: Path, folder: Path, stack: ExitStack, controller_ids: range, broker_ids: range) -> None:
        self.programs = programs
        self.controllers = [Node("controller", node_id, folder, stack) for node_id in controller_ids]
        self.brokers = [Node("broker", node_id, folder, stack) for node_id in broker_ids]
        self.nodes = self.controllers + self.brokers
        self.bootstrap = ",".join(f"{HOST}:{broker.port}" for broker in self.brokers)
        self.pki = folder / "pki"
        names = [f"{node.folder.name}={HOST}" for node in self.nodes]
        create: list[str | Path] = [programs / "millrace", "certificates", "create", self.pki, *names, "--client", "soak"]
        subprocess.run(create, check=True, stdout=subprocess.DEVNULL, env=ENVIRONMENT)
        self.client_properties, self.keystore, self.truststore = (
            str(self.pki / "soak" / name) for name in ("client.properties", "keystore.pem", "truststore.pem"))
        self.tls = ssl.create_default_context(cafile=self.truststore)
        self.tls.load_cert_chain(self.keystore)

    def start(self, settings: list[str], broker_settings: Callable[[Node], list[str]]) -> None:
        voters = ",".join(f"{node.node_id}@{HOST}:{node.port}" for node in self.controllers)
        for node in self.nodes:
            own = broker_settings(node) if node.role == "broker" else []
            node.configure(self.programs, self.pki, [f"controller.quorum.voters={voters}", *settings, *own])
            node.start()
        for node in self.nodes:
            node.wait_until_ready()

    def run(self, *arguments: str) -> None:
        """Repeats a `millrace` command until it succeeds."""
        command: list[str | Path] = [self.programs / "millrace", *arguments, "--bootstrap", self.bootstrap, "--command-config", self.client_properties]
        wait_until(lambda: subprocess.run(command, stdout=subprocess.DEVNULL, env=ENVIRONMENT, timeout=START_TIMEOUT_S).returncode == 0,
                   f"`millrace {' '.join(arguments)}` succeeds")

    def librdkafka_config(self) -> dict[str, str | int | bool]:
        return {"bootstrap.servers": self.bootstrap, "security.protocol": "ssl", "ssl.ca.location": self.truststore,
                "ssl.certificate.location": self.keystore, "ssl.key.location": self.keystore, "log_level": 0}


def start_all(programs: Path, minio_program: Path, folder: Path, stack: ExitStack) -> tuple[Cluster, Cluster, Minio]:
    """Returns the primary cluster, the standby and the store. Closing `stack` kills them."""
    minio = Minio(minio_program, folder, stack)
    minio.start()
    minio.wait_until_ready()
    store = [*STORE_SETTINGS, f"object.store.endpoint=http://{HOST}:{minio.http_port}"]
    primary = Cluster(programs, folder / "primary", stack, range(101, 104), range(1, 4))
    primary.start(PRIMARY_SETTINGS, lambda broker: [*store, f"schema.registry.listener=SSL://{HOST}:{broker.registry_port}"])
    standby = Cluster(programs, folder / "standby", stack, range(201, 202), range(11, 12))
    standby.start(STANDBY_SETTINGS, lambda _: [])
    return primary, standby, minio
