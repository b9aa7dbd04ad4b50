//! Reads the batches in a range of offsets from a partition's leader.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use cli_client::errors::check_error;
use cli_client::fetch::{FETCH_VERSION, FetchLimits, fetch_request};
use cli_client::offsets::IsolationLevel;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_client::{Cluster, TopicLeaders};
use cli_io::error::CliError;
use wire::ErrorCode;
use wire::batch::{Batch, Batches};

use crate::consume::aborted::AbortedTransactions;
use crate::consume::record::{ConsumerRecord, FetchedBatch, RecordMemory, decode_records};

const LIMITS: FetchLimits = FetchLimits {
    max_wait_ms: 500,
    partition_bytes: 4 << 20,
    response_bytes: 4 << 20,
};
/// Long enough for a failover.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// A batch, and true if its transaction was aborted.
pub type ReadBatch = (Batch, bool);

/// A reader of one partition.
pub struct BatchReader<'a> {
    cluster: &'a mut Cluster,
    topic: &'a mut TopicLeaders,
    partition: i32,
    /// The offsets that are not fetched yet.
    offsets: Range<i64>,
    isolation: IsolationLevel,
    pub fetched: VecDeque<ReadBatch>,
}

impl<'a> BatchReader<'a> {
    /// Creates a reader that has fetched nothing yet.
    pub fn new(
        cluster: &'a mut Cluster,
        topic: &'a mut TopicLeaders,
        partition: i32,
        offsets: Range<i64>,
        isolation: IsolationLevel,
    ) -> Self {
        Self {
            cluster,
            topic,
            partition,
            offsets,
            isolation,
            fetched: VecDeque::new(),
        }
    }

    /// Fetches until a batch is available, or the range has ended.
    ///
    /// # Errors
    /// The leader rejects the fetch or stays unavailable, or a batch is corrupt.
    pub async fn fill(&mut self) -> Result<(), CliError> {
        if !self.fetched.is_empty() {
            return Ok(());
        }
        let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(RETRY_TIMEOUT);
        while self.fetched.is_empty() && !self.offsets.is_empty() {
            match self.fetch().await {
                Ok(true) => {}
                Err(error) if !error.is_transient() => return Err(error),
                _ if retry.is_exhausted() => {
                    return Err(CliError::Failed(format!(
                        "the leader returns no record at offset {}",
                        self.offsets.start
                    )));
                }
                _ => {
                    retry.backoff().await;
                    *self.topic = self.cluster.topic(&self.topic.name).await?;
                }
            }
        }
        Ok(())
    }

    /// Decodes records of the first fetched batch from `position`, and advances it.
    pub(super) fn decode(&mut self, position: &mut i64) -> Result<Vec<ConsumerRecord>, CliError> {
        let mut records = Vec::new();
        if let Some((batch, is_aborted)) = self.fetched.pop_front() {
            let fetched = FetchedBatch { batch, is_aborted };
            *position = decode_records(
                &self.topic.name,
                self.partition,
                &fetched,
                *position,
                RecordMemory::Own,
                &mut records,
            )
            .map_err(|error| CliError::Failed(format!("offset {position}: {error}")))?;
            if *position <= fetched.batch.header.last_offset() {
                self.fetched.push_front((fetched.batch, is_aborted));
            }
        }
        Ok(records)
    }

    /// Returns false if the fetch must be retried.
    async fn fetch(&mut self) -> Result<bool, CliError> {
        let Some(leader) = self.topic.leader(self.partition) else {
            return Ok(false);
        };
        let mut client = self.cluster.checkout(leader).await?;
        let from = self.offsets.start;
        let mut limits = LIMITS;
        if from + 1 == self.offsets.end {
            // The first batch is returned whatever its size, and no other is needed.
            limits.partition_bytes = 1;
        }
        let request = fetch_request(
            self.topic,
            &[(self.partition, from)].into(),
            self.isolation,
            limits,
        );
        let (_, response) = client.call(FETCH_VERSION, &request).await?;
        self.cluster.checkin(leader, client);
        let Some(data) = response
            .responses
            .first()
            .and_then(|topic| topic.partitions.first())
            .filter(|data| !data.error_code.is_retriable())
        else {
            return Ok(false);
        };
        let hint = (data.error_code == ErrorCode::OFFSET_OUT_OF_RANGE)
            .then_some("records were deleted meanwhile; run the command again");
        check_error(data.error_code, hint, &format!("offset {from}"))?;
        let mut aborted = AbortedTransactions::from_response(data);
        for batch in Batches::new(data.records.bytes().cloned().unwrap_or_default()) {
            let batch = batch.and_then(|batch| batch.check().map(|()| batch));
            let batch =
                batch.map_err(|error| CliError::Failed(format!("offset {}: {error}", self.offsets.start)))?;
            self.offsets.start = batch.header.last_offset().saturating_add(1).max(from);
            let is_aborted = aborted.is_aborted(&batch.header);
            if batch.header.base_offset < self.offsets.end {
                self.fetched.push_back((batch, is_aborted));
            }
        }
        Ok(from < self.offsets.start)
    }
}
