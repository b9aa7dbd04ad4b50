//! Pods simulated with processes in mount namespaces: new addresses, and late DNS records.

use std::process::Command;
use std::time::Duration;

use tests::cluster::Cluster;
use tests::cluster::NodeId;
use tests::cluster::hosts_file::{HostsFile, hostname, with_hosts_file};
use tests::scenarios::dns;

const TIMEOUT: Duration = Duration::from_secs(60);

/// BC-048.
#[test]
fn nodes_are_found_at_their_new_addresses() {
    let mut cluster = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .use_hostnames()
        .start()
        .unwrap();
    dns::new_addresses(&mut cluster, TIMEOUT).unwrap();
}

/// BC-049.
#[test]
fn nodes_wait_for_delayed_dns() {
    let mut cluster = Cluster::builder()
        .controllers(3)
        .use_hostnames()
        .prepare()
        .unwrap();
    dns::delayed_dns(&mut cluster, Duration::from_secs(3), TIMEOUT).unwrap();
}

#[test]
fn names_resolve_only_inside_the_namespace() {
    let dir = tempfile::tempdir().unwrap();
    let hosts = HostsFile::create_in(dir.path()).unwrap();
    hosts.resolve(&hostname(NodeId(7)), "127.0.0.7").unwrap();
    let mut ask = Command::new("getent");
    ask.args(["hosts", &hostname(NodeId(7))]);
    let inside = with_hosts_file(hosts.file(), &ask).output().unwrap();
    assert!(
        String::from_utf8_lossy(&inside.stdout).starts_with("127.0.0.7"),
        "{inside:?}"
    );
    assert!(ask.output().unwrap().stdout.is_empty());
}
