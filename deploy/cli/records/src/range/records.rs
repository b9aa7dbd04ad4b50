//! Reads the committed records in a range of offsets one by one.

use std::ops::Range;

use cli_client::offsets::IsolationLevel;
use cli_client::{Cluster, TopicLeaders};
use cli_io::error::CliError;

use super::batches::BatchReader;
use crate::consume::record::ConsumerRecord;

/// Leaves out markers and aborted records.
pub struct RecordReader<'a> {
    batches: BatchReader<'a>,
    /// The offsets that are not decoded yet. Both ends may lie inside a batch.
    offsets: Range<i64>,
    decoded: std::vec::IntoIter<ConsumerRecord>,
}

impl<'a> RecordReader<'a> {
    /// Creates a reader that has fetched nothing yet.
    pub fn new(
        cluster: &'a mut Cluster,
        topic: &'a mut TopicLeaders,
        partition: i32,
        offsets: Range<i64>,
    ) -> Self {
        Self {
            batches: BatchReader::new(
                cluster,
                topic,
                partition,
                offsets.clone(),
                IsolationLevel::ReadCommitted,
            ),
            offsets,
            decoded: Vec::new().into_iter(),
        }
    }

    /// Returns `None` at the end of the range.
    ///
    /// # Errors
    /// The records cannot be fetched, or are corrupt.
    pub async fn next(&mut self) -> Result<Option<ConsumerRecord>, CliError> {
        while self.decoded.as_slice().is_empty() {
            self.batches.fill().await?;
            if self.batches.fetched.is_empty() {
                return Ok(None);
            }
            self.decoded = self.batches.decode(&mut self.offsets.start)?.into_iter();
        }
        Ok(self
            .decoded
            .next()
            .filter(|record| record.offset < self.offsets.end))
    }
}
