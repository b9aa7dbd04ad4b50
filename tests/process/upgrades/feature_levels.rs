//! Feature levels are validated, finalized, used and lowered.

use anyhow::{Context, Result, ensure};
use harness::cli::Cli;
use harness::cluster::{Cluster, broker, controller};
use harness::raw::Connection;
use harness::{TIMEOUT, quorum, wait};

/// The feature levels of a cluster on the first release.
pub const FIRST_RELEASE_LEVELS: &str = "transaction.version=0,millrace.version=0";
pub const WHAT_IF: &str = "features upgrade --what-if";

/// Sets or removes a quota, which the first release cannot read. Returns the error code.
pub fn quota(cluster: &Cluster, remove: bool) -> Result<i16> {
    use wire::messages::alter_client_quotas::{EntityData, OpData, RequestEntryData};
    let entry = RequestEntryData {
        entity: vec![EntityData {
            entity_type: "user".to_owned(),
            entity_name: Some("alice".to_owned()),
        }],
        ops: vec![OpData {
            key: "producer_byte_rate".to_owned(),
            value: 1024.0,
            remove,
        }],
    };
    let request = wire::messages::AlterClientQuotasRequest {
        entries: vec![entry],
        validate_only: false,
    };
    let response = Connection::open(&cluster.address(broker(1))?)?.call(1, &request)?;
    Ok(response.entries.first().context("no answer")?.error_code.0)
}

/// A feature level is dry-run, finalized, used and downgraded. A controller with an unknown release blocks the upgrade.
pub fn upgrade_and_downgrade() -> Result<String> {
    let builder = Cluster::builder()
        .controllers(3)
        .set("initial.feature.levels", FIRST_RELEASE_LEVELS);
    let mut cluster = builder.start()?;
    let cli = Cli::for_cluster(&cluster)?;
    let level = || Ok(cli.json("metadata show /features")?["/features/millrace.version"].clone());
    ensure!(quota(&cluster, false)? == 35, "a quota was taken below its level");

    cli.wait_for_output("features upgrade --dry-run", "would go")?;
    cluster.kill(controller(3))?;
    cli.wait_for_output(WHAT_IF, "can be undone with")?;
    // After this restart no controller knows which release it runs.
    cluster.kill_all(&[controller(1), controller(2)])?;
    cluster.start(controller(1))?;
    cluster.start(controller(2))?;
    quorum::active(&cluster)?;
    cli.expect_exit(WHAT_IF, 3, &["blocked: controller 103 does not respond"])?;
    cli.expect_exit("features upgrade", 1, &["controller 103 does not respond"])?;
    cluster.start(controller(3))?;
    cli.wait_for_output(
        WHAT_IF,
        "can be undone with `millrace features downgrade --feature millrace.version=0`",
    )?;
    cli.wait_for_output(
        "features upgrade --dry-run",
        "millrace.version would go from 0 to 16",
    )?;
    cli.wait_for_output(
        WHAT_IF,
        "stop each broker gracefully before it gets an older release",
    )?;
    ensure!(level()?.is_null(), "a trial changed the level");

    cli.expect_exit(
        "features upgrade --feature millrace.version=2",
        0,
        &["went from 0 to 2"],
    )?;
    wait::until_equal("the level", TIMEOUT, "2".into(), level)?;
    ensure!(quota(&cluster, false)? == 0, "a quota was rejected at its level");
    let down = "features downgrade --feature millrace.version=0";
    cli.expect_exit(down, 1, &["the downgrade would delete client quotas (1)"])?;
    cli.expect_exit(&format!("{down} --unsafe"), 0, &["went from 2 to 0"])?;
    cli.expect_exit("metadata blame /quotas", 0, &["alice", "(removed)"])?;
    cli.expect_exit(
        "features downgrade --feature metadata.version=4.2 --unsafe",
        1,
        &["a downgrade below that level is not possible"],
    )?;
    Ok("blocked, tried, finalised, used, and lowered only by force".to_owned())
}
