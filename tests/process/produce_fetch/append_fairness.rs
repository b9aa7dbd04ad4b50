//! A connection appends on its own thread, but must still yield that thread to other connections.
#![cfg(feature = "ci")]

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use harness::cluster::Cluster;
use harness::queries;
use harness::raw::requests::FetchLimits;
use harness::raw::{Batch, Connection, NewTopic};

#[test]
fn a_reader_is_served_beside_a_writer_that_never_pauses() {
    let cluster = Cluster::builder().brokers(1).start().unwrap();
    let at = cluster.bootstrap();
    queries::create_topic(&at, NewTopic::new("flood", 1, 1)).unwrap();
    let (mut writer, mut reader) = (Connection::open(&at).unwrap(), Connection::open(&at).unwrap());
    reader.set_timeout(Duration::from_secs(30)).unwrap();
    // Many small records cost the broker more than the sender, so its socket is never empty.
    let records = Batch::new(&[&b"v"[..]; 2000]).bytes();
    let limits = FetchLimits {
        wait_ms: 20_000,
        partition_max_bytes: 1,
        ..FetchLimits::default()
    };
    let is_enough = AtomicBool::new(false);

    let read = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_enough.load(Ordering::Relaxed) {
                writer.send_produce("flood", 0, 0, &records).unwrap();
            }
        });
        let read = (0..50).try_fold(0, |end, _| {
            Ok(reader.fetch("flood", 0, end, limits)?.high_watermark)
        });
        is_enough.store(true, Ordering::Relaxed);
        read
    });

    let end: anyhow::Result<i64> = read;
    assert!(end.unwrap() >= 50 * 2000);
}
