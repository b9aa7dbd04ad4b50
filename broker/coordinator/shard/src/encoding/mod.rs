//! What the records of all coordinators have in common.
#![cfg_attr(
    not(test),
    deny(
        clippy::arithmetic_side_effects,
        clippy::cast_possible_truncation,
        clippy::cast_possible_wrap,
        clippy::cast_sign_loss
    )
)]

mod entry;
mod error;
mod partitions;

pub use entry::{decode_entry, encode_entry};
pub use error::RecordDecodeError;
pub use partitions::{group_by_topic, group_by_topic_id, partition_ids, topic_partitions};
