//! The configuration files of a machine, for the paths of the package.
//!
//! This module must not touch a file.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cli_io::config_files::CONFIG_DIR;
use cli_io::terminal::list::join;
use config::Role;
use ids::properties::render_property;

use super::topology::{Node, Topology};
use crate::certificates::properties::store_properties;

/// The variables of the package's units.
pub const ENVIRONMENT: &str = include_str!("../../../../package/environment");
const DATA_DIR: &str = "/var/lib/millrace";
/// The port for nodes, and for clients with a certificate.
pub const SSL_PORT: u16 = 9092;
const CONTROLLER_PORT: u16 = 9093;
const SASL_PORT: u16 = 9094;
const BROKER_METRICS_PORT: u16 = 9404;
const CONTROLLER_METRICS_PORT: u16 = 9405;

/// A comment, and the keys that it explains.
type Section = (&'static str, Vec<(&'static str, String)>);

/// Returns the folder of a node's key, relative to [`CONFIG_DIR`].
pub fn tls_folder(role: Role) -> PathBuf {
    Path::new("tls").join(role.name())
}

/// Returns the port of a node's metrics.
pub const fn metrics_port(role: Role) -> u16 {
    match role {
        Role::Broker => BROKER_METRICS_PORT,
        Role::Controller => CONTROLLER_METRICS_PORT,
    }
}

/// Renders the file for the settings that all nodes of a role share.
pub fn shared_file(role: Role) -> String {
    format!(
        "# The settings of every {}. They replace those in hosts/, and `millrace cluster apply` brings them to the machines.\n",
        role.name()
    )
}

/// Renders the file of a broker or a controller.
pub fn node_file(topology: &Topology, node: Node<'_>, super_users: &BTreeSet<String>) -> String {
    let mut access = vec![
        (
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer".to_owned(),
        ),
        ("super.users", join(super_users, ";")),
    ];
    access.extend(store_properties(
        &Path::new(CONFIG_DIR).join(tls_folder(node.role)),
    ));
    let mut sections = vec![
        identity(topology, node),
        ("Everyone except the nodes and the operator needs an ACL.", access),
        (
            "A write with acks=all survives the loss of one machine, and continues without it.",
            vec![
                ("default.replication.factor", "3".to_owned()),
                ("min.insync.replicas", "2".to_owned()),
            ],
        ),
    ];
    sections.extend(match node.role {
        Role::Broker => broker_sections(node),
        Role::Controller => controller_sections(node),
    });
    render(&sections)
}

/// Renders the settings of a client whose key is in `tls_dir`.
pub fn client_file(topology: &Topology, comment: &'static str, tls_dir: &Path) -> String {
    let brokers: Vec<String> = topology
        .broker_machines()
        .iter()
        .map(|machine| machine.address(SSL_PORT))
        .collect();
    let mut keys = vec![
        ("bootstrap.servers", brokers.join(",")),
        ("security.protocol", "SSL".to_owned()),
    ];
    keys.extend(store_properties(tls_dir));
    render(&[(comment, keys)])
}

fn identity(topology: &Topology, node: Node<'_>) -> Section {
    let controllers = topology
        .nodes()
        .into_iter()
        .filter(|other| other.role == Role::Controller);
    let voters: Vec<String> = controllers
        .map(|voter| format!("{}@{}", voter.id, voter.machine.address(CONTROLLER_PORT)))
        .collect();
    let keys = vec![
        ("process.roles", node.role.name().to_owned()),
        ("node.id", node.id.to_string()),
        ("cluster.id", topology.cluster_id.clone()),
        ("controller.quorum.voters", voters.join(",")),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        ("log.dirs", format!("{DATA_DIR}/{}", node.role.name())),
    ];
    (
        "Written by `millrace cluster init`, which keeps your changes to this file.",
        keys,
    )
}

/// The listeners have no host, because many systems resolve their own name to a loopback address.
fn broker_sections(node: Node<'_>) -> Vec<Section> {
    let machine = node.machine;
    let advertised = format!(
        "SSL://{},SASL_SSL://{}",
        machine.address(SSL_PORT),
        machine.address(SASL_PORT)
    );
    let listeners = vec![
        ("listeners", format!("SSL://:{SSL_PORT},SASL_SSL://:{SASL_PORT}")),
        ("advertised.listeners", advertised),
        (
            "listener.security.protocol.map",
            "CONTROLLER:SSL,SSL:SSL,SASL_SSL:SASL_SSL".to_owned(),
        ),
        ("inter.broker.listener.name", "SSL".to_owned()),
        ("ssl.client.auth", "required".to_owned()),
        ("sasl.enabled.mechanisms", "SCRAM-SHA-512".to_owned()),
    ];
    let mut sections = vec![
        (
            "Nodes and clients with a certificate use SSL. Clients with a password use SASL_SSL.",
            listeners,
        ),
        metrics(BROKER_METRICS_PORT),
    ];
    if let Some(rack) = &machine.rack {
        let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
        sections.push((
            "Replicas are spread over the racks, and a consumer with client.rack reads from its own.",
            vec![
                ("broker.rack", rack.clone()),
                ("replica.selector.class", selector.to_owned()),
            ],
        ));
    }
    sections
}

fn controller_sections(node: Node<'_>) -> Vec<Section> {
    let listeners = vec![
        ("listeners", format!("CONTROLLER://:{CONTROLLER_PORT}")),
        (
            "advertised.listeners",
            format!("CONTROLLER://{}", node.machine.address(CONTROLLER_PORT)),
        ),
        ("listener.security.protocol.map", "CONTROLLER:SSL".to_owned()),
    ];
    vec![
        ("For the nodes and the operator.", listeners),
        metrics(CONTROLLER_METRICS_PORT),
    ]
}

fn metrics(port: u16) -> Section {
    (
        "Metrics need no authentication, and name topics and groups. Admit only your monitoring to this port.",
        vec![("metrics.listener", format!("[::]:{port}"))],
    )
}

fn render(sections: &[Section]) -> String {
    let mut lines = Vec::new();
    for (comment, keys) in sections {
        lines.push(format!("# {comment}"));
        lines.extend(keys.iter().map(|(key, value)| render_property(key, value)));
        lines.push(String::new());
    }
    lines.join("\n")
}
