//! Cordons and the feature levels at which they count.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cli::Cli;
use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::raw::{Connection, NewTopic};
use harness::{TIMEOUT, queries, wait};
use wire::messages::DescribeLogDirsRequest;

/// A cordoned directory gets no new replicas until it is uncordoned.
#[test]
fn a_cordoned_directory_gets_no_new_replicas() -> Result<()> {
    let cluster = Cluster::builder().directories(2).start()?;
    let cli = Cli::for_cluster(&cluster)?;
    let cordoned = cluster
        .directories(broker(1))?
        .into_iter()
        .next()
        .context("no directory")?;
    let replicas_in = |topic: &str| -> Result<usize> {
        queries::create_topic(&cluster.bootstrap(), NewTopic::new(topic, 4, 1))?;
        let all = cluster.directories(broker(1))?;
        let count = |dir: &std::path::PathBuf| {
            (0..4)
                .filter(|n| dir.join(format!("{topic}-{n}")).exists())
                .count()
        };
        wait::until_equal("all logs", TIMEOUT, 4, || Ok(all.iter().map(count).sum()))?;
        Ok(count(&cordoned))
    };
    cli.expect_exit("config set broker:1 cordoned.log.dirs=/nowhere", 1, &["/nowhere"])?;
    cli.run(&format!(
        "config set broker:1 cordoned.log.dirs={}",
        cordoned.display()
    ))?;
    cli.wait_for_output("explain broker 1", "get no new replicas")?;
    ensure!(replicas_in("first")? == 0, "the cordoned directory got a replica");
    cli.run("config set broker:1 --delete cordoned.log.dirs")?;
    wait::until_equal("it is open", TIMEOUT, false, || {
        Ok(cli.run("explain broker 1")?.contains("no new"))
    })?;
    ensure!(replicas_in("second")? == 4, "the empty directory was passed over");
    Ok(())
}

#[test]
fn a_cordon_is_reported_only_once_it_affects_placement() {
    let builder = Cluster::builder().set("initial.feature.levels", "millrace.version=1");
    let mut cluster = builder.prepare().unwrap();
    cluster
        .configure(broker(1), &[("cordoned.log.dirs", "*")])
        .unwrap();
    cluster.start_all().unwrap();
    let bootstrap = cluster.bootstrap();
    let is_reported = || {
        let response = Connection::open(&bootstrap)?.call(5, &DescribeLogDirsRequest::default())?;
        Ok(response.results[0].is_cordoned)
    };
    assert!(!is_reported().unwrap());
    millrace(&bootstrap, "topic create before").unwrap();

    millrace(&bootstrap, "features upgrade").unwrap();

    let timeout = Duration::from_secs(60);
    wait::until_equal("the cordon", timeout, true, is_reported).unwrap();
    let is_placed = || Ok(millrace(&bootstrap, "topic create after --validate-only").is_ok());
    wait::until_equal("the placement", timeout, false, is_placed).unwrap();
}
