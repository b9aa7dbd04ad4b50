//! A dry run shows the effect of a change without making it, and needs the permissions of the real run.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::cli::Cli;
use harness::cluster::{Cluster, broker};
use harness::raw::NewTopic;
use harness::session::{brokers, run, run_with_input};
use harness::{TIMEOUT, queries, wait};

use crate::replication::fixture::write;

/// Each change, with a part of the output of its dry run.
const CHANGES: [(&str, &str); 14] = [
    ("topic delete t", "1 partition, 2 records"),
    ("topic delete-records t --before 1", "would delete 1 record"),
    ("group delete g", "1 committed offset: t-0 at 2"),
    ("group delete-offsets g -t t", "t-0 at 2"),
    ("group reset-offsets g --to-earliest", "dry run"),
    ("acl create --allow User:bob --to read -g other", "would be added"),
    ("acl delete --all -t t", "would be removed: allow"),
    ("user set bob --password-env PATH", "would set"),
    ("user delete ann", "would delete"),
    ("quota set --user bob producer_byte_rate=1MB", "would set"),
    ("quota delete --user ann", "would delete"),
    ("partition elect", "would be elected"),
    ("partition cancel --all", "would be cancelled"),
    ("bench --topic t", "would write"),
];

#[test]
fn dry_runs_change_nothing_and_fail_without_the_permission() {
    let cluster = brokers(1)
        .authorizer()
        .set("allow.everyone.if.no.acl.found", true)
        .start()
        .unwrap();
    let text = |line: &str| run(&cluster, line).success();
    text("topic create t -p 1 -r 1");
    run_with_input(&cluster, "produce t", "1\n2\n").success();
    text("group reset-offsets g -t t --to-latest --execute");
    text("user set ann --password-env PATH");
    text("quota set --user ann producer_byte_rate=1MB");
    text("acl create --allow User:* --to all -t t -g g");
    text("acl create --allow User:* --to alter,alter-configs,cluster-action,create --cluster");
    let state = || ["export", "topic describe t", "group list", "metadata describe"].map(text);
    let before = state();

    for (line, expected) in CHANGES {
        let output = text(&format!("{line} --dry-run"));
        assert!(output.contains(expected), "{line}: {output}");
    }
    text("broker maintenance on 1 --dry-run");
    text("group delete missing --if-exists --dry-run");
    run(&cluster, "group delete missing --dry-run").expect_exit(1, "no such group");
    run(&cluster, "broker maintenance on 7 --dry-run").expect_exit(1, "not registered");
    assert_eq!(state(), before);

    text("acl create --deny User:* --to read,delete -g g");
    text("acl create --deny User:* --to write,delete,describe-configs -t t");
    text("acl create --deny User:* --to alter,alter-configs --cluster");
    for (line, _) in CHANGES {
        run(&cluster, &format!("{line} --dry-run")).expect_exit(1, "AUTHORIZATION_FAILED");
    }
    assert!(text("topic describe t").contains("configuration unavailable"));
}

/// A dry run reports the partitions that would fall below their minimum ISR and the bytes that retention would delete.
/// The real change then deletes them.
pub fn effects() -> Result<String> {
    let mut cluster = Cluster::builder()
        .brokers(2)
        .set("log.retention.check.interval.ms", 200)
        .start()?;
    let cli = Cli::for_cluster(&cluster)?;
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("orders", 1, 2).assigned(&[(0, &[1, 2])]),
    )?;
    write(&cluster, "orders", -1, 100)?;
    let segment = cluster
        .data_dir(broker(1))?
        .join("orders-0/00000000000000000000.log");
    let bytes = segment.metadata()?.len();
    let effect = |change: &str| cli.json(&format!("config set {change} --dry-run"));
    for change in ["topic:orders retention.ms=1", "brokers log.retention.ms=1"] {
        wait::until_equal("what would be deleted", TIMEOUT, Some(2 * bytes), || {
            Ok(effect(change)?["effect"]["deleted_bytes"]["orders"].as_u64())
        })?;
    }
    cli.expect_exit(
        "config set topic:orders retention.ms=86400000 --dry-run",
        0,
        &["no additional data"],
    )?;
    cli.expect_exit(
        "config set topic:orders retention.ms=soon --dry-run",
        1,
        &["retention.ms"],
    )?;
    cli.expect_exit("topic delete orders --dry-run", 0, &["orders"])?;
    cluster.terminate(broker(2))?;
    let line = "config set topic:orders min.insync.replicas=2 --dry-run";
    let output = cli.wait_for_output(line, "1 partition would fall below min.insync.replicas")?;
    write(&cluster, "orders", -1, 1)?;
    ensure!(bytes < segment.metadata()?.len(), "a dry run has deleted");
    cli.run("config set topic:orders retention.ms=1")?;
    wait::until_equal("it is deleted", TIMEOUT, false, || Ok(segment.exists()))?;
    Ok(output)
}

#[test]
fn a_dry_run_shows_the_effect_and_has_none() {
    effects().unwrap();
}
