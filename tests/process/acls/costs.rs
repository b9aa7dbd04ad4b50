//! The performance cost of ACLs, authentication and the audit log.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use config::{SaslClientSettings, SaslCredentials, SaslMechanism, Secret};
use futures::FutureExt;
use harness::binaries::binary;
use harness::clients;
use harness::cluster::Cluster;
use harness::raw::Connection;
use harness::raw::bytes::{Reader, Writer};
use metadata::image::Image;
use metadata::record::Record;
use metadata::security::{Acl, Operation, PatternType, Permission, ResourceType, ScramMechanism};
use metadata::snapshot::snapshot_records;

use crate::audit;
use crate::authentication::sasl_cluster::{PASSWORD, SaslCluster, USER};
use crate::report::{Report, at_least, at_most};

/// The topic of the load.
const TOPIC: &str = "orders";
/// Number of alternating runs on both clusters, to even out machine noise.
const ROUNDS: usize = 5;

/// Number of clients that authenticate concurrently.
const CLIENT_THREADS: usize = 8;
const AUTHENTICATION_DURATION: Duration = Duration::from_secs(5);

/// Runs the checks that need no SASL cluster.
pub fn checks(report: &mut Report) {
    report.check("cost of 10,000 rules", acl_overhead);
    report.check("cost of the audit log", audit_overhead);
    report.check("cost of a snapshot with 100,000 rules", snapshot);
}

/// Runs the check that needs a SASL cluster.
pub fn sasl_checks(report: &mut Report, sasl: &SaslCluster) {
    report.check("cost of logins", || authentication_rate(sasl));
}

/// Compares the same load on a cluster without an authorizer and on one with 10,000 ACLs.
fn acl_overhead() -> Result<String> {
    let open = Cluster::builder().start()?;
    let with_acls = Cluster::builder()
        .authorizer()
        .set("allow.everyone.if.no.acl.found", true)
        .start()?;
    for cluster in [&open, &with_acls] {
        let created = Command::new(binary("millrace")?)
            .args(["topic", "create", TOPIC, "--bootstrap", &cluster.bootstrap()])
            .args(["--partitions", "12", "--replication-factor", "1"])
            .output()?;
        let output = String::from_utf8_lossy(&created.stderr);
        ensure!(created.status.success(), "no topic: {output}");
    }
    let mut connection = Connection::open(&with_acls.bootstrap())?;
    let all: Vec<Acl> = (0..10_000).map(acl).collect();
    for some in all.chunks(1_000) {
        create(&mut connection, some)?;
    }
    let (mut rates, mut costs) = (Measurements::default(), Measurements::default());
    for _ in 0..ROUNDS {
        for (name, cluster) in [("open", &open), ("ruled", &with_acls)] {
            let (rate, cost) = load(&cluster.bootstrap())?;
            rates.entry(name).or_default().push(rate);
            costs.entry(name).or_default().push(cost);
        }
    }
    let share = |mut stats: Measurements| median(&mut stats, "ruled") / median(&mut stats, "open");
    let (rate, cost) = (share(rates), share(costs));
    let output = format!("{rate:.3} of the records/s, {cost:.3} of the brokers' CPU a record");
    ensure!(rate >= 0.97 || cost <= 1.03, "{output}; at most 3 % is allowed");
    Ok(output)
}

/// Compares the same load with and without the audit log. Both run at once, because a machine's speed varies by more than the
/// limit. So does that of two equal processes, so each round has new clusters.
fn audit_overhead() -> Result<String> {
    let mut ratios = Measurements::default();
    for _ in 0..3 * ROUNDS {
        let plain = start_with_topic(false)?;
        let audited = start_with_topic(true)?;
        let loads = [plain.bootstrap(), audited.bootstrap()]
            .map(|bootstrap| std::thread::spawn(move || load(&bootstrap)));
        let [without, with] = loads.map(|thread| thread.join().expect("no load panics"));
        let (plain_rate, plain_cost) = without?;
        let (rate, cost) = with?;
        audit::fixture::wait_for_event(&audited, &format!("--operation write --resource {TOPIC}"));
        ratios.entry("rate").or_default().push(rate / plain_rate);
        ratios.entry("cost").or_default().push(cost / plain_cost);
    }
    let [rate, cost] = ["rate", "cost"].map(|name| median(&mut ratios, name));
    let output = format!(
        "{rate:.3} of the records/s (median of {:.2?}), {cost:.3} of the brokers' CPU a record",
        ratios["rate"]
    );
    ensure!(rate >= 0.98, "{output}; at most 2 % is allowed");
    Ok(output)
}

fn start_with_topic(is_audited: bool) -> Result<Cluster> {
    let cluster = Cluster::builder()
        .set("audit.log.topic.enable", is_audited)
        .set("offsets.topic.replication.factor", 1)
        .start()?;
    clients::millrace(
        &cluster.bootstrap(),
        &format!("topic create {TOPIC} --partitions 12 --replication-factor 1"),
    )?;
    Ok(cluster)
}

type Measurements = BTreeMap<&'static str, Vec<f64>>;

fn median(stats: &mut Measurements, name: &str) -> f64 {
    let stats = stats.get_mut(name).expect("both were measured");
    stats.sort_by(f64::total_cmp);
    stats[stats.len() / 2]
}

/// Generates an ACL. Every tenth names the load's topic, and one of those allows the load. The others have similar
/// names.
fn acl(number: usize) -> Acl {
    let (pattern_type, name) = match number % 10 {
        0 => (PatternType::Literal, TOPIC.to_owned()),
        1..=4 => (
            PatternType::Prefixed,
            format!("{}{number}", &TOPIC[..number % 5 + 1]),
        ),
        _ => (PatternType::Literal, format!("{TOPIC}-{number}")),
    };
    let user = match number {
        0 => "ANONYMOUS".to_owned(),
        _ => format!("user-{number}"),
    };
    Acl {
        resource_type: ResourceType::Topic,
        pattern_type,
        name,
        principal: format!("User:{user}"),
        host: "*".to_owned(),
        operation: if number == 0 {
            Operation::All
        } else {
            Operation::Read
        },
        permission: Permission::Allow,
    }
}

fn create(connection: &mut Connection, acls: &[Acl]) -> Result<()> {
    let mut body = Writer::new();
    body.count(acls.len());
    for acl in acls {
        body.i8(acl.resource_type.number())
            .string(&acl.name)
            .i8(acl.pattern_type.number())
            .string(&acl.principal)
            .string(&acl.host)
            .i8(acl.operation.number())
            .i8(acl.permission.number());
    }
    let response = connection.request(30, 1, body.bytes())?;
    let mut response = Reader::new(&response);
    response.i32()?;
    let results = response.list(|result| Ok((result.i16()?, result.nullable_string()?)))?;
    let rejected = results.iter().find(|(code, _)| *code != 0);
    ensure!(rejected.is_none(), "an ACL was rejected: {rejected:?}");
    Ok(())
}

/// Returns records per second and the broker's CPU seconds per million records.
fn load(bootstrap: &str) -> Result<(f64, f64)> {
    let output = Command::new(binary("millrace")?)
        .args(["bench", "--bootstrap", bootstrap, "--topic", TOPIC, "--json"])
        .args(["--seconds", "4", "--warm-up", "2", "--record-size", "100"])
        .output()?;
    let text = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "the load ended with {text}");
    let measured: serde_json::Value = serde_json::from_slice(&output.stdout)?;
    let measurement = |name: &str| {
        let measurement = measured["figures"][name].as_f64();
        measurement.with_context(|| format!("there is no {name:?} in {measured}"))
    };
    Ok((
        measurement("records/s acknowledged")?,
        measurement("brokers' CPU s per million records")?,
    ))
}

/// Measures SCRAM authentications per second, each on a new connection. The clients share the broker's CPUs and hash
/// the password once.
fn authentication_rate(sasl: &SaslCluster) -> Result<String> {
    let [client_config, _] = sasl
        .cluster
        .sasl_configs(&SaslCluster::password_credentials("SCRAM-SHA-256", PASSWORD));
    let broker = client_config.bootstrap.split(',').next().unwrap_or_default();
    let settings = SaslClientSettings {
        mechanism: SaslMechanism::Scram(ScramMechanism::Sha256),
        credentials: SaslCredentials::Password {
            user: USER.to_owned(),
            password: Secret::new(PASSWORD),
        },
    };
    let sasl_client = sasl::SaslClient::open(&settings, &net::fetcher());
    let started = Instant::now();
    let counts = std::thread::scope(|scope| {
        let client = || {
            let mut count = 0_u64;
            while started.elapsed() < AUTHENTICATION_DURATION {
                authenticate(&sasl_client, broker)?;
                count += 1;
            }
            Ok(count)
        };
        let clients: Vec<_> = (0..CLIENT_THREADS).map(|_| scope.spawn(client)).collect();
        let ends = clients
            .into_iter()
            .map(|client| client.join().expect("no visitor panics"));
        ends.collect::<Result<Vec<u64>>>()
    })?;
    let rate = counts.iter().sum::<u64>() as f64 / started.elapsed().as_secs_f64();
    at_least("logins a second", rate as u64, 1_000)?;
    Ok(format!("{rate:.0} a second by SCRAM-SHA-256"))
}

fn authenticate(sasl_client: &sasl::SaslClient, broker: &str) -> Result<()> {
    const HANDSHAKE: i16 = 17;
    const AUTHENTICATE: i16 = 36;
    let begun = sasl_client
        .start(broker)
        .now_or_never()
        .context("a password is at hand")?;
    let (mut exchange, first) = begun?;
    let mut connection = Connection::open(broker)?;
    connection.request(
        HANDSHAKE,
        1,
        Writer::new().string(sasl_client.mechanism()).bytes(),
    )?;
    let mut token = Some(first);
    while let Some(next) = token {
        let response = connection.request(AUTHENTICATE, 1, Writer::new().sized_bytes(&next).bytes())?;
        let mut response = Reader::new(&response);
        let (code, reason) = (response.i16()?, response.nullable_string()?);
        ensure!(code == 0, "the login ended with {code}: {reason:?}");
        token = exchange.evaluate_challenge(response.sized_bytes()?)?;
    }
    Ok(())
}

/// Measures loading a snapshot, as a node does at startup, and checks the result.
fn snapshot() -> Result<String> {
    const COUNT: usize = 100_000;
    let mut image = Image::default();
    let acls = (0..COUNT).map(|number| Record::AclAdded(acl(number)));
    image.replay_all(&acls.collect::<Vec<_>>())?;
    let stored: Vec<_> = snapshot_records(&image).map(|record| record.encode()).collect();
    let started = Instant::now();
    let records: Result<Vec<_>, _> = stored.iter().map(|bytes| Record::decode(bytes)).collect();
    let loaded = Image::from_snapshot(image.snapshot_header(), records?)?;
    let elapsed = started.elapsed();
    ensure!(loaded == image, "another image came out of the snapshot");
    at_least("rules", loaded.security.acls.len() as u64, COUNT as u64)?;
    at_most("milliseconds", elapsed.as_millis(), &1_000)?;
    Ok(format!(
        "{} rules in {} ms",
        loaded.security.acls.len(),
        elapsed.as_millis()
    ))
}
