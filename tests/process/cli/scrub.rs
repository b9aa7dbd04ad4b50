//! `millrace log scrub` finds damage and waits for its repair, and `millrace loss skip` gives up what no replica has.
#![cfg(feature = "ci")]

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use harness::cli::Cli;
use harness::cluster::{Cluster, broker};
use harness::findings::Views;
use harness::process::Process;
use harness::raw::transactions::{TxnIdentity, TxnResult};
use harness::raw::{Batch, Connection, NewTopic};
use harness::session::{brokers, run, wait_for_output, wait_for_values};
use harness::{TIMEOUT, queries, wait};
use rustix::fs::{Advice, fadvise};
use serde_json::{Value, json};

use crate::audit::fixture::wait_for_event;

/// Each is a batch of its own, at the offsets 0 to 2.
const VALUES: [&str; 3] = ["first", "second", "third"];

/// Starts the brokers of `replicas`, with the topic `orders`. The first one leads.
fn with_orders(replicas: &[i32]) -> Cluster {
    let cluster = brokers(replicas.len().try_into().unwrap())
        .set("restart.lease.wait.ms", 0)
        .set("audit.log.file", "audit.log")
        .start()
        .unwrap();
    create_with_values(&cluster, "orders", replicas);
    cluster
}

fn create_with_values(cluster: &Cluster, topic: &str, replicas: &[i32]) {
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new(topic, 1, 1).assigned(&[(0, replicas)])).unwrap();
    for value in VALUES {
        let append = || queries::append(&bootstrap, (topic, 0), &Batch::new(&[value.as_bytes()]));
        wait::until("a write", TIMEOUT, append).unwrap();
    }
}

fn segment(cluster: &Cluster, id: u32, topic: &str) -> PathBuf {
    let dir = cluster.data_dir(broker(id)).unwrap();
    dir.join(format!("{topic}-0/00000000000000000000.log"))
}

fn damage_second_record(segment: &Path) {
    let bytes = fs::read(segment).unwrap();
    flip_bit(
        segment,
        bytes.windows(6).position(|part| part == b"second").unwrap(),
    );
}

/// Drops the file from the page cache afterwards, as if the disk had done it.
fn flip_bit(segment: &Path, position: usize) {
    let byte = fs::read(segment).unwrap()[position];
    let file = File::options().write(true).open(segment).unwrap();
    file.write_all_at(&[byte ^ 1], position as u64).unwrap();
    file.sync_all().unwrap();
    fadvise(&file, 0, None, Advice::DontNeed).unwrap();
}

fn parse(output: &str) -> Value {
    serde_json::from_str(output).unwrap()
}

#[test]
fn a_scrub_repairs_a_flipped_bit_on_a_follower() {
    let cluster = with_orders(&[1, 2]);
    let copy = segment(&cluster, 2, "orders");
    let written = fs::read(&copy).unwrap();
    damage_second_record(&copy);
    assert_eq!(
        run(&cluster, "log scrub --dry-run").success(),
        "would scrub broker 1, broker 2\n"
    );
    let leader_only = parse(&run(&cluster, "log scrub --broker 1 --json").success());
    assert_eq!(leader_only["brokers"][0]["checked_bytes"], written.len());
    assert_ne!(fs::read(&copy).unwrap(), written);

    let output = run(&cluster, "log scrub --topic orders --rate 100MB/s").success();

    assert!(output.contains("broker 2: found damage in orders-0"), "{output}");
    assert!(output.contains("1 damaged file, all repaired"), "{output}");
    assert_eq!(fs::read(&copy).unwrap(), written);
    run(&cluster, "loss skip orders-0").expect_exit(1, "nothing to skip");
}

#[test]
fn a_scrub_fails_for_a_broker_that_is_down_and_checks_the_others() {
    let mut cluster = with_orders(&[1, 2]);
    run(&cluster, "log scrub --broker 9").expect_exit(1, "broker 9 is not registered");
    run(&cluster, "log scrub --topic absent").expect_exit(1, "UNKNOWN_TOPIC_OR_PARTITION");
    cluster.terminate(broker(2)).unwrap();
    wait_for_output(&cluster, "broker list", "fenced");

    let result = parse(&run(&cluster, "log scrub --json").expect_exit(1, "broker 2 is down or fenced"));

    let size = fs::read(segment(&cluster, 1, "orders")).unwrap().len();
    assert_eq!(result["intact"], false);
    assert_eq!(result["brokers"][0]["checked_bytes"], size);
}

#[test]
fn an_interrupted_scrub_says_that_the_brokers_continue() {
    let cluster = with_orders(&[1]);
    let log = cluster.dir().join("scrub.out");
    let command = Cli::for_cluster(&cluster)
        .unwrap()
        .command("log scrub --rate 1KiB");
    let mut scrub = Process::start(command.unwrap(), &log).unwrap();
    wait::until("the progress", TIMEOUT, || {
        anyhow::ensure!(fs::read_to_string(&log)?.contains("waiting: broker 1: checked"));
        Ok(())
    })
    .unwrap();

    assert_eq!(scrub.interrupt(TIMEOUT).unwrap().code(), Some(1));
    assert!(fs::read_to_string(&log).unwrap().contains("the brokers continue"));
}

#[test]
fn skipping_the_only_copy_of_a_batch_lets_consumers_read_the_rest() {
    let mut cluster = with_orders(&[1]);
    cluster.expect_in_logs("cannot repair a log");
    let views = Views::open(&cluster).unwrap();
    let file = segment(&cluster, 1, "orders");
    damage_second_record(&file);
    let damaged = fs::read(&file).unwrap();

    run(&cluster, "log scrub").expect_exit(1, "no replica has an intact copy of the offsets 1 to 1");
    let finding = views.agree_on("replica-damaged").unwrap();
    wait_for_output(&cluster, "loss list", "orders-0");
    let loss = &parse(&run(&cluster, "loss list --json").success())[0];
    assert_eq!(
        (&loss["first_offset"], &loss["last_offset"]),
        (&json!(1), &json!(1))
    );

    let preview = run(&cluster, "loss skip orders-0").success();
    assert!(preview.contains("the offsets 1 to 1 of orders-0"), "{preview}");
    views.agree_on("replica-damaged").unwrap();
    assert_eq!(fs::read(&file).unwrap(), damaged);

    let output = views.follow(&finding.step(1), "").unwrap();
    assert!(output.contains("millrace loss acknowledge"), "{output}");
    wait_for_values(&cluster, "first\nthird\n");
    run(&cluster, "log scrub").success();
    views.cleared(&["replica-damaged"]).unwrap();
    let audit_log = cluster.dir().join("audit.log");
    wait_for_event(
        &cluster,
        &format!(
            "{} --operation AlterRepairs --resource orders",
            audit_log.display()
        ),
    );
    assert!(fs::read_to_string(audit_log).unwrap().contains("offsets=[1..2]"));
}

#[test]
fn a_follower_without_an_intact_copy_refers_to_its_leader() {
    let mut cluster = with_orders(&[1, 2]);
    cluster.expect_in_logs("cannot repair a log");
    for id in [1, 2] {
        damage_second_record(&segment(&cluster, id, "orders"));
    }

    run(&cluster, "log scrub").expect_exit(1, "no replica has an intact copy of the offsets 1 to 1");
    wait_for_output(
        &cluster,
        "status",
        "next: follow the advice in the finding about its leader",
    );
    wait_for_output(&cluster, "status", "run `millrace loss skip orders-0 --execute`");

    run(&cluster, "loss skip orders-0 --execute").success();
    wait::until("both repairs", TIMEOUT, || {
        let status = run(&cluster, "status").success();
        ensure!(!status.contains("[replica-damaged"), "{status}");
        Ok(())
    })
    .unwrap();
}

#[test]
fn the_records_of_a_transaction_whose_marker_was_skipped_are_read_before_its_abort() -> Result<()> {
    let builder = crate::console::fixture::unreplicated(brokers(1));
    let mut cluster = builder.set("restart.lease.wait.ms", 0).start()?;
    cluster.expect_in_logs("cannot repair a log");
    create_with_values(&cluster, "orders", &[1]);
    let mut client = Connection::open(&cluster.bootstrap())?;
    let identity = wait::until("the producer ID", TIMEOUT, || {
        client.find_transaction_coordinator("billing")?;
        let (code, identity) = client.init_txn_producer(&TxnIdentity::named("billing"), 600_000)?;
        ensure!(!code.is_error(), "{code}");
        Ok(identity)
    })?;
    client.add_partition(&identity, ("orders", 0))?;
    client.produce_txn(9, &identity, ("orders", 0), (0, &["paid"]))?;
    client.end_txn(3, &identity, TxnResult::Commit)?;
    wait_for_values(&cluster, "first\nsecond\nthird\npaid\n");
    let file = segment(&cluster, 1, "orders");
    flip_bit(&file, fs::read(&file)?.len() - 1);
    run(&cluster, "log scrub").expect_exit(1, "no replica has an intact copy of the offsets 4 to 4");
    run(&cluster, "loss skip orders-0 --execute").success();
    wait_for_output(&cluster, "loss list", "orders-0");
    // Without a snapshot, the start finds the open transactions in the batches.
    cluster.terminate(broker(1))?;
    fs::remove_file(file.with_file_name("00000000000000000005.snapshot"))?;
    cluster.start_all()?;
    let views = Views::open(&cluster)?;

    let finding = views.agree_on("transaction-hanging")?;

    assert_eq!(views.follow(&finding.step(0), "")?, "paid\n");
    assert!(finding.step(1).gives_up_data);
    views.follow(&finding.step(1), "")?;
    views.cleared(&["transaction-hanging"])
}

#[test]
fn a_skip_needs_a_flag_while_a_missing_broker_may_have_the_records() {
    let mut cluster = with_orders(&[1, 2]);
    cluster.expect_in_logs("cannot repair a log");
    cluster.terminate(broker(2)).unwrap();
    damage_second_record(&segment(&cluster, 1, "orders"));
    run(&cluster, "log scrub --broker 1").expect_exit(1, "only broker 2 may have an intact copy");

    run(&cluster, "loss skip orders-0 --execute")
        .expect_exit(1, "broker 2 may still have the offsets 1 to 1");
    let result = parse(
        &run(
            &cluster,
            "loss skip orders-0 --execute --without-missing-brokers --json",
        )
        .success(),
    );

    assert_eq!(
        result["offsets"],
        json!([{ "first_offset": 1, "last_offset": 1 }])
    );
    wait_for_values(&cluster, "first\nthird\n");
    wait_for_output(&cluster, "loss list", "orders-0");
}

#[test]
fn three_damaged_files_make_their_disk_suspect() {
    let cluster = with_orders(&[1, 2]);
    create_with_values(&cluster, "payments", &[1, 2]);
    create_with_values(&cluster, "refunds", &[1, 2]);
    let views = Views::open(&cluster).unwrap();
    damage_second_record(&segment(&cluster, 2, "orders"));
    damage_second_record(&segment(&cluster, 2, "payments"));
    run(&cluster, "log scrub").success();
    assert!(!run(&cluster, "status --json").success().contains("disk-damaging"));

    damage_second_record(&segment(&cluster, 2, "refunds"));
    run(&cluster, "log scrub").success();

    let finding = views.agree_on("disk-damaging").unwrap();
    assert!(finding.summary().starts_with("3 files in"), "{finding:?}");
    let output = views.follow(&finding.step(0), "").unwrap();
    assert!(
        output.starts_with("broker 2: checked") && output.contains("0 damaged files"),
        "{output}"
    );
}
