//! What `millrace topic describe` and `millrace features` show about tiered storage.

use tests::fixtures::tiered::{
    ORDERS, TIMEOUT, batch, create, on_directory, set_topic_key, write, write_remote,
};
use tests::scenarios::transactions::brokers;
use tests::wait;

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
