//! What `millrace topic describe` and `millrace features` show about tiered storage.
#![cfg(feature = "ci")]

use harness::orders::{ORDERS, brokers};
use harness::{TIMEOUT, queries, wait};

use super::fixture::{batch, create, on_directory, set_topic_key, small_segments, write, write_remote};
#[cfg(feature = "librdkafka")]
use super::reader::assert_reads;

#[test]
fn topic_describe_shows_local_and_remote_sizes() {
    let tiered = on_directory(brokers(1));
    create(&tiered, "orders", 1, &[1]);
    write_remote(&tiered, ORDERS, 0..60);
    set_topic_key(&tiered, "orders", "local.retention.ms", "-2");
    write(&tiered, ORDERS, 60..80);
    let batch_bytes = batch(0).bytes().len() as u64;

    wait::until_equal(
        "the sizes",
        TIMEOUT,
        [Some(2 * batch_bytes), Some(6 * batch_bytes)],
        || {
            let topic = tiered.cli.json("topic describe orders")?;
            Ok(["local_bytes", "remote_bytes"].map(|field| topic[0]["tiers"][0][field].as_u64()))
        },
    )
    .unwrap();
    tiered
        .cli
        .expect_exit("topic describe orders", 0, &["local", "remote"])
        .unwrap();
}

#[test]
#[cfg(feature = "librdkafka")]
fn tiering_needs_feature_level_5_which_cannot_be_lowered_while_it_is_used() {
    let tiered = on_directory(brokers(1).set("initial.feature.levels", "millrace.version=4"));
    let cli = &tiered.cli;
    let rejected = queries::create_topic(&tiered.bootstrap, small_segments("orders", 1, &[1])).unwrap_err();
    assert!(rejected.to_string().contains("features upgrade"), "{rejected}");

    let preview = cli
        .wait_for_output("features upgrade --what-if", "millrace.version=4")
        .unwrap();
    assert!(preview.contains("tiered"), "{preview}");
    cli.expect_exit(
        "features upgrade --feature millrace.version=5",
        0,
        &["went from 4 to 5"],
    )
    .unwrap();
    wait::until("the broker has reported its store", TIMEOUT, || {
        queries::create_topic(
            &tiered.bootstrap,
            small_segments("orders", 1, &[1]).with("local.retention.ms", "1"),
        )
    })
    .unwrap();
    write_remote(&tiered, ORDERS, 0..30);

    let downgrade = "features downgrade --feature millrace.version=4";
    cli.expect_exit(downgrade, 1, &["tiered"]).unwrap();
    cli.expect_exit(&format!("{downgrade} --unsafe"), 1, &["tiered"])
        .unwrap();
    assert_reads(&tiered, "orders", 0..30);

    cli.run("topic delete orders").unwrap();
    cli.wait_for_output(downgrade, "went from 5 to 4").unwrap();
}

#[test]
#[cfg(feature = "librdkafka")]
fn dry_runs_count_the_remote_bytes_that_they_would_delete() {
    let tiered = on_directory(brokers(1));
    create(&tiered, "orders", 1, &[1]);
    write_remote(&tiered, ORDERS, 0..60);
    let remote_bytes = 6 * batch(0).bytes().len();

    for change in [
        "retention.bytes=0",
        "remote.storage.enable=false remote.log.delete.on.disable=true",
    ] {
        let impact = tiered
            .cli
            .json(&format!("config set topic:orders {change} --dry-run"))
            .unwrap()
            .to_string();
        assert!(
            impact.contains(&format!("\"deleted_bytes\":{{\"orders\":{remote_bytes}}}")),
            "{impact}"
        );
    }
    assert_eq!(
        tiered.cli.json("topic delete orders --dry-run").unwrap()[0]["remote_bytes"],
        remote_bytes
    );
    assert_reads(&tiered, "orders", 0..60);
}
