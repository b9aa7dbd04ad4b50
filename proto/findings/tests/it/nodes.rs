//! The findings of disks, certificates, security settings and feature levels, and the commands that start a node.

use findings::snapshot::{CertificateInventory, LogDirView, NodeCertificate, SecuritySettings};
use findings::{Code, Finding};

use crate::fixture::Cluster;

const DAY_MS: i64 = 24 * 60 * 60 * 1000;
const GIB: u64 = 1 << 30;

/// Returns the log directory `/data` of broker 2.
pub fn log_dir(usable_bytes: u64, total_bytes: u64) -> LogDirView {
    LogDirView {
        broker: 2,
        path: "/data".to_owned(),
        usable_bytes: Some(usable_bytes),
        total_bytes: Some(total_bytes),
        ..LogDirView::default()
    }
}

/// Gives broker 1 a certificate, and looks at it at `now_day`.
pub fn add_certificate(cluster: &mut Cluster, days: std::ops::Range<i64>, now_day: i64) {
    cluster.node(1).certificates = vec![NodeCertificate {
        key: "listener.name.apps.ssl.keystore.location".to_owned(),
        subject: "CN=one".to_owned(),
        not_before_ms: days.start * DAY_MS,
        not_after_ms: days.end * DAY_MS,
    }];
    cluster.reports.certificates =
        CertificateInventory::default().into_views(&cluster.reports, now_day * DAY_MS);
}

/// Returns the settings of a node without an audit log or tokens.
pub fn security(uses_controller_tls: bool, accepts_both_protocols: bool) -> Option<SecuritySettings> {
    Some(SecuritySettings {
        audit_log: "off".to_owned(),
        token_secret_checksum: None,
        uses_controller_tls,
        accepts_both_protocols,
    })
}

/// Lets every node support level 16 of `millrace.version`, and finalises `level`.
pub fn finalise(cluster: &mut Cluster, level: i16) {
    let at = |level| [("millrace.version".to_owned(), level)].into();
    for id in 1..=3 {
        cluster.broker(id).finalised_features = at(level);
        cluster.broker(id).supported_features = at(16);
        cluster.quorum().controllers[id - 1].supported_features = at(16);
    }
}

fn codes(cluster: &Cluster) -> Vec<Code> {
    cluster.current().iter().map(|finding| finding.code).collect()
}

#[test]
fn a_disk_is_full_below_both_the_absolute_and_the_relative_threshold() {
    let found = |usable, total| {
        let mut cluster = Cluster::of_three();
        cluster.reports.log_dirs = vec![log_dir(usable, total)];
        codes(&cluster)
    };
    assert_eq!(found(0, 20 << 20), [Code::DiskFull]);
    assert_eq!(found((64 << 20) - 1, 500 * GIB), [Code::DiskFull]);
    assert_eq!(found(64 << 20, 500 * GIB), [Code::DiskAlmostFull]);
    assert_eq!(found(9 * GIB, 100 * GIB), [Code::DiskAlmostFull]);
    assert_eq!(found(10 << 20, 20 << 20), []);
    assert_eq!(found(500 * GIB, 10_000 * GIB), []);
}

#[test]
fn shared_certificates_are_merged_and_sorted_by_expiry() {
    let named = |subject: &str| Some(subject.to_owned());
    let mut inventory = CertificateInventory::default();
    inventory.add("broker 1", named("CN=ca"), 100 * DAY_MS);
    inventory.add("broker 2", named("CN=ca"), 100 * DAY_MS);
    inventory.add("broker 2", named("CN=ca"), 100 * DAY_MS);
    inventory.add("broker 2", named("CN=two"), 41 * DAY_MS - 1);
    inventory.add("broker 1", named("CN=one"), 11 * DAY_MS - 1);
    let mut cluster = Cluster::of_three();

    cluster.reports.certificates = inventory.into_views(&cluster.reports, 11 * DAY_MS);

    assert_eq!(cluster.reports.certificates[2].of, ["broker 1", "broker 2"]);
    assert_eq!(
        cluster.reports.certificates[2].expiry_text(),
        "expires in 89 days"
    );
    assert_eq!(
        Vec::from_iter(cluster.current().iter().map(Finding::line)),
        [
            "the certificate of CN=one (broker 1) has expired; next: replace it",
            "the certificate of CN=two (broker 2) expires in 29 days; next: replace it",
        ]
    );
}

#[test]
fn a_reported_certificate_is_named_with_its_key_until_it_is_valid() {
    let mut cluster = Cluster::of_three();
    add_certificate(&mut cluster, 1..100, 0);
    let early = cluster.finding(Code::CertificateInvalid).line();
    assert!(
        early.starts_with("the certificate of CN=one (broker 1) is not valid before 1970-01-02"),
        "{early}"
    );
    assert!(
        early.contains("replace it in listener.name.apps.ssl.keystore.location"),
        "{early}"
    );

    add_certificate(&mut cluster, 1..100, 1);
    assert_eq!(codes(&cluster), []);
}

#[test]
fn a_node_is_named_once_a_controller_has_moved_to_tls_without_it() {
    let mut cluster = Cluster::of_three();
    cluster.broker(1).security_settings = security(false, false);
    cluster.quorum().controllers[0].security_settings = security(false, true);
    assert_eq!(codes(&cluster), []);

    cluster.quorum().controllers[0].security_settings = security(true, true);
    assert_eq!(
        cluster.summaries(),
        ["plaintext is still used for the controllers on broker 1"]
    );
}

#[test]
fn an_upgrade_is_unfinalised_only_once_every_node_is_known_to_support_more() {
    let mut cluster = Cluster::of_three();
    finalise(&mut cluster, 16);
    assert_eq!(codes(&cluster), []);
    finalise(&mut cluster, 15);
    assert_eq!(codes(&cluster), [Code::UpgradeUnfinalised]);
    cluster.quorum().controllers[2].supported_features.clear();
    assert_eq!(codes(&cluster), []);
}

#[test]
fn the_command_that_starts_a_broker_fits_what_supervises_its_peers() {
    let command = |supervisor: &str| {
        let mut cluster = Cluster::of_three();
        cluster.node(1).supervisor = supervisor.to_owned();
        cluster.fence(&[3]);
        cluster.finding(Code::BrokerFenced).next.remove(0).command
    };
    assert_eq!(
        command("systemd").unwrap(),
        "sudo systemctl start millrace-broker"
    );
    assert_eq!(
        command("kubernetes:kafka/prod-broker-0").unwrap(),
        "kubectl describe pod prod-broker-2 --namespace kafka"
    );
    assert_eq!(
        [command("up"), command(""), command("kubernetes:odd")],
        [None, None, None]
    );
}

#[test]
fn a_certificate_that_only_has_other_names_needs_a_restart() {
    let mut cluster = Cluster::of_three();
    let error = "the new certificate lacks DNS:old; set ssl.allow.san.changes=true to allow this";
    cluster.node(1).reload_errors = [error.to_owned()].into();

    let steps = cluster.finding(Code::CertificateRejected).next;

    assert!(steps[0].text.contains("restart broker 1"), "{steps:?}");
}
