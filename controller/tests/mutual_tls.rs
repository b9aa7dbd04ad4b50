//! Tests of controllers with mutual TLS: nodes are admitted under their own identity, and all other callers are
//! rejected.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use certificates::TestCa;
use config::{ControllerSettings, NodeConfig, TlsSettings};
use controller::node::{ControllerServer, Platform};
use grpc::v1;
use grpc::v1::metadata_client::MetadataClient;
use grpc::v1::quorum_client::QuorumClient;
use grpc::v1::session_client::SessionClient;
use host::{OsClock, OsDisk, OsEntropy};
use metadata::principal::Principal;
use net::{ChannelTimeouts, NodeSecurity};
use tokio::net::TcpSocket;
use tokio_stream::StreamExt as _;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// Far longer than any step takes, so that only a real failure times out.
const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// A test CA and the files that it signs.
struct CertificateAuthority {
    issuer: TestCa,
    dir: tempfile::TempDir,
}

impl CertificateAuthority {
    fn new() -> CertificateAuthority {
        let issuer = TestCa::new("authority");
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("authority.pem"), issuer.pem()).unwrap();
        CertificateAuthority { issuer, dir }
    }

    /// Writes the key and certificate for `CN=name`. `node` is its node identity, such as `broker:1`.
    fn file(&self, name: &str, node: Option<&str>) -> PathBuf {
        let identity = node.map(|node| format!("millrace:{node}"));
        let mut names = vec!["localhost", "127.0.0.1"];
        names.extend(identity.as_deref());
        let path = self.dir.path().join(format!("{name}.pem"));
        std::fs::write(&path, self.issuer.keystore(name, &names)).unwrap();
        path
    }

    fn properties(&self, name: &str, node: Option<&str>) -> String {
        format!(
            "ssl.keystore.type=PEM\nssl.keystore.location={}\nssl.truststore.type=PEM\nssl.truststore.location={}\n\
             super.users=User:CN=controller;User:CN=broker\n",
            self.file(name, node).display(),
            self.dir.path().join("authority.pem").display(),
        )
    }

    /// Returns the security settings of a caller with such a certificate.
    fn caller(&self, name: &str, node: Option<&str>) -> NodeSecurity {
        let file = format!(
            "process.roles=controller\nnode.id=1\nlog.dirs=x\ncontroller.quorum.voters=1@127.0.0.1:1\n\
             controller.listener.names=C\nlisteners=C://127.0.0.1:1\nlistener.security.protocol.map=C:SSL\n{}",
            self.properties(name, node)
        );
        let tls: TlsSettings = read(&file).0.controller_tls.unwrap();
        NodeSecurity::open(&tls, &[Principal::user("CN=controller")]).unwrap()
    }
}

fn read(file: &str) -> (ControllerSettings, NodeConfig) {
    let config = NodeConfig::resolve(Some(file), &[], &[]).unwrap();
    (ControllerSettings::from_config(&config).unwrap(), config)
}

/// Three controllers in this process.
struct Cluster {
    ca: CertificateAuthority,
    nodes: Vec<ControllerServer>,
    ports: Vec<u16>,
}

/// Binds a port without listening on it. While the socket lives, the kernel gives the port to no other test, but a
/// listener can still bind it.
fn reserve_port() -> TcpSocket {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    socket
}

impl Cluster {
    async fn start() -> Cluster {
        let ca = CertificateAuthority::new();
        let reserved = [(); 3].map(|()| reserve_port());
        let ports: Vec<u16> = reserved
            .iter()
            .map(|reserved| reserved.local_addr().unwrap().port())
            .collect();
        let voters: Vec<String> = (101..)
            .zip(&ports)
            .map(|(id, port)| format!("{id}@127.0.0.1:{port}"))
            .collect();
        let mut nodes = Vec::new();
        for (id, port) in (101..).zip(&ports) {
            let file = format!(
                "process.roles=controller\nnode.id={id}\nlog.dirs={}\ncontroller.quorum.voters={}\n\
                 controller.listener.names=CONTROLLER\nlisteners=CONTROLLER://127.0.0.1:{port}\n\
                 listener.security.protocol.map=CONTROLLER:SSL\n{}",
                ca.dir.path().join(id.to_string()).display(),
                voters.join(","),
                ca.properties("controller", Some(&format!("controller:{id}"))),
            );
            let (settings, config) = read(&file);
            let machine = Platform {
                disk: Arc::new(OsDisk),
                clock: Arc::new(OsClock::new()),
                entropy: Arc::new(OsEntropy),
            };
            nodes.push(
                ControllerServer::start(&settings, Arc::new(config), machine)
                    .await
                    .unwrap(),
            );
        }
        Cluster { ca, nodes, ports }
    }

    fn channel(&self, at: usize, nodes: Option<&NodeSecurity>) -> Channel {
        let timeout = ChannelTimeouts {
            connect: TEST_TIMEOUT,
            keep_alive: None,
        };
        net::channel(&format!("127.0.0.1:{}", self.ports[at]), timeout, nodes)
    }

    /// Waits for an active controller, and returns its index and status.
    async fn active(&self, caller: &NodeSecurity) -> (usize, v1::StatusReply) {
        // The voters come from Raft's metrics, which can show the first membership after the controller became active.
        let is_settled = |status: &v1::StatusReply| status.active && !status.voters.is_empty();
        let polling = async {
            let mut ticks = tokio::time::interval(Duration::from_millis(10));
            for at in (0..3).cycle() {
                ticks.tick().await;
                let result = status(self.channel(at, Some(caller))).await;
                if let Some(status) = result.ok().filter(is_settled) {
                    return (at, status);
                }
            }
            unreachable!("the request is retried forever")
        };
        tokio::time::timeout(TEST_TIMEOUT, polling)
            .await
            .expect("a controller is active")
    }

    async fn stop(self) {
        for node in self.nodes {
            node.stop().await;
        }
    }
}

async fn status(channel: Channel) -> Result<v1::StatusReply, Status> {
    let mut client = MetadataClient::new(channel);
    let response = tokio::time::timeout(TEST_TIMEOUT, client.status(v1::StatusRequest {})).await;
    response.expect("a response").map(tonic::Response::into_inner)
}

/// Sends a heartbeat as `broker` and returns the refusal.
async fn heartbeat(channel: Channel, broker: i32) -> v1::Refusal {
    let message = v1::broker_says::Says::Heartbeat(v1::Heartbeat {
        broker,
        ..Default::default()
    });
    // Keep the stream open, or the controller would treat the broker as gone.
    let message = tokio_stream::iter([v1::BrokerSays { says: Some(message) }]).chain(tokio_stream::pending());
    let mut responses = SessionClient::new(channel)
        .open(message)
        .await
        .unwrap()
        .into_inner();
    match responses.message().await.unwrap().unwrap().says {
        Some(v1::controller_says::Says::Refused(refusal)) => refusal,
        other => panic!("no broker is registered, and yet: {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn controllers_form_a_tls_cluster_and_verify_caller_identities() {
    let cluster = Cluster::start().await;
    let broker = cluster.ca.caller("broker", Some("broker:1"));
    let (active, status) = cluster.active(&broker).await;
    assert_eq!(status.voters.len(), 3);
    assert!(status.certificate_end_ms.is_some_and(|end| end > 0), "{status:?}");

    let own = heartbeat(cluster.channel(active, Some(&broker)), 1).await;
    assert_eq!(own.kind(), v1::RefusalKind::StaleBrokerEpoch, "{own:?}");
    let other = heartbeat(cluster.channel(active, Some(&broker)), 2).await;
    assert_eq!(other.kind(), v1::RefusalKind::InvalidRegistration, "{other:?}");
    assert!(other.message.contains("is that of broker 1"), "{other:?}");

    let request = v1::ProbeRequest {
        sender: 101,
        ..Default::default()
    };
    let mut quorum = QuorumClient::new(cluster.channel(active, Some(&broker)));
    let error = quorum.probe(request).await.unwrap_err();
    assert_eq!(error.code(), Code::PermissionDenied, "{error:?}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn non_node_certificates_and_plaintext_callers_are_rejected() {
    let cluster = Cluster::start().await;
    let client = cluster.ca.caller("shop", None);
    status(cluster.channel(0, Some(&client))).await.unwrap_err();
    status(cluster.channel(0, None)).await.unwrap_err();

    let unnamed = cluster.ca.caller("broker", None);
    cluster.active(&unnamed).await;
    cluster.stop().await;
}
