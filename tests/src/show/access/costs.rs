//! What rules and logins cost.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures::FutureExt;
use metadata::access::{Acl, Operation, PatternType, Permission, ResourceType, ScramMechanism};
use metadata::config::{SaslClientSettings, SaslCredentials, SaslMechanism, Secret};
use metadata::dump::snapshot_records;
use metadata::image::Image;
use metadata::record::Record;

use super::guarded::{Guarded, PASSWORD, USER};
use crate::binaries::binary;
use crate::cluster::Cluster;
use crate::raw::Connection;
use crate::raw::bytes::{Reader, Writer};
use crate::show::{Board, at_least, at_most};

/// The topic of the load.
const TOPIC: &str = "orders";
/// How often both clusters take the load, in turn: this machine is never as quick twice.
const ROUNDS: usize = 5;

/// How many log in at the same time, and for how long.
const VISITORS: usize = 8;
const LOGINS_FOR: Duration = Duration::from_secs(5);

/// The rows that need no cluster at which clients log in.
pub fn rows(board: &mut Board) {
    board.row("cost of 10,000 rules", rules);
    board.row("cost of a snapshot with 100,000 rules", snapshot);
}

/// The row that needs one.
pub fn rows_of_logins(board: &mut Board, guarded: &Guarded) {
    board.row("cost of logins", || logins(guarded));
}

/// The same load on a cluster without an authorizer and on one with 10,000 rules.
fn rules() -> Result<String> {
    let open = Cluster::builder().start()?;
    let ruled = Cluster::builder()
        .set(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .set("allow.everyone.if.no.acl.found", true)
        .start()?;
    for cluster in [&open, &ruled] {
        let made = Command::new(binary("millrace")?)
            .args(["topic", "create", TOPIC, "--bootstrap", &cluster.bootstrap()])
            .args(["--partitions", "12", "--replication-factor", "1"])
            .output()?;
        let said = String::from_utf8_lossy(&made.stderr);
        ensure!(made.status.success(), "no topic: {said}");
    }
    let mut connection = Connection::open(&ruled.bootstrap())?;
    let all: Vec<Acl> = (0..10_000).map(rule).collect();
    for some in all.chunks(1_000) {
        create(&mut connection, some)?;
    }
    let (mut rates, mut costs) = (Figures::default(), Figures::default());
    for _ in 0..ROUNDS {
        for (name, cluster) in [("open", &open), ("ruled", &ruled)] {
            let (rate, cost) = load(&cluster.bootstrap())?;
            rates.entry(name).or_default().push(rate);
            costs.entry(name).or_default().push(cost);
        }
    }
    let share = |mut figures: Figures| median(&mut figures, "ruled") / median(&mut figures, "open");
    let (rate, cost) = (share(rates), share(costs));
    let said = format!("{rate:.3} of the records/s, {cost:.3} of the brokers' CPU a record");
    ensure!(0.97 <= rate || cost <= 1.03, "{said}; at most 3 % is allowed");
    Ok(said)
}

type Figures = BTreeMap<&'static str, Vec<f64>>;

fn median(figures: &mut Figures, name: &str) -> f64 {
    let figures = figures.get_mut(name).expect("both were measured");
    figures.sort_by(f64::total_cmp);
    figures[figures.len() / 2]
}

/// Every tenth rule is about the topic of the load, one of them lets it through; the others are about names like it.
fn rule(number: usize) -> Acl {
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
    let answer = connection.ask(30, 1, body.bytes())?;
    let mut answer = Reader::new(&answer);
    answer.i32()?;
    let results = answer.list(|result| Ok((result.i16()?, result.nullable_string()?)))?;
    let refused = results.iter().find(|(code, _)| *code != 0);
    ensure!(refused.is_none(), "a rule was refused: {refused:?}");
    Ok(())
}

/// Records a second, and what a million of them cost the broker.
fn load(bootstrap: &str) -> Result<(f64, f64)> {
    let output = Command::new(binary("millrace")?)
        .args(["bench", "--bootstrap", bootstrap, "--topic", TOPIC, "--json"])
        .args(["--seconds", "4", "--warm-up", "2", "--record-size", "100"])
        .output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "the load ended with {said}");
    let measured: serde_json::Value = serde_json::from_slice(&output.stdout)?;
    let figure = |name: &str| {
        let figure = measured["figures"][name].as_f64();
        figure.with_context(|| format!("there is no {name:?} in {measured}"))
    };
    Ok((
        figure("records/s acknowledged")?,
        figure("brokers' CPU s per million records")?,
    ))
}

/// Logins by SCRAM in a second, each on a connection of its own. Whoever logs in works on the same processors, and hashes his
/// password once.
fn logins(guarded: &Guarded) -> Result<String> {
    let [access, _] = guarded
        .cluster
        .access_by_login(&Guarded::with_password("SCRAM-SHA-256", PASSWORD));
    let broker = access.bootstrap.split(',').next().unwrap_or_default();
    let settings = SaslClientSettings {
        mechanism: SaslMechanism::Scram(ScramMechanism::Sha256),
        credentials: SaslCredentials::Password {
            user: USER.to_owned(),
            password: Secret::new(PASSWORD),
        },
    };
    let login = sasl::SaslClient::open(&settings, &net::fetcher());
    let began = Instant::now();
    let counts = std::thread::scope(|scope| {
        let visitor = || {
            let mut count = 0_u64;
            while began.elapsed() < LOGINS_FOR {
                log_in(&login, broker)?;
                count += 1;
            }
            Ok(count)
        };
        let visitors: Vec<_> = (0..VISITORS).map(|_| scope.spawn(visitor)).collect();
        let ends = visitors
            .into_iter()
            .map(|visitor| visitor.join().expect("no visitor panics"));
        ends.collect::<Result<Vec<u64>>>()
    })?;
    let rate = counts.iter().sum::<u64>() as f64 / began.elapsed().as_secs_f64();
    at_least("logins a second", rate as u64, 1_000)?;
    Ok(format!("{rate:.0} a second by SCRAM-SHA-256"))
}

fn log_in(login: &sasl::SaslClient, broker: &str) -> Result<()> {
    const HANDSHAKE: i16 = 17;
    const AUTHENTICATE: i16 = 36;
    let begun = login.start().now_or_never().context("a password is at hand")?;
    let (mut exchange, first) = begun?;
    let mut connection = Connection::open(broker)?;
    connection.ask(HANDSHAKE, 1, Writer::new().string(login.mechanism()).bytes())?;
    let mut token = Some(first);
    while let Some(next) = token {
        let answer = connection.ask(AUTHENTICATE, 1, Writer::new().sized(&next).bytes())?;
        let mut answer = Reader::new(&answer);
        let (code, why) = (answer.i16()?, answer.nullable_string()?);
        ensure!(code == 0, "the login ended with {code}: {why:?}");
        token = exchange.evaluate_challenge(answer.sized()?)?;
    }
    Ok(())
}

/// Loads a dump, as a node does at its start, and asks it.
fn snapshot() -> Result<String> {
    const COUNT: usize = 100_000;
    let mut image = Image::default();
    let rules = (0..COUNT).map(|number| Record::AclAdded(rule(number)));
    image.replay_all(&rules.collect::<Vec<_>>())?;
    let stored: Vec<_> = snapshot_records(&image).map(|record| record.encode()).collect();
    let began = Instant::now();
    let records: Result<Vec<_>, _> = stored.iter().map(|bytes| Record::decode(bytes)).collect();
    let loaded = Image::from_snapshot(image.snapshot_header(), records?)?;
    let took = began.elapsed();
    ensure!(loaded == image, "another image came out of the snapshot");
    at_least("rules", loaded.security.acls.len() as u64, COUNT as u64)?;
    at_most("milliseconds", took.as_millis(), &1_000)?;
    Ok(format!(
        "{} rules in {} ms",
        loaded.security.acls.len(),
        took.as_millis()
    ))
}
