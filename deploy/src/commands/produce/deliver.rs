//! Batches to the leaders of their partitions, again and again until each is written or refused for good.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use serde::Serialize;
use tokio::time::{sleep, timeout};
use wire::messages::produce::{PartitionProduceData, TopicProduceData};
use wire::messages::{ProduceRequest, ProduceResponse};
use wire::{ErrorCode, Records};

use super::args::ProduceArgs;
use super::rounds::Ready;
use crate::cluster::again::Again;
use crate::cluster::refusal::refuse;
use crate::cluster::shortage::{self, no_leader};
use crate::cluster::{Cluster, Topic, ask};
use crate::commands::options::Acks;
use crate::outcome::Failure;
use crate::terminal::table::counted;

/// How long a leader may wait for its replicas.
const REPLICAS_TIMEOUT: Duration = Duration::from_secs(30);

/// The pause before batches are sent again: doubled each time up to the second.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// How often others are asked whether a silent leader still leads, and how long for what explains a failure.
const GLANCE: Duration = Duration::from_secs(1);

/// Kafka's default of `socket.request.max.bytes`. To a larger request a broker gives no answer: it hangs up.
const REQUEST_BYTES_USUAL: usize = 100 << 20;

/// What one partition got. Offsets are absent where no broker told them, with acks=0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct PartitionWritten {
    partition: i32,
    records: u64,
    first_offset: Option<i64>,
    last_offset: Option<i64>,
}

/// The way of a topic's batches.
#[derive(Debug)]
pub struct Delivery {
    cluster: Cluster,
    topic: Topic,
    acks: Acks,
    limit: Duration,
    patience: Duration,
    /// What is not written yet, by partition, in order.
    left: BTreeMap<i32, VecDeque<Ready>>,
    /// Why, as far as it was said or seen.
    why: Option<String>,
    /// The size of the smallest batch that was too large.
    pub refused_bytes: usize,
    /// What every partition got.
    pub written: BTreeMap<i32, PartitionWritten>,
}

/// The time is over.
pub fn late(limit: Duration, why: &str) -> Failure {
    Failure::Refused(format!("not written within {} s: {why}", limit.as_secs_f64()))
}

impl Delivery {
    /// Over these connections, with these acks, as long as the options allow.
    pub fn new(cluster: Cluster, topic: Topic, args: &ProduceArgs) -> Self {
        Self {
            cluster,
            topic,
            acks: args.acks,
            limit: args.timeout,
            patience: args.patience(),
            left: BTreeMap::new(),
            why: None,
            refused_bytes: usize::MAX,
            written: BTreeMap::new(),
        }
    }

    /// Comes back when all of these are written, one for a partition at most.
    ///
    /// # Errors
    /// When one is refused for good, or not written in time.
    pub async fn send(&mut self, batches: Vec<Ready>) -> Result<(), Failure> {
        self.left = batches
            .into_iter()
            .map(|ready| (ready.partition, [ready].into()))
            .collect();
        self.why = None;
        timeout(self.patience, self.insist()).await.unwrap_or(Ok(()))?;
        match self.left.is_empty() {
            true => Ok(()),
            false => Err(late(self.limit, &self.explained().await)),
        }
    }

    async fn insist(&mut self) -> Result<(), Failure> {
        let mut again = Again::every(BACKOFF.0).slower_up_to(BACKOFF.1).within(self.limit);
        while !self.left.is_empty() {
            let Some(why) = self.attempt().await? else {
                continue;
            };
            self.why = Some(why);
            if again.is_over() {
                break;
            }
            again.after(async || self.explained().await).await;
            if let Ok(topic) = self.cluster.topic(&self.topic.name).await {
                self.topic = topic;
            }
        }
        Ok(())
    }

    /// Why batches are left, with who is missing where that can be seen.
    async fn explained(&mut self) -> String {
        let (name, partition) = (&self.topic.name, self.left.keys().next().copied().unwrap_or(-1));
        let Some(why) = self.why.clone() else {
            return format!(
                "the leader of {name}-{partition} has not answered, and may still write what it was sent; `millrace status` shows who is missing"
            );
        };
        match timeout(2 * GLANCE, shortage::of(&mut self.cluster, name, partition)).await {
            Ok(Some(short)) if !why.contains(&short) => format!("{why}: {short}"),
            _ => why,
        }
    }

    /// Sends the first batch of each partition, to all leaders at once. Gives a reason where something must be sent again.
    async fn attempt(&mut self) -> Result<Option<String>, Failure> {
        let mut why = None;
        let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
        for partition in self.left.keys().copied() {
            match self.topic.leader(partition) {
                Some(leader) => by_leader.entry(leader).or_default().push(partition),
                None => why = Some(no_leader(&self.topic.name, partition)),
            }
        }
        let mut turns = FuturesUnordered::new();
        for (&leader, led) in &by_leader {
            let (client, request) = (self.cluster.take(leader), self.request(led));
            let turn = async move {
                let mut client = client.await?;
                let answer = match request.acks == Acks::None.number() {
                    true => client.tell(13, &request).await.map(|()| None)?,
                    false => Some(client.ask(13, &request).await?.1),
                };
                Ok::<_, Failure>((client, answer))
            };
            turns.push(async move { (leader, turn.await) });
        }
        while !by_leader.is_empty() {
            let (leader, turn) = tokio::select! {
                Some(turn) = turns.next() => turn,
                () = self.deposed(&by_leader) => return Ok(Some("a leader was silent, and leads no more".to_owned())),
            };
            let led = by_leader.remove(&leader).unwrap_or_default();
            let trouble = match turn {
                Ok((client, answer)) => {
                    self.cluster.give_back(leader, client);
                    self.judge(&led, answer.as_ref()).await?
                }
                Err(failure) if failure.is_passing() => Some(self.unanswered(&led, &failure).await?),
                Err(failure) => return Err(failure),
            };
            why = why.or(trouble);
        }
        Ok(why)
    }

    /// Comes back when none of these leaders leads its partitions any more.
    async fn deposed(&mut self, by_leader: &BTreeMap<i32, Vec<i32>>) {
        loop {
            sleep(GLANCE).await;
            if let Ok(now) = self.cluster.topic(&self.topic.name).await
                && by_leader
                    .iter()
                    .all(|(leader, led)| led.iter().all(|one| now.leader(*one) != Some(*leader)))
            {
                return;
            }
        }
    }

    fn request(&self, partitions: &[i32]) -> ProduceRequest {
        let partition = |index: &i32| PartitionProduceData {
            index: *index,
            records: Records::Bytes(self.left[index][0].batch.clone()),
        };
        ProduceRequest {
            transactional_id: None,
            acks: self.acks.number(),
            timeout_ms: i32::try_from(REPLICAS_TIMEOUT.as_millis()).unwrap_or(i32::MAX),
            topic_data: vec![TopicProduceData {
                name: self.topic.name.clone(),
                topic_id: self.topic.id,
                partition_data: partitions.iter().map(partition).collect(),
            }],
        }
    }

    /// Counts what was written. Gives a reason where something must be sent again.
    async fn judge(
        &mut self,
        partitions: &[i32],
        answer: Option<&ProduceResponse>,
    ) -> Result<Option<String>, Failure> {
        let Some(answer) = answer else {
            partitions
                .iter()
                .for_each(|partition| self.count(*partition, None));
            return Ok(None);
        };
        let (mut why, mut too_large) = (None, Vec::new());
        for &partition in partitions {
            let what = format!("{}-{partition}", self.topic.name);
            let mut results = answer
                .responses
                .iter()
                .flat_map(|topic| &topic.partition_responses);
            let Some(result) = results.find(|result| result.index == partition) else {
                why = Some(format!("{what}: the answer is empty"));
                continue;
            };
            match result.error_code {
                ErrorCode::NONE => self.count(partition, Some(result.base_offset)),
                // It is there already: only the answer was lost.
                ErrorCode::DUPLICATE_SEQUENCE_NUMBER => self.count(partition, None),
                code @ (ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE) => {
                    too_large.push((partition, code))
                }
                code if code.is_retriable() && code != ErrorCode::CORRUPT_MESSAGE => {
                    why = Some(format!("{what}: {code}"))
                }
                code => refuse(code, result.error_message.as_deref(), &what)?,
            }
        }
        for (partition, code) in too_large {
            if !self.halve(partition) {
                let limit = self.limit_of(code).await;
                return Err(self.too_large(partition, code, limit));
            }
        }
        Ok(why)
    }

    /// Why a leader gave no answer, unless it never will.
    async fn unanswered(&mut self, partitions: &[i32], failure: &Failure) -> Result<String, Failure> {
        let sizes = partitions.iter().map(|one| (self.left[one][0].batch.len(), *one));
        let Some((size, partition)) = sizes.max().filter(|(size, _)| REQUEST_BYTES_USUAL < *size) else {
            return Ok(failure.to_string());
        };
        match self.limit_of(ErrorCode::MESSAGE_TOO_LARGE).await {
            Some(limit) if limit < size => {
                Err(self.too_large(partition, ErrorCode::MESSAGE_TOO_LARGE, Some(limit)))
            }
            _ => Ok(format!(
                "{size} bytes may be more than socket.request.max.bytes: {failure}"
            )),
        }
    }

    /// Makes two of the first batch of a partition, unless it is one record.
    fn halve(&mut self, partition: i32) -> bool {
        let queue = self.left.entry(partition).or_default();
        let Some([first, second]) = queue[0].halves() else {
            return false;
        };
        self.refused_bytes = self
            .refused_bytes
            .min(queue[0].batch.len().max(queue[0].plain_bytes));
        queue[0] = second;
        queue.push_front(first);
        true
    }

    /// Not everybody who may write may ask for it.
    async fn limit_of(&mut self, code: ErrorCode) -> Option<usize> {
        let (names, keys) = ([self.topic.name.clone()], [key_of(code)]);
        let configs = ask::topic_configs(self.cluster.any(), &names, Some(&keys))
            .await
            .ok()?;
        configs.get(&names[0])?.get(keys[0])?.value.as_ref()?.parse().ok()
    }

    fn too_large(&self, partition: i32, code: ErrorCode, limit: Option<usize>) -> Failure {
        let (name, key, ready) = (&self.topic.name, key_of(code), &self.left[&partition][0]);
        let (line, size, sent) = (
            ready.lines[0],
            counted(ready.plain_bytes, "byte"),
            ready.batch.len(),
        );
        let limit = limit.map_or_else(|| "less".to_owned(), |limit| limit.to_string());
        Failure::Refused(format!(
            "{name}-{partition}: {code}: line {line} has {size}, {sent} as it is sent, and {key} is {limit}; compress it with \
             --compression, or allow it with `millrace config set topic:{name} {key}={sent}`"
        ))
    }

    /// The first batch of a partition is written.
    fn count(&mut self, partition: i32, base_offset: Option<i64>) {
        let queue = self.left.entry(partition).or_default();
        let records = queue.pop_front().map_or(0, |ready| ready.lines.len());
        if queue.is_empty() {
            self.left.remove(&partition);
        }
        let none = PartitionWritten {
            partition,
            records: 0,
            first_offset: None,
            last_offset: None,
        };
        let written = self.written.entry(partition).or_insert(none);
        written.records += records as u64;
        if let Some(base) = base_offset.filter(|base| 0 <= *base) {
            written.first_offset = written.first_offset.or(Some(base));
            written.last_offset = Some(base + records as i64 - 1);
        }
    }
}

/// The key of a topic behind a refusal for size.
const fn key_of(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::RECORD_LIST_TOO_LARGE => "segment.bytes",
        _ => "max.message.bytes",
    }
}
