//! Fetches the records of a query, a little with each call, so that the caller can show the progress.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use crate::consume::aborted::AbortedTransactions;
use crate::consume::record::record_timestamp;
use crate::schema_cache::{SchemaCache, TopicPart};
use cli_client::TopicLeaders;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::errors::check_error;
use cli_client::fan_out::BrokerFanOut;
use cli_client::fetch::{FETCH_VERSION, FetchLimits, fetch_request};
use cli_client::offsets::{self, IsolationLevel, OffsetSpec, PartitionOffsets};
use cli_client::schemas::Registry;
use cli_client::unavailable::no_leader_message;
use cli_io::error::CliError;
use host::{Clock as _, OsClock};
use ids::Moment;
use schema_formats::framing::{Framed, RecordPart, SchemaId};
use wire::batch::{Batch, Batches, Record};
use wire::messages::fetch::PartitionData;

use super::query::{RecordQuery, SCANNED_BYTES_MAX, ScanMode};
use super::record::{ScannedRecord, SelectedRecord, TransactionState};
use super::selection::{Cursor, Selection};
use super::summary::Summary;
use crate::consume::Decoded;

/// The bytes that a page keeps of its records' values. A page with one record shows the most of it.
const PAGE_BYTES: usize = 1 << 20;
/// Limits the memory for a compressed record.
const RECORD_BYTES_MAX: usize = 32 << 20;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// A request starts no further fetch after this time.
const SLICE: Duration = Duration::from_millis(100);
/// A tail fetches at most this often, however many pages show it.
const TAIL_INTERVAL: Duration = Duration::from_secs(1);
const LIMITS: FetchLimits = FetchLimits {
    max_wait_ms: 0,
    partition_bytes: 256 << 10,
    response_bytes: 2 << 20,
};
/// The number of fetches without a record, after which a partition counts as unreadable. A leader may have to read the
/// object store first.
const EMPTY_FETCHES_MAX: u32 = 100;
const EMPTY_FETCH_BACKOFF: Duration = Duration::from_millis(50);

/// The receiver of all matches of a scan.
pub trait MatchSink {
    /// Takes a record. The scan waits meanwhile.
    ///
    /// # Errors
    /// The record's partition is not read further.
    fn write(
        &mut self,
        topic: &str,
        record: &ScannedRecord<'_>,
    ) -> impl Future<Output = Result<(), CliError>>;

    /// Returns true if the scan should end.
    fn is_full(&self) -> bool {
        false
    }
}

/// A query in progress.
#[derive(Debug)]
pub struct Scan<S> {
    pub selection: Selection<SelectedRecord>,
    /// The reasons why partitions could not be read.
    pub problems: BTreeMap<i32, String>,
    /// The partitions that have reached an open transaction, with their last stable offsets.
    pub blocked: BTreeMap<i32, i64>,
    /// The records that a tail has left out because it could not keep up.
    pub skipped: i64,

    /// The reason why records that name a schema are shown and searched as bytes.
    pub schema_problem: Option<String>,
    /// A sink or a summary gets every match instead of the page, and has no limit.
    pub sink: Option<S>,
    pub summary: Option<Summary>,
    /// The values that name a schema, and could not be decoded.
    pub undecoded_values: u64,
    schemas: SchemaCache,
    query: RecordQuery,
    brokers: BrokerFanOut,
    topic: TopicLeaders,
    empty_fetches: u32,
    clock: OsClock,
    fetched_at: Option<Moment>,
}

impl<S: MatchSink> Scan<S> {
    /// Looks up the offsets at which the partitions start.
    ///
    /// # Errors
    /// Fails if no broker responds, or the topic or the partition does not exist or is not authorized.
    pub async fn start(
        conn_config: &ConnectionConfig,
        query: RecordQuery,
        sink: Option<S>,
    ) -> Result<Self, CliError> {
        let mut brokers = BrokerFanOut::connect(conn_config, REQUEST_TIMEOUT).await?;
        let topic = brokers.cluster.topic(&query.topic).await?;
        query
            .partition
            .map_or(Ok(()), |only| topic.check_partition(only))?;
        let mut scan = Self {
            selection: Selection::new(query.mode, query.count),
            problems: BTreeMap::new(),
            blocked: BTreeMap::new(),
            skipped: 0,
            sink,
            summary: query.wants_summary.then(Summary::default),
            undecoded_values: 0,
            schemas: SchemaCache::new(
                query.schema_context.as_deref(),
                "name the context in the field Schema context, or with --schema-context",
            ),
            schema_problem: None,
            query,
            brokers,
            topic,
            empty_fetches: 0,
            clock: OsClock::new(),
            fetched_at: None,
        };
        scan.add_cursors().await?;
        Ok(scan)
    }

    /// Adds a cursor for each wanted partition that has none.
    async fn add_cursors(&mut self) -> Result<(), CliError> {
        let is_wanted = |partition: &i32| {
            self.query.partition.is_none_or(|only| only == *partition)
                && !self.selection.cursors.contains_key(partition)
        };
        let partitions: Vec<i32> = self.topic.leaders.keys().copied().filter(is_wanted).collect();
        let spec = match self.query.mode {
            ScanMode::From(spec) => spec,
            ScanMode::Newest | ScanMode::Tail => OffsetSpec::Latest,
        };
        let cluster = &mut self.brokers.cluster;
        let mut ends = BTreeMap::new();
        // Timestamps need not rise with the offsets, so a scan up to a time reads to the end.
        match (self.query.mode, self.query.until) {
            (ScanMode::Tail, _) | (_, None) | (ScanMode::From(_), Some(OffsetSpec::Timestamp(_))) => {}
            (_, Some(until)) => ends = offsets::try_resolve(cluster, &self.topic, &partitions, until).await?,
        }
        for (partition, offsets) in offsets::try_resolve(cluster, &self.topic, &partitions, spec).await? {
            match (offsets, ends.remove(&partition).transpose()) {
                (Ok(offsets), Ok(until)) => {
                    let range =
                        self.range(partition, offsets, until.map_or(i64::MAX, |until| until.resolved));
                    self.selection.add_partition(partition, range, partitions.len());
                }
                (Err(reason), _) | (_, Err(reason)) => {
                    self.problems.insert(partition, reason);
                }
            }
        }
        Ok(())
    }

    fn range(&self, partition: i32, offsets: PartitionOffsets, until: i64) -> Range<i64> {
        let clamp = |offset: i64| offsets.start.max(offsets.end.min(until).min(offset));
        let position = clamp(*self.query.resume.get(&partition).unwrap_or(&offsets.resolved));
        match self.query.mode {
            ScanMode::Newest => offsets.start..position,
            ScanMode::From(_) => position..clamp(i64::MAX),
            ScanMode::Tail => position..i64::MAX,
        }
    }

    /// Returns true if the scan ends before its range does.
    pub fn is_at_limit(&self) -> bool {
        match &self.sink {
            Some(sink) => sink.is_full(),
            None => self.summary.is_none() && self.selection.is_at_limit(),
        }
    }

    fn is_unstable(&self, partition: i32, offset: i64) -> bool {
        self.blocked
            .get(&partition)
            .is_some_and(|stable_end| *stable_end <= offset)
    }

    fn is_tail(&self) -> bool {
        self.query.mode == ScanMode::Tail
    }

    /// Returns true if nothing more will be read.
    pub fn is_finished(&self) -> bool {
        !self.is_tail() && (self.is_at_limit() || self.readable().next().is_none())
    }

    fn readable(&self) -> impl Iterator<Item = (i32, &Cursor<SelectedRecord>)> {
        let open = self
            .selection
            .cursors
            .iter()
            .filter(|(partition, cursor)| cursor.is_open() && !self.problems.contains_key(partition));
        open.map(|(partition, cursor)| (*partition, cursor))
    }

    /// Reads for a short time.
    ///
    /// # Errors
    /// Fails if a tail cannot look up the leaders, or its topic has been replaced.
    pub async fn advance(&mut self) -> Result<(), CliError> {
        let started = self.clock.now();
        if !self.is_tail() {
            while !self.is_finished() && self.clock.now().since(started) < SLICE {
                self.fetch_round().await;
            }
        } else if self
            .fetched_at
            .is_none_or(|last| started.since(last) >= TAIL_INTERVAL)
        {
            self.fetched_at = Some(started);
            self.recover().await?;
            self.selection.round += 1;
            self.fetch(IsolationLevel::ReadCommitted).await;
        }
        Ok(())
    }

    /// Looks up the leaders again, so that the partitions with problems are tried again.
    ///
    /// # Errors
    /// Fails if no broker responds, or the topic has been replaced.
    pub async fn recover(&mut self) -> Result<(), CliError> {
        if self.problems.is_empty() {
            return Ok(());
        }
        self.brokers.forget_unreachable();
        let topic = self.brokers.cluster.topic(&self.query.topic).await?;
        if topic.id != self.topic.id {
            return Err(CliError::Failed(format!(
                "topic {} was deleted and created again",
                topic.name
            )));
        }
        self.topic = topic;
        let failed = Vec::from_iter(std::mem::take(&mut self.problems).into_keys());
        if let ScanMode::From(_) = self.query.mode {
            // The retention may have overtaken the scan.
            let cluster = &mut self.brokers.cluster;
            for (partition, found) in
                offsets::try_resolve(cluster, &self.topic, &failed, OffsetSpec::Earliest).await?
            {
                if let (Some(cursor), Ok(found)) = (self.selection.cursors.get_mut(&partition), found) {
                    cursor.skip_to(found.start);
                }
            }
        }
        self.add_cursors().await
    }

    /// Only `read_committed` reports which transactions were aborted, and only `read_uncommitted` goes past an open one.
    async fn fetch_round(&mut self) {
        let progress = |scan: &Self| {
            (
                scan.selection
                    .cursors
                    .values()
                    .map(|cursor| cursor.position)
                    .collect::<Vec<_>>(),
                scan.blocked.clone(),
            )
        };
        let before = progress(self);
        self.fetch(IsolationLevel::ReadCommitted).await;
        self.fetch(IsolationLevel::ReadUncommitted).await;
        if progress(self) != before || self.is_finished() {
            self.empty_fetches = 0;
            return;
        }
        self.empty_fetches += 1;
        tokio::time::sleep(EMPTY_FETCH_BACKOFF).await;
        if self.empty_fetches >= EMPTY_FETCHES_MAX {
            let reason = |(partition, cursor): (i32, &Cursor<SelectedRecord>)| {
                (
                    partition,
                    format!(
                        "{}-{partition}: the leader returns no record at offset {}",
                        self.topic.name, cursor.position
                    ),
                )
            };
            let stuck: Vec<_> = self.readable().map(reason).collect();
            self.problems.extend(stuck);
        }
    }

    async fn fetch(&mut self, isolation: IsolationLevel) {
        self.schemas.forget_contexts();
        let wants_blocked = isolation == IsolationLevel::ReadUncommitted;
        let mut by_leader: BTreeMap<Option<i32>, BTreeMap<i32, i64>> = BTreeMap::new();
        for (partition, cursor) in self.readable() {
            if self.is_tail() || self.is_unstable(partition, cursor.position) == wants_blocked {
                by_leader
                    .entry(self.topic.leader(partition))
                    .or_default()
                    .insert(partition, cursor.position);
            }
        }
        for partition in by_leader.remove(&None).unwrap_or_default().into_keys() {
            self.problems
                .insert(partition, no_leader_message(&self.topic.name, partition));
        }
        let topic = &self.topic;
        let cursors = &self.selection.cursors;
        let round = self.selection.round as usize;
        let send = async |leader, client: &mut Client| {
            let mut request = fetch_request(topic, &by_leader[&Some(leader)], isolation, LIMITS);
            // Only the first partitions are served when the response fills up, so they take turns in a tail,
            // and after each window of a backward search.
            let partitions = &mut request.topics[0].partitions;
            let first = round % partitions.len();
            partitions.rotate_left(first);
            partitions.sort_by_key(|fetched| cursors[&fetched.partition].finished_windows);
            let (_, response) = client.call(FETCH_VERSION, &request).await?;
            check_error(response.error_code, None, &topic.name).map(|()| response.responses)
        };
        let leaders: BTreeSet<i32> = by_leader.keys().flatten().copied().collect();
        for (leader, result) in self.brokers.call_each(leaders, send).await {
            match result {
                Ok(topics) => {
                    for data in topics.iter().flat_map(|topic| &topic.partitions) {
                        if let Err(error) = self.read_partition(data, isolation).await {
                            self.problems.insert(data.partition_index, error.to_string());
                        }
                    }
                }
                Err(reason) => self.problems.extend(
                    by_leader[&Some(leader)]
                        .keys()
                        .map(|partition| (*partition, reason.clone())),
                ),
            }
        }
    }

    async fn read_partition(
        &mut self,
        data: &PartitionData,
        isolation: IsolationLevel,
    ) -> Result<(), CliError> {
        let partition = data.partition_index;
        let is_stable = isolation == IsolationLevel::ReadCommitted;
        let what = format!("{}-{partition}", self.topic.name);
        if self.is_tail() && data.error_code == wire::ErrorCode::OFFSET_OUT_OF_RANGE {
            self.selection.cursors.remove(&partition);
        }
        check_error(data.error_code, None, &what)?;
        let Some(position) = self
            .selection
            .cursors
            .get(&partition)
            .map(|cursor| cursor.position)
        else {
            return Ok(());
        };
        let is_blocked = (0..=position).contains(&data.last_stable_offset)
            && data.last_stable_offset < data.high_watermark;
        if is_blocked {
            self.blocked.insert(partition, data.last_stable_offset);
        } else if self.is_unstable(partition, position) {
            self.blocked.remove(&partition);
        }
        if !is_stable && !is_blocked {
            return Ok(());
        }
        let mut aborted = AbortedTransactions::from_response(data);
        let mut is_empty = true;
        for batch in Batches::new(data.records.bytes().cloned().unwrap_or_default()) {
            let batch = batch.map_err(|error| self.corrupt(partition, position, error))?;
            let state = match (is_stable, aborted.is_aborted(&batch.header)) {
                (false, _) => TransactionState::Pending,
                (true, true) => TransactionState::Aborted,
                (true, false) => TransactionState::Committed,
            };
            let transaction = batch.header.attributes.is_transactional().then_some(state);
            self.read_batch(partition, &batch, transaction).await?;
            is_empty = false;
            if self.is_at_limit() || !self.selection.cursors[&partition].is_open() {
                break;
            }
        }
        self.selection.move_window(partition);
        if self.is_tail() && !is_empty {
            self.skip_backlog(partition, data.last_stable_offset);
        }
        // All pages share this thread.
        tokio::task::yield_now().await;
        Ok(())
    }

    async fn read_batch(
        &mut self,
        partition: i32,
        batch: &Batch,
        transaction: Option<TransactionState>,
    ) -> Result<(), CliError> {
        let header = &batch.header;
        let stream = batch
            .check()
            .and_then(|_| batch.stream(SCANNED_BYTES_MAX as usize));
        let mut stream = stream
            .map_err(|error| self.corrupt(partition, header.base_offset, error))?
            .with_max_record_size(RECORD_BYTES_MAX);
        while let Some(next) = stream.next_with_bytes()
            && !header.attributes.is_control()
        {
            let (raw, bytes) = next.map_err(|error| self.corrupt(partition, header.base_offset, error))?;
            let offset = header.base_offset.saturating_add(raw.offset_delta.into());
            let timestamp = record_timestamp(header, raw.timestamp_delta);
            let Some(key) = self.selection.advance(partition, offset, timestamp, bytes.len()) else {
                continue;
            };
            if !self.query.is_in_time(timestamp) {
                continue;
            }
            let mut json = Vec::from_iter(self.decode(&raw, RecordPart::Key).await);
            // Decoding takes most of the time.
            if self.summary.is_none() || !self.query.filter.is_empty() {
                json.extend(self.decode(&raw, RecordPart::Value).await);
            }
            let record = ScannedRecord {
                partition,
                offset,
                timestamp,
                transaction,
                raw,
                json,
            };
            if !self.query.filter.matches(&record.decoded()) {
                continue;
            }
            match (&mut self.sink, &mut self.summary) {
                (_, Some(summary)) => summary.add(&record),
                (Some(sink), None) => sink.write(&self.topic.name, &record).await?,
                (None, None) => self
                    .selection
                    .offer(key, record.select(PAGE_BYTES / self.query.count)),
            }
        }
        if let Some(cursor) = self.selection.cursors.get_mut(&partition) {
            cursor.skip_to(header.last_offset().saturating_add(1));
        }
        Ok(())
    }

    fn corrupt(&self, partition: i32, offset: i64, error: impl std::fmt::Display) -> CliError {
        CliError::Failed(format!(
            "{}-{partition} cannot be read after offset {offset}: {error}",
            self.topic.name
        ))
    }

    async fn decode(&mut self, record: &Record<'_>, part: RecordPart) -> Option<Decoded> {
        let headers = record.headers.map(|header| (header.key, header.value));
        let framed = Framed::find(part, part.select(record.key, record.value)?, headers)?;
        let place = TopicPart {
            topic: &self.topic.name,
            part,
        };
        if self.schemas.lacks(place, framed.id) {
            Box::pin(self.load_schema(part, framed.id)).await;
        }
        let place = TopicPart {
            topic: &self.topic.name,
            part,
        };
        let Ok(value) = self.schemas.decode(place, framed) else {
            self.undecoded_values += u64::from(part == RecordPart::Value);
            return None;
        };
        Some(Decoded {
            part,
            id: framed.id,
            json: value.text,
            message: value.message,
        })
    }

    async fn load_schema(&mut self, part: RecordPart, id: SchemaId) {
        let place = TopicPart {
            topic: &self.topic.name,
            part,
        };
        let mut registry = Registry(self.brokers.cluster.any());
        let problem = match self.schemas.load(&mut registry, place, id).await {
            Ok(ambiguity) => ambiguity,
            Err(error) => {
                self.schemas.give_up(place, id, error.to_string());
                (!matches!(error, CliError::NoSchemaRegistry)).then(|| error.to_string())
            }
        };
        if let Some(reason) = problem {
            self.schema_problem = Some(format!("Records with schema {id} are not decoded: {reason}"));
        }
    }

    /// A tail shows what is new, so it skips ahead if one fetch has not reached the end.
    fn skip_backlog(&mut self, partition: i32, stable_end: i64) {
        if let Some(cursor) = self.selection.cursors.get_mut(&partition) {
            let skipped = (stable_end - self.query.count as i64 - cursor.position).max(0);
            cursor.position += skipped;
            self.skipped += skipped;
        }
    }
}
