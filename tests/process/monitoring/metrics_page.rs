//! Generates the tables under "All metrics" in `deploy/docs/reference/metrics.md` from the scrapes of a cluster, and compares them
//! with the page. With `MILLRACE_TRANSCRIPTS=write` the page is written instead. The text around the tables is kept.
//!
//! `tests/tidy/metrics.rs` finds the metrics in the source that this cluster does not export.
#![cfg(feature = "ci")]

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use harness::cluster::{Cluster, NodeId, broker, controller};
use harness::raw::{Connection, NewTopic};
use harness::session::run;
use harness::tiered::{Bucket, tiered_topic};
use harness::{TIMEOUT, queries, wait};
use wire::codec::Codec;

use super::cluster_metrics::{back_up_over_tls, scrape_all};
use super::telemetry_client;
use crate::console::fixture::unreplicated;
use crate::schema_registry::fixture::RegistryCluster;
use crate::share_groups::member::ShareMember;
use crate::{authentication, mirrors, share_groups};

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../deploy/docs/reference/metrics.md"
);
const TABLE_HEADER: &str = "| Metric | Type | Labels | Role | Meaning |\n|---|---|---|---|---|\n";

/// The name of the metric that the test's client pushes. It stands for all that clients may push.
const PUSHED: &str = "kafka_client_example";

/// The headings of the tables, each with parts of the names that it lists. The first match applies.
const SUBJECTS: &[(&str, &[&str])] = &[
    ("Client metrics", &["kafka_client_", "_client_telemetry_"]),
    ("Share groups", &["share"]),
    ("Groups", &["_group_"]),
    (
        "Transactions",
        &["transaction", "txn", "producerid", "laststable"],
    ),
    (
        "Requests",
        &[
            "_requestmetrics_",
            "_requestchannel_",
            "purgatory",
            "idle_",
            "_produce_",
            "fetchsession",
            "_fetch_partition_",
        ],
    ),
    ("Tiered storage", &["remote", "_object_store_", "_wal_"]),
    ("Topics", &["_brokertopicmetrics_"]),
    ("Mirrors", &["_mirror_"]),
    ("Balancer", &["_balancer_"]),
    ("Schema registry", &["_schema_"]),
    ("Controllers", &["_controller_"]),
    ("Controller quorum", &["_raft"]),
    (
        "Replication",
        &["replica", "_cluster_partition_", "_records_cut_"],
    ),
    ("Compaction", &["clean"]),
    (
        "Logs and disks",
        &["_log_", "_stalls", "_damaged_", "_repairs_", "_scrub"],
    ),
    (
        "Connections and security",
        &[
            "connection",
            "authentication",
            "_certificate_",
            "_denied_",
            "_throttled_",
            "_audit_",
        ],
    ),
    (
        "Nodes",
        &[
            "process_",
            "_kafkaserver_",
            "metadata",
            "millrace_ready",
            "millrace_findings",
            "_fenced_",
            "_outages",
        ],
    ),
];

/// The series that a node exports only some time after the request that causes them.
const LATE_ON_BROKER: &[&str] = &[
    "kafka_server_brokertopicmetrics_remotelogsizebytes{",
    "kafka_server_group_coordinator_metrics_group_count{",
    "kafka_server_sharepartitionmetrics_inflightmessagecount{",
    "millrace_broker_mirror_lag_records{",
    "millrace_connections_refused_total{",
    "millrace_consumer_group_lag{",
    "millrace_consumer_group_lag_seconds{",
    "millrace_requests_denied_total{",
    "millrace_schema_registry_versions ",
    "millrace_share_group_lag{",
];
const LATE_ON_CONTROLLER: &[&str] = &[
    "millrace_connections_refused_total{",
    "millrace_requests_denied_total{",
];

/// One row of a table.
#[derive(Default)]
struct Metric {
    kind: String,
    /// In the order of the scrape.
    labels: Vec<String>,
    roles: Vec<&'static str>,
    help: String,
}

#[test]
fn page_lists_the_metrics_that_nodes_export() {
    let bucket = Bucket::directory().unwrap();
    let mut source = mirrors::fixture::builder(1).prepare().unwrap();
    // The first election takes most of the test's time, so both clusters hold theirs at once.
    source.start(controller(1)).unwrap();
    let registry = start_with_all_features(&bucket);
    source.start_all().unwrap();
    queries::create_topic(&source.bootstrap(), NewTopic::new("orders", 1, 1)).unwrap();
    let cluster = &registry.cluster;
    registry
        .connect(broker(1))
        .unwrap()
        .register("jobs-value", "Job")
        .unwrap();
    run(
        cluster,
        &format!("mirror create m --source {} --include orders", source.bootstrap()),
    )
    .success();
    // The metric of records in flight exists only while a member has a session.
    let _member = consume_in_groups(cluster).unwrap();
    push_client_metric(cluster).unwrap();
    cause_rejections(cluster).unwrap();
    exceed_quota(cluster).unwrap();
    back_up_over_tls(cluster).unwrap();

    let mut metrics = BTreeMap::new();
    add_scrape(
        &mut metrics,
        "broker",
        &scrape_with(cluster, broker(1), LATE_ON_BROKER),
    );
    add_scrape(
        &mut metrics,
        "controller",
        &scrape_with(cluster, controller(1), LATE_ON_CONTROLLER),
    );

    let page = std::fs::read_to_string(PAGE).unwrap();
    let generated = with_tables(&page, &metrics).unwrap();
    if std::env::var("MILLRACE_TRANSCRIPTS").is_ok_and(|mode| mode == "write") {
        std::fs::write(PAGE, generated).unwrap();
    } else {
        assert!(
            page == generated,
            "deploy/docs/reference/metrics.md is out of date; run this test with MILLRACE_TRANSCRIPTS=write\n\
             only on the page:\n{}\nonly in the scrapes:\n{}",
            lines_missing_from(&generated, &page),
            lines_missing_from(&page, &generated)
        );
    }
}

/// Starts a broker and a controller with every feature that must be enabled to have metrics.
fn start_with_all_features(bucket: &Bucket) -> RegistryCluster {
    let protocols = "CONTROLLER:SSL,SSL:SSL,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT";
    let mut builder = unreplicated(authentication::fixture::builder(1))
        .tls()
        .set("listener.security.protocol.map", protocols)
        .set("super.users", "User:ANONYMOUS;User:CN=node")
        .set("audit.log.file", "audit.log")
        .set("group.share.assignment.interval.ms", 0);
    for (key, value) in bucket.broker_keys() {
        builder = builder.set(key, value);
    }
    RegistryCluster::start(builder, "PLAINTEXT").unwrap()
}

/// Has a consumer group and a share group read a part of the tiered topic `jobs`.
fn consume_in_groups(cluster: &Cluster) -> Result<ShareMember> {
    queries::create_topic(&cluster.bootstrap(), tiered_topic("jobs", 1, &[1]))?;
    share_groups::fixture::produce(cluster, b"0123456789".chunks(1));
    let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), "billing")?;
    ensure!(
        coordinator.commit("billing", "jobs", &[(0, 5)])? == [0],
        "the commit failed"
    );
    run(cluster, "config set group:g share.auto.offset.reset=earliest").success();
    let mut member = share_groups::fixture::join(cluster, "worker");
    member.wait_for_records()?;
    Ok(member)
}

fn push_client_metric(cluster: &Cluster) -> Result<()> {
    run(cluster, "config set client-metrics:all metrics=*").success();
    let payload = telemetry_client::gauges(["org.apache.kafka.example".to_owned()]);
    wait::until("a push", TIMEOUT, || {
        let mut connection = Connection::open(&cluster.bootstrap())?;
        let code = telemetry_client::push_as_new_instance(&mut connection, Codec::None, &payload)?;
        ensure!(!code.is_error(), "{code}");
        Ok(())
    })
}

/// Has the broker and the controller each deny a request and reject a connection.
fn cause_rejections(cluster: &Cluster) -> Result<()> {
    let mut without_acls = authentication::fixture::connect(cluster, "eve");
    without_acls.list_offset("jobs", 0, -1)?;
    without_acls.create_topics(&[NewTopic::new("denied", 1, 1)])?;
    for tls_address in [cluster.listener_addresses("SSL"), cluster.address(controller(1))?] {
        // A controller closes the connection, and a broker may respond first. `scrape_with` checks that both counted it.
        let _ = Connection::open(&tls_address)?.api_versions();
    }
    Ok(())
}

fn exceed_quota(cluster: &Cluster) -> Result<()> {
    run(cluster, "quota set --default-client-id producer_byte_rate=1").success();
    wait::until("a throttled write", TIMEOUT, || {
        share_groups::fixture::produce(cluster, [[0; 100].as_slice()]);
        let scrape = scrape_all(cluster, &[broker(1)])?;
        ensure!(scrape.contains("_throttletimems{"), "none is throttled");
        Ok(())
    })
}

/// Returns the first scrape of a node that has all these series.
fn scrape_with(cluster: &Cluster, id: NodeId, series: &[&str]) -> String {
    wait::until(&format!("node {id} exports all metrics"), TIMEOUT, || {
        let scrape = scrape_all(cluster, &[id])?;
        let is_missing = |start: &&&str| !scrape.contains(&format!("\n{start}"));
        let missing: Vec<_> = series.iter().filter(is_missing).collect();
        ensure!(missing.is_empty(), "{missing:?} are missing");
        Ok(scrape)
    })
    .unwrap()
}

fn add_scrape(metrics: &mut BTreeMap<String, Metric>, role: &'static str, scrape: &str) {
    for family in format!("\n{scrape}").split("\n# HELP ").skip(1) {
        let mut lines = family.lines();
        let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
        let kind = lines.next().unwrap().rsplit(' ').next().unwrap();
        let name = if name == PUSHED { "kafka_client_*" } else { name };
        let metric = metrics.entry(name.to_owned()).or_default();
        metric.kind = kind.to_owned();
        metric.help = help.to_owned();
        metric.roles.push(role);
        for label in lines.flat_map(label_names) {
            // Every summary has the label `quantile`.
            if label != "quantile" && !metric.labels.iter().any(|known| known == label) {
                metric.labels.push(label.to_owned());
            }
        }
    }
}

/// Returns the label names of a line such as `name{a="1",b="2"} 3`.
fn label_names(series: &str) -> impl Iterator<Item = &str> {
    let outside_quotes = series.split('"').step_by(2);
    outside_quotes.filter_map(|text| text.strip_suffix('=')?.rsplit(['{', ',']).next())
}

/// Returns the page with a new table under the heading of each subject.
fn with_tables(page: &str, metrics: &BTreeMap<String, Metric>) -> Result<String> {
    let mut rows: BTreeMap<&str, String> = BTreeMap::new();
    for (name, metric) in metrics {
        let (subject, _) = SUBJECTS
            .iter()
            .find(|(_, parts)| parts.iter().any(|part| name.contains(part)))
            .with_context(|| format!("{name} has no subject; add it to SUBJECTS"))?;
        rows.entry(subject).or_default().push_str(&row(name, metric));
    }
    let mut sections = page.split("\n### ");
    let mut generated = sections.next().unwrap_or_default().to_owned();
    for section in sections {
        generated.push_str("\n### ");
        let Some((before, table)) = section.split_once(TABLE_HEADER) else {
            generated.push_str(section);
            continue;
        };
        let heading = before.lines().next().unwrap_or_default();
        generated.extend([before, TABLE_HEADER, &rows.remove(heading).unwrap_or_default()]);
        generated.extend(
            table
                .split_inclusive('\n')
                .skip_while(|line| line.starts_with('|')),
        );
    }
    ensure!(rows.is_empty(), "the page has no table for {:?}", rows.keys());
    Ok(generated)
}

fn row(name: &str, metric: &Metric) -> String {
    let labels: Vec<String> = metric.labels.iter().map(|label| format!("`{label}`")).collect();
    let role = match metric.roles[..] {
        [only] => only,
        _ => "both",
    };
    format!(
        "| `{name}` | {} | {} | {role} | {} |\n",
        metric.kind,
        labels.join(", "),
        metric.help
    )
}

fn lines_missing_from(text: &str, other: &str) -> String {
    let lines = other.split_inclusive('\n');
    lines.filter(|line| !text.contains(line)).collect()
}
