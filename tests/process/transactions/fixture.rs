//! Reads what transactions have committed, with librdkafka.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::cluster::NodeId;
use harness::orders::TOPIC;
#[cfg(feature = "librdkafka")]
use harness::tools::load::read::for_each_record_with;
use harness::{TIMEOUT, wait};

pub fn partition_of(id: NodeId) -> i32 {
    id.0.cast_signed() - 1
}

/// Waits until librdkafka with `read_committed` reads exactly `expected` from the first `partitions` partitions of the
/// topic. Any other value fails immediately.
#[cfg(feature = "librdkafka")]
pub fn expect_read(bootstrap: &str, partitions: i32, expected: &[&str]) -> Result<()> {
    let settings = [("isolation.level", "read_committed")];
    let mut expected = expected.to_vec();
    expected.sort_unstable();
    let read = wait::until("what was committed", TIMEOUT, || {
        let mut read = Vec::new();
        for_each_record_with(
            &bootstrap.into(),
            &settings,
            (TOPIC, partitions),
            TIMEOUT,
            |message| {
                let value = rdkafka::Message::payload(message).unwrap_or_default();
                read.push(String::from_utf8_lossy(value).into_owned());
                Ok(())
            },
        )?;
        let has_other = read.iter().any(|value| !expected.contains(&value.as_str()));
        ensure!(has_other || expected.len() <= read.len(), "only {read:?}");
        read.sort();
        Ok(read)
    })?;
    ensure!(read == expected, "read {read:?} instead of {expected:?}");
    Ok(())
}
