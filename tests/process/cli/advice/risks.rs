//! The risks that `cluster check` adds, and those that `status` shows too.
#![cfg(feature = "ci")]

use anyhow::Result;
use harness::cluster::{broker, controller};
use harness::findings::Views;
use harness::queries;
use harness::session::{brokers, run};

use super::fixture::{check_ledger, write_ledger};

#[test]
fn an_unfinalised_upgrade_and_unreplicated_offsets_end_with_their_commands() -> Result<()> {
    let builder = brokers(2)
        .set("initial.feature.levels", "millrace.version=15")
        .set("min.insync.replicas", 1);
    let cluster = builder
        .set("offsets.topic.replication.factor", 1)
        .set("offsets.topic.num.partitions", 1)
        .start()?;
    write_ledger(&cluster, &[1, 2]);
    queries::loaded_coordinator(&cluster.bootstrap(), "billing")?;
    let views = Views::open(&cluster)?;

    let unfinalised = views.agree_on("upgrade-unfinalised")?;
    let unreplicated = views.agree_on("internal-topic-unreplicated")?;

    run(&cluster, "status --check").success();
    views.follow(&unfinalised.step(0), "")?;
    views.follow(&unreplicated.step(0), "")?;
    views.cleared(&["upgrade-unfinalised"])?;
    crate::cli::fixture::wait_for(&cluster, "status --json", 0, &["\"findings\": []"]);
    check_ledger(&cluster)
}

#[test]
fn a_topic_on_one_disk_and_a_missing_backup_end_with_their_commands() -> Result<()> {
    let cluster = brokers(3).directories(2).set("min.insync.replicas", 2).start()?;
    write_ledger(&cluster, &[2]);
    let views = Views::open(&cluster)?;

    let of_disk = views.agree_on_risk("disk-failure")?.step(0);
    assert_eq!(of_disk.text, views.agree_on_risk("broker-failure")?.step(0).text);
    views.follow(&of_disk, "")?;
    let mut backup = views.agree_on_risk("backup-missing")?.step(0);
    let directory = cluster.dir().join("backups");
    std::fs::create_dir(&directory)?;
    backup.command = backup
        .command
        .map(|command| command.replace("DIRECTORY", &directory.to_string_lossy()));
    views.follow(&backup, "")?;

    views.cleared(&["disk-failure", "broker-failure", "backup-missing"])?;
    assert!(cluster.metric(controller(1), "millrace_controller_backup_age_seconds")? < 3600.0);
    check_ledger(&cluster)
}

#[test]
fn replicas_in_one_rack_and_a_differing_setting_end_with_their_steps() -> Result<()> {
    let mut cluster = brokers(4).set("min.insync.replicas", 2).prepare()?;
    for (id, rack) in [(1, "a"), (2, "a"), (3, "b"), (4, "c")] {
        cluster.configure(broker(id), &[("broker.rack", rack)])?;
    }
    cluster.configure(broker(4), &[("message.max.bytes", "5000")])?;
    cluster.start_all()?;
    write_ledger(&cluster, &[1, 2, 3]);
    let views = Views::open(&cluster)?;

    views.follow(&views.agree_on_risk("rack-failure")?.step(0), "")?;
    let differing = views.agree_on_risk("settings-differ")?;
    assert!(differing.summary().starts_with("message.max.bytes differs"));
    cluster.configure(broker(4), &[("message.max.bytes", "1048588")])?;
    cluster.restart(broker(4))?;

    views.cleared(&["rack-failure", "settings-differ"])?;
    check_ledger(&cluster)
}

#[test]
fn a_sole_voter_gets_company_as_advised() -> Result<()> {
    let cluster = brokers(1).controllers(3).start()?;
    write_ledger(&cluster, &[1]);
    for id in [102, 103] {
        crate::cli::fixture::wait_for(&cluster, &format!("controller remove {id}"), 0, &[]);
    }
    let views = Views::open(&cluster)?;
    crate::cli::fixture::wait_for(&cluster, "cluster check", 1, &["start 2 further controllers"]);

    let command = views
        .agree_on_risk("controller-failure")?
        .step(0)
        .command
        .unwrap_or_default();

    for id in ["102", "103"] {
        run(&cluster, &command.replace("millrace ", "").replace("ID", id)).success();
    }
    views.cleared(&["controller-failure"])?;
    check_ledger(&cluster)
}
