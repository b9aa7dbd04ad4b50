//! Helpers for the tests of the log directories.

use std::sync::Arc;

use bytes::Bytes;
use host::{SeededEntropy, SimDisk};
use local_log::LogHost;
use wire::batch::BatchBuilder;
use wire::codec::Codec;

pub(super) fn host_on(disk: &SimDisk) -> LogHost {
    LogHost {
        disk: Arc::new(disk.clone()),
        entropy: Arc::new(SeededEntropy::new(1)),
    }
}

pub(super) fn batch(base: i64, value: u8) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None).base_offset(base);
    for _ in 0..3 {
        builder.append(1_000, None, Some(&[value; 100]), &[]);
    }
    builder.build()
}
