//! Measures how librdkafka and the Java client handle a killed or unresponsive leader, with default and with
//! recommended settings.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::client_config::ConnectionConfig;
use harness::cluster::{Cluster, NodeId, broker};
use harness::tools::librdkafka;
use harness::tools::load::java::JavaLoad;
use harness::tools::load::{Load, LoadConfig, under_load};
use harness::{quorum, wait};

use crate::report::Report;

const PARTITIONS: i32 = 12;
const TIMEOUT: Duration = Duration::from_secs(150);
/// The settings that deploy/docs/concepts/failover.md recommends.
const LIBRDKAFKA: &[(&str, &str)] = &[("socket.timeout.ms", "3000"), ("request.timeout.ms", "3000")];
const JAVA: &[(&str, &str)] = &[("request.timeout.ms", "3000")];

type InjectFault = fn(&mut Cluster, NodeId) -> Result<()>;

pub fn checks(report: &mut Report) {
    report.check("clients as they come, host killed", || {
        gaps(Cluster::kill, 2, &[], &[])
    });
    report.check("clients as they come, host silent", || {
        gaps(Cluster::pause, 2, &[], &[])
    });
    // The result depends on whether the client also uses this broker for metadata.
    for id in 1..=3 {
        report.check(&format!("clients as advised, host {id} silent"), || {
            gaps(Cluster::pause, id, LIBRDKAFKA, JAVA)
        });
    }
}

/// Measures client gaps when a host with the active controller and a broker is lost for good.
fn gaps(inject: InjectFault, id: u32, librdkafka: &[(&str, &str)], java: &[(&str, &str)]) -> Result<String> {
    let mut cluster = Cluster::builder()
        .production_timers()
        .controllers(3)
        .brokers(3)
        .start()?;
    let client_config = ConnectionConfig::from(cluster.bootstrap().as_str());
    librdkafka::create_topic(&client_config, "librdkafka", PARTITIONS)?;
    librdkafka::create_topic(&client_config, "java", PARTITIONS)?;
    let mut plan = LoadConfig::new(&client_config.bootstrap, "librdkafka", PARTITIONS).with_defaults();
    plan.settings.extend(
        librdkafka
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned())),
    );
    let (load, java) = (
        Load::start(plan)?,
        JavaLoad::start_with(client_config.clone(), "java", java)?,
    );
    java.wait_for_more(6_000, TIMEOUT)?;
    let (active, from) = (quorum::active(&cluster)?, Instant::now());
    inject(&mut cluster, active)?;
    inject(&mut cluster, broker(id))?;
    let since = Instant::now() + Duration::from_millis(500);
    wait::until("every partition is written again", TIMEOUT, || {
        wait::sleep(Duration::from_millis(200));
        let written = [load.acknowledgements(), java.report().acknowledgements]
            .map(|acks| acks.partitions_since(since));
        ensure!(written == [PARTITIONS as usize; 2], "{written:?}");
        Ok(())
    })?;
    let to = Instant::now();
    let (record, java_report) = (load.finish()?, java.finish()?);
    ensure!(java_report.errors.is_empty(), "{:?}", java_report.errors.first());
    let [rd, java] = [&record.acknowledgements, &java_report.acknowledgements]
        .map(|acks| acks.longest_gap(from, to).as_secs_f64());
    let verdict = under_load::verify(
        &ConnectionConfig::from(cluster.address(broker(id % 3 + 1))?.as_str()),
        "librdkafka",
        PARTITIONS,
        record,
    )?;
    Ok(format!(
        "longest gap: librdkafka {rd:.2} s, Java {java:.2} s\nlibrdkafka: {verdict}"
    ))
}
