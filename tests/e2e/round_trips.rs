//! `millrace consume` reads back what was acknowledged, from each kind of topic and after each kind of loss.

use tests::cluster::{Cluster, broker, controller};
use tests::diskless::{delete_nodes, replace_brokers, restore_from_bucket, wait_for_metadata_copy};
use tests::fixtures::session::{RunningCommand, numbers, run, run_with_input, wait_for_values};
use tests::fixtures::tiered::{ORDERS, TIMEOUT, value_lines};
use tests::fixtures::{diskless, mirrors, tiered};
use tests::load::transactional::{TxnProducer, TxnVersion};
use tests::queries;
use tests::raw::requests::NewTopic;
use tests::raw::transactions::TxnResult;
use tests::scenarios::compaction::{compacted_topic, fast_cleaner};
use tests::scenarios::transactions::{brokers, start_with_topic};

#[test]
fn a_producer_loses_and_duplicates_nothing_when_its_leader_is_killed() {
    let mut cluster = Cluster::builder().brokers(3).start().unwrap();
    let topic = NewTopic::new("orders", -1, -1).assigned(&[(0, &[1, 2, 3])]);
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
    let mut producer = RunningCommand::spawn(&cluster.bootstrap(), "produce orders");
    producer.write_stdin(numbers(0..100));
    wait_for_values(&cluster, &numbers(0..100));

    producer.write_stdin(numbers(100..5_000));
    cluster.kill(broker(1)).unwrap();
    producer.write_stdin(numbers(5_000..6_000));

    producer.finish().success();
    wait_for_values(&cluster, &numbers(0..6_000));
}

#[test]
fn compaction_keeps_the_newest_value_of_each_key() {
    let cluster = fast_cleaner().start().unwrap();
    queries::create_topic(&cluster.bootstrap(), compacted_topic("orders", 1, 1)).unwrap();

    let records = "a=old\nb=only\na=new\n";
    run_with_input(&cluster, "produce orders --key-separator =", records).success();

    wait_for_values(&cluster, "only\nnew\n");
}

#[test]
fn aborted_and_open_transactions_stay_hidden_after_a_kill() {
    let (mut cluster, bootstrap) = start_with_topic(brokers(1)).unwrap();
    let mut producer = TxnProducer::start(&bootstrap, "billing", TxnVersion::Second).unwrap();
    for (value, result) in [("aborted", TxnResult::Abort), ("committed", TxnResult::Commit)] {
        producer.write(ORDERS, &[value]).unwrap();
        producer.complete(result).unwrap();
    }
    producer.write(ORDERS, &["open"]).unwrap();

    cluster.kill(broker(1)).unwrap();
    cluster.start_all().unwrap();

    wait_for_values(&cluster, "committed\n");
    producer.complete(TxnResult::Commit).unwrap();
    wait_for_values(&cluster, "committed\nopen\n");
}

#[test]
fn a_tiered_topic_is_read_across_both_tiers() {
    let nodes = tiered::on_directory(brokers(1));
    tiered::create(&nodes, "orders", 1, &[1]);
    tiered::write_remote(&nodes, ORDERS, 0..100);
    tiered::set_topic_key(&nodes, "orders", "local.retention.ms", "-2");
    tiered::write(&nodes, ORDERS, 100..120);

    wait_for_values(&nodes.cluster, &value_lines(0..120));
}

#[test]
fn a_diskless_topic_outlives_its_brokers_and_its_controllers() {
    let mut nodes = diskless::start(brokers(1), diskless::UNFLUSHED);
    diskless::write(&nodes.bootstrap, 0..30);

    replace_brokers(&mut nodes.cluster).unwrap();
    wait_for_values(&nodes.cluster, &value_lines(0..30));

    diskless::write(&nodes.bootstrap, 30..60);
    wait_for_metadata_copy(&nodes, 1).unwrap();
    delete_nodes(&mut nodes.cluster).unwrap();
    restore_from_bucket(&mut nodes).unwrap();
    wait_for_values(&nodes.cluster, &value_lines(0..60));
}

#[test]
fn a_promoted_mirror_continues_the_records_of_its_source() {
    let source = mirrors::start_source(mirrors::builder(1));
    let standby = mirrors::builder(1).start().unwrap();
    mirrors::create_mirror(&source, &standby, "");

    run(&standby, "mirror promote m --quiet-period 100ms").success();
    run_with_input(&standby, "produce orders", numbers(10..12)).success();

    wait_for_values(&standby, &numbers(0..12));
}

#[test]
fn a_metadata_backup_brings_back_the_topics_of_a_wiped_controller() {
    let (mut cluster, bootstrap) = start_with_topic(brokers(1)).unwrap();
    let quorum = format!("--controllers {}", cluster.address(controller(1)).unwrap());
    let backup = cluster.dir().join("metadata.backup").display().to_string();
    run(&cluster, &format!("metadata backup {backup} {quorum}")).success();
    run_with_input(&cluster, "produce orders", numbers(0..10)).success();

    cluster.expect_in_logs("has seen metadata that these controllers do not have");
    cluster.kill(controller(1)).unwrap();
    cluster.wipe(controller(1)).unwrap();
    cluster.start(controller(1)).unwrap();
    run(&cluster, &format!("metadata restore {backup} {quorum} --execute")).success();

    queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT).unwrap();
    run_with_input(&cluster, "produce orders", numbers(10..20)).success();
    wait_for_values(&cluster, &numbers(0..20));
}
