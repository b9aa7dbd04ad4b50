//! Sends batches to their partition leaders, retrying until each is written or fails permanently.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cli_client::errors::check_error;
use cli_client::options::Acks;
use cli_client::retry::Retry;
use cli_client::unavailable::{self, no_leader_message};
use cli_client::{Cluster, TopicLeaders, describe};
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::time::{sleep, timeout};
use wire::messages::produce::{PartitionProduceData, TopicProduceData};
use wire::messages::{ProduceRequest, ProduceResponse};
use wire::{ErrorCode, Records};

use super::batch::{Origin, ProducerBatch};
use super::written::Written;

/// How long a leader may wait for its replicas.
const PRODUCE_TIMEOUT: Duration = Duration::from_secs(30);

/// The initial and maximum retry backoff. It doubles after each retry.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// The interval for checking whether an unresponsive leader was replaced. It also bounds the time spent diagnosing a
/// failure.
const METADATA_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Kafka's default `socket.request.max.bytes`. A broker closes the connection on a larger request, without a response.
const DEFAULT_REQUEST_BYTES_MAX: usize = 100 << 20;

/// The acknowledgements that a producer waits for, and for how long.
#[derive(Debug, Clone, Copy)]
pub struct ProducerConfig {
    pub acks: Acks,
    /// The time after which a batch is not retried any more.
    pub delivery_timeout: Duration,
    /// The time after which an attempt in flight is abandoned too.
    pub request_timeout: Duration,
    /// How often a write is retried after NOT_ENOUGH_REPLICAS. With `None`, only the timeout limits that.
    pub min_isr_retries_max: Option<u32>,
}

/// The defaults of Kafka's producer for `acks` and `delivery.timeout.ms`.
impl Default for ProducerConfig {
    fn default() -> Self {
        Self {
            acks: Acks::All,
            delivery_timeout: Duration::from_mins(2),
            request_timeout: Duration::from_mins(2),
            min_isr_retries_max: None,
        }
    }
}

/// Sends the batches of one flush.
#[derive(Debug)]
pub struct Sender<'a> {
    cluster: &'a mut Cluster,
    topic: &'a mut TopicLeaders,
    config: ProducerConfig,
    /// Unwritten batches by partition, in order.
    pending: BTreeMap<i32, VecDeque<ProducerBatch>>,
    /// The most recent reason for a retry.
    last_error: Option<String>,
    /// The responses so far that had NOT_ENOUGH_REPLICAS.
    min_isr_rejections: u32,
    /// The size of the smallest batch that was rejected as too large.
    pub min_rejected_bytes: usize,
    written: &'a mut Written,
}

/// Returns the error for an expired delivery timeout.
pub fn timeout_error(limit: Duration, reason: &str) -> CliError {
    CliError::Failed(format!(
        "records were not written within {} s: {reason}",
        limit.as_secs_f64()
    ))
}

impl<'a> Sender<'a> {
    /// Creates a sender that keeps the leaders of `topic` up to date, and adds to `written`.
    pub fn new(
        cluster: &'a mut Cluster,
        topic: &'a mut TopicLeaders,
        config: ProducerConfig,
        written: &'a mut Written,
    ) -> Self {
        Self {
            cluster,
            topic,
            config,
            pending: BTreeMap::new(),
            last_error: None,
            min_isr_rejections: 0,
            min_rejected_bytes: usize::MAX,
            written,
        }
    }

    /// Sends at most one batch per partition, and returns when all are written.
    ///
    /// # Errors
    /// Fails on a non-retriable error or a timeout.
    pub async fn send(&mut self, batches: BTreeMap<i32, ProducerBatch>) -> Result<(), CliError> {
        self.pending = batches
            .into_iter()
            .map(|(partition, batch)| (partition, [batch].into()))
            .collect();
        timeout(self.config.request_timeout, self.send_with_retries())
            .await
            .unwrap_or(Ok(()))?;
        if self.pending.is_empty() {
            Ok(())
        } else {
            Err(timeout_error(
                self.config.delivery_timeout,
                &self.diagnose().await,
            ))
        }
    }

    async fn send_with_retries(&mut self) -> Result<(), CliError> {
        let mut retry = Retry::every(BACKOFF.0)
            .with_max_backoff(BACKOFF.1)
            .with_timeout(self.config.delivery_timeout);
        while !self.pending.is_empty() {
            let Some(reason) = self.send_once().await? else {
                continue;
            };
            self.last_error = Some(reason);
            if self
                .config
                .min_isr_retries_max
                .is_some_and(|max| max < self.min_isr_rejections)
            {
                return Err(CliError::Failed(self.diagnose().await));
            }
            if retry.is_exhausted() {
                break;
            }
            retry.backoff_with_reason(async || self.diagnose().await).await;
            if let Ok(topic) = self.cluster.topic(&self.topic.name).await {
                *self.topic = topic;
            }
        }
        Ok(())
    }

    /// Explains why batches are still pending, naming the missing brokers if possible.
    async fn diagnose(&mut self) -> String {
        let name = &self.topic.name;
        let partition = self.pending.keys().next().copied().unwrap_or(-1);
        let Some(reason) = self.last_error.clone() else {
            return format!(
                "the leader of {name}-{partition} has not responded and may still write the records it \
                 was sent; run `millrace status` to see which brokers are down"
            );
        };
        match timeout(
            2 * METADATA_POLL_INTERVAL,
            unavailable::diagnose(self.cluster, name, partition),
        )
        .await
        {
            Ok(Some(unavailable)) if !reason.contains(&unavailable) => format!("{reason}: {unavailable}"),
            _ => reason,
        }
    }

    /// Sends the first batch of each partition to all leaders concurrently. Returns a reason if a retry is needed.
    async fn send_once(&mut self) -> Result<Option<String>, CliError> {
        let mut reason = None;
        let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
        for partition in self.pending.keys().copied() {
            match self.topic.leader(partition) {
                Some(leader) => by_leader.entry(leader).or_default().push(partition),
                None => reason = Some(no_leader_message(&self.topic.name, partition)),
            }
        }
        let mut tasks = FuturesUnordered::new();
        for (&leader, led) in &by_leader {
            let client = self.cluster.checkout(leader);
            let request = self.request(led);
            let task = async move {
                let mut client = client.await?;
                let response = if request.acks == Acks::None.wire_value() {
                    client.send_oneway(13, &request).await.map(|()| None)?
                } else {
                    Some(client.call(13, &request).await?.1)
                };
                Ok::<_, CliError>((client, response))
            };
            tasks.push(async move { (leader, task.await) });
        }
        while !by_leader.is_empty() {
            let (leader, task) = tokio::select! {
                Some(task) = tasks.next() => task,
                () = self.await_leader_change(&by_leader) => return Ok(Some("a leader stopped responding and has been replaced".to_owned())),
            };
            let led = by_leader.remove(&leader).unwrap_or_default();
            let problem = match task {
                Ok((client, response)) => {
                    self.cluster.checkin(leader, client);
                    self.handle_response(&led, response.as_ref()).await?
                }
                Err(error) if error.is_transient() => Some(self.handle_no_response(&led, &error).await?),
                Err(error) => return Err(error),
            };
            reason = reason.or(problem);
        }
        Ok(reason)
    }

    /// Returns when none of these brokers leads its partitions any more.
    async fn await_leader_change(&mut self, by_leader: &BTreeMap<i32, Vec<i32>>) {
        loop {
            sleep(METADATA_POLL_INTERVAL).await;
            if let Ok(now) = self.cluster.topic(&self.topic.name).await
                && by_leader
                    .iter()
                    .all(|(leader, led)| led.iter().all(|item| now.leader(*item) != Some(*leader)))
            {
                return;
            }
        }
    }

    fn request(&self, partitions: &[i32]) -> ProduceRequest {
        let partition = |index: &i32| PartitionProduceData {
            index: *index,
            records: Records::Bytes(self.pending[index][0].bytes.clone()),
        };
        ProduceRequest {
            transactional_id: None,
            acks: self.config.acks.wire_value(),
            timeout_ms: i32::try_from(PRODUCE_TIMEOUT.as_millis()).unwrap_or(i32::MAX),
            topic_data: vec![TopicProduceData {
                name: self.topic.name.clone(),
                topic_id: self.topic.id,
                partition_data: partitions.iter().map(partition).collect(),
            }],
        }
    }

    /// Records the written batches. Returns a reason if a retry is needed.
    async fn handle_response(
        &mut self,
        partitions: &[i32],
        response: Option<&ProduceResponse>,
    ) -> Result<Option<String>, CliError> {
        let Some(response) = response else {
            partitions
                .iter()
                .for_each(|partition| self.complete_batch(*partition, None));
            return Ok(None);
        };
        let mut results = response
            .responses
            .iter()
            .flat_map(|topic| &topic.partition_responses);
        if results.any(|result| result.error_code == ErrorCode::NOT_ENOUGH_REPLICAS) {
            self.min_isr_rejections += 1;
        }
        let mut reason = None;
        let mut too_large = Vec::new();
        for &partition in partitions {
            let what = format!("{}-{partition}", self.topic.name);
            let mut results = response
                .responses
                .iter()
                .flat_map(|topic| &topic.partition_responses);
            let Some(result) = results.find(|result| result.index == partition) else {
                reason = Some(format!("{what}: the broker returned an empty response"));
                continue;
            };
            match result.error_code {
                ErrorCode::NONE => self.complete_batch(partition, Some(result.base_offset)),
                // The batch was already written; only the response was lost.
                ErrorCode::DUPLICATE_SEQUENCE_NUMBER => self.complete_batch(partition, None),
                code @ (ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE) => {
                    too_large.push((partition, code))
                }
                code if code.is_retriable() && code != ErrorCode::CORRUPT_MESSAGE => {
                    reason = Some(format!("{what}: {code}"))
                }
                code => check_error(code, result.error_message.as_deref(), &what)?,
            }
        }
        for (partition, code) in too_large {
            if !self.split_batch(partition) {
                let limit = self.fetch_size_limit(code).await;
                return Err(self.too_large_error(partition, code, limit));
            }
        }
        Ok(reason)
    }

    /// Returns the reason for a retry after a missing response, or an error if the batch is too large ever to succeed.
    async fn handle_no_response(&mut self, partitions: &[i32], error: &CliError) -> Result<String, CliError> {
        let sizes = partitions
            .iter()
            .map(|item| (self.pending[item][0].bytes.len(), *item));
        let Some((size, partition)) = sizes.max().filter(|(size, _)| *size > DEFAULT_REQUEST_BYTES_MAX)
        else {
            return Ok(error.to_string());
        };
        match self.fetch_size_limit(ErrorCode::MESSAGE_TOO_LARGE).await {
            Some(limit) if size > limit => {
                Err(self.too_large_error(partition, ErrorCode::MESSAGE_TOO_LARGE, Some(limit)))
            }
            _ => Ok(format!(
                "the batch of {size} bytes may exceed socket.request.max.bytes: {error}"
            )),
        }
    }

    /// Splits the first batch of a partition in two. Returns false if it has a single record.
    fn split_batch(&mut self, partition: i32) -> bool {
        let queue = self.pending.entry(partition).or_default();
        let Some([first, second]) = queue[0].split() else {
            return false;
        };
        self.min_rejected_bytes = self
            .min_rejected_bytes
            .min(queue[0].bytes.len().max(queue[0].payload_bytes()));
        queue[0] = second;
        queue.push_front(first);
        true
    }

    /// Returns `None` on failure: a principal that may write may lack permission to describe configurations.
    async fn fetch_size_limit(&mut self, code: ErrorCode) -> Option<usize> {
        let names = [self.topic.name.clone()];
        let keys = [size_limit_key(code)];
        let configs = describe::topic_configs(self.cluster.any(), &names, Some(&keys))
            .await
            .ok()?;
        configs.get(&names[0])?.get(keys[0])?.value.as_ref()?.parse().ok()
    }

    fn too_large_error(&self, partition: i32, code: ErrorCode, limit: Option<usize>) -> CliError {
        let name = &self.topic.name;
        let key = size_limit_key(code);
        let batch = &self.pending[&partition][0];
        let origin = batch.records[0].origin;
        let alternative = match origin {
            Origin::CommandLine | Origin::Line(_) => "compress it with --compression, or ",
            Origin::Offset(_) => "",
        };
        let size = pluralize(batch.payload_bytes(), "byte");
        let sent = batch.bytes.len();
        let limit = limit.map_or_else(|| "less".to_owned(), |limit| limit.to_string());
        CliError::Failed(format!(
            "{name}-{partition}: {code}: {origin} has {size} ({sent} bytes as a batch), but {key} is \
             {limit}; {alternative}raise the limit with `millrace config set \
             topic:{name} {key}={sent}`"
        ))
    }

    /// Marks the first batch of a partition as written.
    fn complete_batch(&mut self, partition: i32, base_offset: Option<i64>) {
        let queue = self.pending.entry(partition).or_default();
        if let Some(batch) = queue.pop_front() {
            self.written.add(partition, &batch, base_offset);
        }
        if queue.is_empty() {
            self.pending.remove(&partition);
        }
    }
}

/// Returns the topic configuration key behind a size error.
const fn size_limit_key(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::RECORD_LIST_TOO_LARGE => "segment.bytes",
        _ => "max.message.bytes",
    }
}
