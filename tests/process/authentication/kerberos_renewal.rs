//! Long-running clients keep authenticating with Kerberos while their tickets expire and the broker's key changes.
#![cfg(feature = "nightly")]

use std::fs::{self, File};
use std::io::Write as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::session::brokers;
use harness::tools::kdc::{Kdc, REALM, SERVICE};
use harness::tools::{kafka, toolchains};
use harness::wait;

use super::fixture::addresses;
use crate::audit::fixture::search;

const USERS: [&str; 3] = ["java", "librdkafka", "go"];
const TICKET_LIFETIME: &str = "20s";
/// Longer than the broker's idle timeout, so that each record needs a new authentication.
const PAUSE: Duration = Duration::from_secs(4);
/// A phase outlasts a ticket.
const RECORDS_PER_PHASE: usize = 7;

pub fn renewal_and_rotation() -> Result<String> {
    let kdc = Kdc::start()?;
    kdc.set_clock_skew(4)?;
    let builder = kdc.secure(brokers(1)).set("connections.max.idle.ms", 2000);
    let mut cluster = builder.set("audit.log.topic.enable", true).prepare()?;
    // The Go client does not look up the name of an address.
    let bootstrap = addresses(&cluster)[0].replace("127.0.0.1", "localhost");
    let advertised = format!("PLAINTEXT://{},SASL_PLAINTEXT://{bootstrap}", cluster.bootstrap());
    cluster.configure(broker(1), &[("advertised.listeners", &advertised)])?;
    cluster.start_all()?;
    cluster.wait_until_serving()?;
    let mut running = Vec::new();
    for (user, mut command) in USERS.into_iter().zip(producers(&kdc, &bootstrap)?) {
        kdc.add_principal(user, TICKET_LIFETIME)?;
        millrace(&cluster.bootstrap(), &format!("topic create {user}"))?;
        running.push(
            command
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .stderr(File::create(kdc.path(user))?)
                .spawn()?,
        );
    }
    let mut phase = || -> Result<()> {
        for _ in 0..RECORDS_PER_PHASE {
            for (user, producer) in USERS.iter().zip(&mut running) {
                // kcat reads its input in blocks of this size.
                let written = writeln!(
                    producer.stdin.as_mut().context("no pipe")?,
                    "{}",
                    "x".repeat(1023)
                );
                ensure!(
                    written.is_ok(),
                    "{user} has exited: {}",
                    fs::read_to_string(kdc.path(user))?
                );
            }
            wait::sleep(PAUSE);
        }
        Ok(())
    };
    phase()?;
    kdc.rotate_key(SERVICE)?;
    phase()?;
    kdc.remove_old_keys(SERVICE)?;
    phase()?;

    for producer in running {
        producer.wait_with_output()?;
    }
    verify(&kdc, &cluster)
}

fn verify(kdc: &Kdc, cluster: &Cluster) -> Result<String> {
    let mut results = Vec::new();
    for user in USERS {
        let records = millrace(
            &cluster.bootstrap(),
            &format!("consume {user} --from-beginning --exit-at-end"),
        )?
        .lines()
        .count();
        ensure!(
            records >= 3 * RECORDS_PER_PHASE,
            "{user} wrote {records} records: {}",
            fs::read_to_string(kdc.path(user))?
        );
        let recent = search(
            cluster,
            &format!("--kind authentication --principal {user} --since 24s"),
        )?
        .len();
        let tickets = fs::read_to_string(kdc.path("kdc.log"))?
            .matches(&format!(" {user}@{REALM} for krbtgt"))
            .count();
        ensure!(
            recent > 0 && tickets >= 3,
            "{user}: {recent} authentications with the new key, {tickets} tickets"
        );
        results.push(format!("{user}: {records} records, {tickets} tickets"));
    }
    let failures = search(cluster, "--kind authentication --failed")?;
    ensure!(failures.is_empty(), "{failures:?}");
    Ok(results.join("; "))
}

fn producers(kdc: &Kdc, bootstrap: &str) -> Result<[Command; 3]> {
    let mut java = kdc.configure(kafka::tool("kafka-console-producer")?);
    let properties = kdc.client_file("java", "sasl.kerberos.min.time.before.relogin=1000")?;
    java.args([
        "--bootstrap-server",
        bootstrap,
        "--topic",
        "java",
        "--command-config",
        &properties,
    ]);
    let mut librdkafka = kdc.kcat(bootstrap, "librdkafka");
    librdkafka.args([
        "-P",
        "-E",
        "-t",
        "librdkafka",
        "-Xsasl.kerberos.min.time.before.relogin=10000",
    ]);
    let mut go = kdc.configure(Command::new(toolchains::go_program("go-kerberos")?));
    go.args([bootstrap, "go", "go", REALM, &kdc.keytab("go")]);
    Ok([java, librdkafka, go])
}
