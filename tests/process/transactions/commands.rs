//! The `transaction` command, and how `status`, `consume` and `log dump` show transactions.
#![cfg(feature = "ci")]

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::ensure;
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::raw::bytes::{Reader, Writer};
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::session::{brokers, run, run_with_input};
use harness::{TIMEOUT, clients, queries, wait};
#[cfg(feature = "librdkafka")]
use rdkafka::ClientConfig;
#[cfg(feature = "librdkafka")]
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer};
use serde_json::{Value, json};

/// Starts a cluster with a two-partition topic `t` on broker 1 and one transaction coordinator.
pub fn start_cluster(builder: ClusterBuilder) -> Cluster {
    let cluster = (builder.set("transaction.state.log.replication.factor", 1))
        .set("transaction.state.log.min.isr", 1)
        .set("transaction.state.log.num.partitions", 1)
        .start()
        .unwrap();
    let topic = NewTopic::new("t", -1, -1).assigned(&[(0, &[1]), (1, &[1])]);
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
    cluster
}

/// Runs `millrace` with `--json` and parses its output.
pub fn run_json(cluster: &Cluster, line: &str) -> Value {
    serde_json::from_str(&run(cluster, &format!("{line} --json")).success()).unwrap()
}

#[test]
fn listing_transactions_does_not_create_the_state_topic() {
    let cluster = start_cluster(brokers(1));
    assert_eq!(run(&cluster, "transaction list").success(), "no transactions\n");
    run(&cluster, "transaction describe nobody").expect_exit(1, "no such transactional id");
    run(&cluster, "transaction abort nobody --execute").expect_exit(1, "`millrace transaction list`");
    assert_eq!(
        run_json(&cluster, "status --check")["transactions"]["open"],
        json!([])
    );
    assert_eq!(run_json(&cluster, "topic list").as_array().unwrap().len(), 1);
}

/// The transactional bit in a batch's attributes.
const TRANSACTIONAL: i16 = 0x10;

const READ: &str = "consume t --from-beginning --exit-at-end --timeout 60";

#[cfg(feature = "librdkafka")]
type Producer = ThreadedProducer<DefaultProducerContext>;

#[cfg(feature = "librdkafka")]
fn producer(bootstrap: &str, id: &str) -> Producer {
    let producer: Producer = ClientConfig::new()
        .set("bootstrap.servers", bootstrap)
        .set("transactional.id", id)
        .set("transaction.timeout.ms", "600000")
        .set("linger.ms", "0")
        .set("retry.backoff.ms", "5")
        .create()
        .unwrap();
    producer.init_transactions(TIMEOUT).unwrap();
    producer
}

/// Begins a transaction with these values in these partitions.
#[cfg(feature = "librdkafka")]
fn write(producer: &Producer, records: &[(i32, &str)]) {
    producer.begin_transaction().unwrap();
    for (partition, value) in records {
        let record = BaseRecord::<(), _>::to("t").partition(*partition).payload(*value);
        producer.send(record).unwrap();
    }
    producer.flush(TIMEOUT).unwrap();
}

fn wait_for_state(cluster: &Cluster, id: &str, state: &str) {
    let described = || Ok(run_json(cluster, &format!("transaction describe {id}"))[0]["state"].clone());
    wait::until_equal(id, TIMEOUT, json!(state), described).unwrap();
}

/// Writes a transactional batch to `t-0` without registering with a coordinator.
fn produce_unregistered(connection: &mut Connection, (id, epoch): (i64, i16)) {
    let mut batch = Batch::new(&[b"stray"]).with_producer(id, epoch, 0);
    batch.attributes = TRANSACTIONAL;
    let mut body = Writer::new();
    body.string("lost").i16(-1).i32(30_000);
    body.count(1)
        .string("t")
        .count(1)
        .i32(0)
        .sized_bytes(&batch.bytes());
    let response = connection.request(0, 8, body.bytes()).unwrap();
    assert_eq!(first_error(&response), code::NONE);
}

/// Commits a transactional offset for group `g` without registering with a coordinator.
#[cfg(feature = "librdkafka")]
fn commit_unregistered(cluster: &Cluster, (id, epoch): (i64, i16)) {
    let coordinator = || queries::coordinator(&cluster.bootstrap(), "g");
    let (_, address) = wait::until("a coordinator", TIMEOUT, coordinator).unwrap();
    let mut connection = Connection::open(&address).unwrap();
    let mut body = Writer::new();
    body.string("lost").string("g").i64(id).i16(epoch);
    body.count(1).string("t").count(1).i32(0).i64(1).string("");
    // The coordinator may still be loading. The response starts with the throttle time.
    let commit = || Ok(first_error(&connection.request(28, 0, body.bytes())?[4..]));
    wait::until_equal("the commit", TIMEOUT, code::NONE, commit).unwrap();
}

/// Returns the error code of the first partition in an encoded topic list.
fn first_error(topics: &[u8]) -> i16 {
    let mut reader = Reader::new(topics);
    reader.i32().unwrap();
    reader.string().unwrap();
    reader.raw(8).unwrap();
    reader.i16().unwrap()
}

#[test]
#[cfg(feature = "librdkafka")]
fn consume_prints_committed_records_and_ends_after_a_marker() {
    let cluster = start_cluster(brokers(1));
    let billing = producer(&cluster.bootstrap(), "billing");
    write(&billing, &[(0, "kept")]);
    billing.commit_transaction(TIMEOUT).unwrap();
    write(&billing, &[(0, "dropped")]);
    billing.abort_transaction(TIMEOUT).unwrap();
    wait_for_state(&cluster, "billing", "CompleteAbort");
    assert_eq!(run(&cluster, &format!("{READ} --group g")).success(), "kept\n");
    assert_eq!(run_json(&cluster, "group describe g")[0]["lag"], 0);

    write(&billing, &[(0, "open")]);
    run_with_input(&cluster, "produce t --partition 0", "plain\n").success();
    assert_eq!(
        run(&cluster, READ).expect_exit(0, "blocks reads from offset 4"),
        "kept\n"
    );
    let everything = run(&cluster, &format!("{READ} --isolation read_uncommitted")).success();
    assert_eq!(everything, "kept\ndropped\nopen\nplain\n");

    let segment = cluster
        .data_dir(broker(1))
        .unwrap()
        .join("t-0/00000000000000000000.log");
    let dumped = run(&cluster, &format!("log dump --json {}", segment.display())).success();
    let batches = dumped.lines().map(|line| line.parse::<Value>().unwrap());
    let markers: Value = batches
        .map(|batch| batch["records"][0]["marker"]["type"].clone())
        .collect();
    assert_eq!(markers, json!([null, "COMMIT", null, "ABORT", null, null]));
}

#[test]
#[cfg(feature = "librdkafka")]
fn an_open_transaction_is_shown_and_aborted_whole_or_not_at_all() {
    let cluster = start_cluster(brokers(1));
    run_with_input(&cluster, "produce t --partition 0", "before\n").success();
    let billing = producer(&cluster.bootstrap(), "007");
    write(&billing, &[(0, "a"), (0, "b"), (1, "c")]);
    let listed = run_json(&cluster, "transaction list --state ongoing --id 0*");
    assert_eq!(listed[0]["transactional_id"], "007");
    assert_eq!(run_json(&cluster, "transaction list --older-than 1h"), json!([]));
    assert_eq!(run_json(&cluster, "transaction list --hanging"), json!([]));
    let open = run_json(&cluster, "transaction describe 007")[0].clone();
    let first = json!({ "topic": "t", "partition": 0, "start_offset": 1, "waiting": 2, "unknown": null });
    assert_eq!(open["partitions"][0], first);
    let held = wait::until("a long transaction", TIMEOUT, || {
        let held = run_json(&cluster, "status --check")["transactions"]["open"][0].clone();
        ensure!(!held.is_null(), "none is shown");
        Ok(held)
    });
    let held = held.unwrap();
    assert_eq!(held["transactional_id"], "007");
    assert_eq!(
        held["ends"]["timeout_at_ms"],
        open["open_since_ms"].as_i64().unwrap() + 600_000
    );

    run(
        &cluster,
        "transaction abort --topic t --partition 0 --start-offset 1 --execute",
    )
    .expect_exit(1, "would break its atomicity");
    assert!(
        run(&cluster, "transaction abort 007")
            .success()
            .contains("dry run")
    );
    run(&cluster, "transaction abort 008 --execute").expect_exit(1, "no such transactional id");
    assert_eq!(
        run_json(&cluster, "transaction list").as_array().unwrap().len(),
        1
    );
    assert_eq!(run_json(&cluster, "transaction describe 007")[0], open);

    assert_eq!(
        run_json(&cluster, "transaction abort 007 --execute")["aborted"],
        true
    );
    assert_eq!(
        run_json(&cluster, "transaction abort 007 --execute")["aborted"],
        false
    );
    let ended = run_json(&cluster, "transaction describe 007")[0].clone();
    assert_eq!(ended["state"], "CompleteAbort");
    assert_eq!(
        ended["producer_epoch"],
        open["producer_epoch"].as_i64().unwrap() + 1
    );
    assert_eq!(ended["timeout_ms"], 600_000);
    assert!(billing.commit_transaction(TIMEOUT).is_err());
    run_with_input(&cluster, "produce t --partition 0", "after\n").success();
    assert_eq!(run(&cluster, READ).success(), "before\nafter\n");
}

#[test]
#[cfg(feature = "librdkafka")]
fn hanging_transactions_are_listed_and_aborted_by_the_suggested_command() {
    let cluster = start_cluster(brokers(1).set("transaction.partition.verification.enable", false));
    let healthy = producer(&cluster.bootstrap(), "healthy");
    write(&healthy, &[(1, "open")]);
    let (id, epoch) = queries::producer_id(&cluster.bootstrap()).unwrap();
    run_with_input(&cluster, "produce t --partition 0", "before\n").success();
    produce_unregistered(&mut Connection::open(&cluster.bootstrap()).unwrap(), (id, epoch));
    commit_unregistered(&cluster, (id, epoch));
    run_with_input(&cluster, "produce t --partition 0", "after\n").success();
    assert_eq!(run(&cluster, READ).success(), "before\n");

    let listed = run_json(&cluster, "transaction list --hanging");
    let place = |one: &Value| {
        json!([
            one["producer_id"],
            one["hanging"]["topic"],
            one["hanging"]["start_offset"]
        ])
    };
    let places: Value = listed.as_array().unwrap().iter().map(place).collect();
    assert_eq!(places, json!([[id, "__consumer_offsets", 0], [id, "t", 1]]));
    let command = listed[1]["ends"]["command"].as_str().unwrap();
    run(&cluster, "status --check").expect_exit(1, command);
    assert!(run(&cluster, "status").success().contains(command));

    let abort = "transaction abort --topic t --partition 0 --start-offset";
    run(&cluster, &format!("{abort} 2 --execute")).expect_exit(1, "no open transaction begins at offset 2");
    assert!(run(&cluster, &format!("{abort} 1")).success().contains("dry run"));
    run(&cluster, command.strip_prefix("millrace ").unwrap()).success();
    let line =
        format!("transaction abort --topic __consumer_offsets --partition 0 --producer-id {id} --execute");
    run(&cluster, &line).success();
    assert_eq!(run(&cluster, READ).success(), "before\nafter\n");
    run(&cluster, "status --check").success();
    healthy.commit_transaction(TIMEOUT).unwrap();
}

/// With this many producers, some transactions end between the query to the leader and the query to the coordinator.
#[test]
#[cfg(feature = "librdkafka")]
fn transactions_that_end_during_the_scan_are_not_reported_as_hanging() {
    let cluster = start_cluster(brokers(1));
    let (bootstrap, enough) = (&cluster.bootstrap(), &AtomicBool::new(false));
    let commit = |busy: &Producer| {
        busy.begin_transaction().unwrap();
        let record = BaseRecord::<(), _>::to("t").partition(0).payload("v");
        busy.send(record).unwrap();
        busy.commit_transaction(TIMEOUT).unwrap();
    };
    let seen: Vec<_> = std::thread::scope(|scope| {
        let (under_way, all_under_way) = std::sync::mpsc::channel::<()>();
        for number in 0..16 {
            let under_way = under_way.clone();
            scope.spawn(move || {
                let busy = &producer(bootstrap, &format!("busy-{number}"));
                // The first commit waits for the topic's metadata.
                commit(busy);
                drop(under_way);
                while !enough.load(Ordering::Relaxed) {
                    commit(busy);
                }
            });
        }
        drop(under_way);
        all_under_way.recv().unwrap_err();
        let look = |_| clients::millrace(bootstrap, "transaction list --hanging");
        let seen = (0..30).map(look).collect();
        enough.store(true, Ordering::Relaxed);
        seen
    });
    for seen in seen {
        assert_eq!(seen.unwrap(), "no matching transactions\n");
    }
}

/// No live broker lists the transaction, so it looks unknown.
#[test]
#[cfg(feature = "librdkafka")]
fn transaction_with_an_offline_coordinator_is_not_reported_as_hanging() {
    let mut cluster = start_cluster(brokers(2));
    let on_the_other = NewTopic::new("__transaction_state", -1, -1).assigned(&[(0, &[2])]);
    queries::create_topic(&cluster.bootstrap(), on_the_other).unwrap();
    let billing = producer(&cluster.bootstrap(), "billing");
    write(&billing, &[(0, "open")]);
    cluster.terminate(broker(2)).unwrap();
    let alive = || queries::brokers(&cluster.address(broker(1))?);
    wait::until_equal("the brokers", TIMEOUT, vec![1], alive).unwrap();

    run(&cluster, "transaction list").expect_exit(1, "no leader for __transaction_state-0");
    let line = "transaction abort --topic t --partition 0 --start-offset 0 --execute";
    run(&cluster, line).expect_exit(1, "no transaction coordinator responds for __transaction_state-0");
}

/// The coordinator silently omits the transaction from its list.
#[test]
#[cfg(feature = "librdkafka")]
fn transaction_hidden_by_an_acl_is_not_reported_as_hanging() {
    let builder = brokers(1).authorizer();
    let cluster = start_cluster(builder.set("allow.everyone.if.no.acl.found", true));
    let billing = producer(&cluster.bootstrap(), "billing-1");
    write(&billing, &[(0, "open")]);
    run(
        &cluster,
        "acl add --allow User:alice --to write --transactional-id billing-*",
    )
    .success();
    wait::until_equal("the ids", TIMEOUT, json!([]), || {
        Ok(run_json(&cluster, "transaction list"))
    })
    .unwrap();

    let line = "transaction abort --topic t --partition 0 --start-offset 0 --execute";
    run(&cluster, line).expect_exit(1, "is not authorized to describe every transactional id");
    run(&cluster, "status --check").success();

    run(
        &cluster,
        "acl add --allow User:ANONYMOUS --to describe,describe-configs --topic t",
    )
    .success();
    wait::until("a partition that may not be read", TIMEOUT, || {
        let held = run_json(&cluster, "status --check")["transactions"].clone();
        ensure!(held["unexplained"][0]["topic"] == "t", "{held}");
        Ok(())
    })
    .unwrap();
}

#[test]
#[cfg(feature = "librdkafka")]
fn only_a_committed_record_is_copied_or_replayed() {
    let cluster = start_cluster(brokers(1));
    let producer = producer(&cluster.bootstrap(), "billing");
    write(&producer, &[(0, "aborted")]);
    producer.abort_transaction(TIMEOUT).unwrap();
    write(&producer, &[(0, "open")]);

    for (offset, reason) in [
        (0, "was aborted"),
        (1, "transaction marker"),
        (2, "open transaction"),
    ] {
        run(&cluster, &format!("produce t --copy-of t:0:{offset}")).expect_exit(1, reason);
    }
    let source = "-H __dlq.errors.topic=t -H __dlq.errors.partition=0 -H __dlq.errors.offset=0";
    run(&cluster, &format!("produce t -p 1 --value aborted {source}")).success();
    run(&cluster, "topic create retries").success();
    run(&cluster, "replay t -p 1 --to retries").expect_exit(1, "was aborted");
}
