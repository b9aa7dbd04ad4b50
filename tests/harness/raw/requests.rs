//! The few requests that the tests send by hand, in the last versions before the compact encoding.

use anyhow::{Result, ensure};

use super::Connection;
use super::bytes::{Reader, Writer};

/// Error codes that tests look for, as Kafka numbers them.
pub mod code {
    pub const NONE: i16 = 0;
    pub const OFFSET_OUT_OF_RANGE: i16 = 1;
    pub const CORRUPT_MESSAGE: i16 = 2;
    pub const UNKNOWN_TOPIC_OR_PARTITION: i16 = 3;
    pub const LEADER_NOT_AVAILABLE: i16 = 5;
    pub const NOT_LEADER_OR_FOLLOWER: i16 = 6;
    pub const REQUEST_TIMED_OUT: i16 = 7;
    pub const MESSAGE_TOO_LARGE: i16 = 10;
    pub const OFFSET_METADATA_TOO_LARGE: i16 = 12;
    pub const COORDINATOR_LOAD_IN_PROGRESS: i16 = 14;
    pub const COORDINATOR_NOT_AVAILABLE: i16 = 15;
    pub const NOT_COORDINATOR: i16 = 16;
    pub const INVALID_TOPIC_EXCEPTION: i16 = 17;
    pub const NOT_ENOUGH_REPLICAS: i16 = 19;
    pub const NOT_ENOUGH_REPLICAS_AFTER_APPEND: i16 = 20;
    pub const INVALID_REQUIRED_ACKS: i16 = 21;
    pub const REBALANCE_IN_PROGRESS: i16 = 27;
    pub const INVALID_TIMESTAMP: i16 = 32;
    pub const UNSUPPORTED_VERSION: i16 = 35;
    pub const TOPIC_ALREADY_EXISTS: i16 = 36;
    pub const INVALID_PARTITIONS: i16 = 37;
    pub const INVALID_REPLICA_ASSIGNMENT: i16 = 39;
    pub const INVALID_CONFIG: i16 = 40;
    pub const INVALID_REQUEST: i16 = 42;
    pub const POLICY_VIOLATION: i16 = 44;
    pub const DUPLICATE_SEQUENCE_NUMBER: i16 = 46;
    pub const OUT_OF_ORDER_SEQUENCE_NUMBER: i16 = 45;
    pub const TRANSACTIONAL_ID_AUTHORIZATION_FAILED: i16 = 53;
    pub const FENCED_LEADER_EPOCH: i16 = 74;
    pub const UNKNOWN_LEADER_EPOCH: i16 = 75;
    pub const OFFSET_NOT_AVAILABLE: i16 = 78;
    pub const PREFERRED_LEADER_NOT_AVAILABLE: i16 = 80;
    pub const ELIGIBLE_LEADERS_NOT_AVAILABLE: i16 = 83;
    pub const ELECTION_NOT_NEEDED: i16 = 84;
    pub const INVALID_RECORD: i16 = 87;
}

/// An API key with its first and last version.
pub type ApiVersion = (i16, i16, i16);

/// One partition, as Metadata shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    pub error: i16,
    pub index: i32,
    /// −1 without a leader.
    pub leader: i32,
    /// Grows with every election.
    pub leader_epoch: i32,
    /// Assigned replicas, preferred first.
    pub replicas: Vec<i32>,
    /// The ISR, sorted.
    pub isr: Vec<i32>,
}

/// One topic, as Metadata shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    pub error: i16,
    pub name: String,
    /// Its partitions, sorted.
    pub partitions: Vec<Partition>,
}

/// A Metadata response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Metadata {
    /// Ids and addresses of the brokers that are not fenced, sorted.
    pub brokers: Vec<(i32, String)>,
    pub cluster_id: String,
    /// The topics that were requested.
    pub topics: Vec<Topic>,
}

/// The Produce result of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProduceResult {
    pub index: i32,
    pub error: i16,
    /// Offset of the first record, −1 with an error.
    pub base_offset: i64,
    /// −1 unless the broker stamped the records.
    pub log_append_time: i64,
    /// The rejected records, with the reason.
    pub record_errors: Vec<(i32, String)>,
}

/// The Fetch result of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchResult {
    pub error: i16,
    pub high_watermark: i64,
    /// First offset that is still there.
    pub log_start_offset: i64,
    /// The replica at which to read instead, or −1.
    pub preferred_read_replica: i32,
    /// The batches.
    pub records: Vec<u8>,
}

/// A topic to create.
#[derive(Clone, Debug)]
pub struct NewTopic {
    pub name: String,
    /// −1 leaves it to the broker or to `assignment`.
    pub partitions: i32,
    /// −1 leaves it to the broker or to `assignment`.
    pub replication_factor: i16,
    /// Replicas by partition; empty leaves the choice to the cluster.
    pub assignment: Vec<(i32, Vec<i32>)>,
    pub configs: Vec<(String, String)>,
}

impl NewTopic {
    /// Creates a topic description with these partition and replica counts.
    pub fn new(name: &str, partitions: i32, replication_factor: i16) -> NewTopic {
        NewTopic {
            name: name.to_owned(),
            partitions,
            replication_factor,
            assignment: Vec::new(),
            configs: Vec::new(),
        }
    }

    /// Adds a configuration.
    pub fn with(mut self, key: &str, value: &str) -> NewTopic {
        self.configs.push((key.to_owned(), value.to_owned()));
        self
    }

    /// Sets the replicas of each partition.
    pub fn assigned(mut self, assignment: &[(i32, &[i32])]) -> NewTopic {
        self.partitions = -1;
        self.replication_factor = -1;
        self.assignment = assignment
            .iter()
            .map(|(index, replicas)| (*index, replicas.to_vec()))
            .collect();
        self
    }
}

fn ids(reader: &mut Reader<'_>) -> Result<Vec<i32>> {
    reader.list(Reader::i32)
}

impl Connection {
    /// Sends Metadata v8 for `topics`, or for all topics if it is `None`. Creates nothing.
    pub fn metadata(&mut self, topics: Option<&[&str]>) -> Result<Metadata> {
        let mut body = Writer::new();
        match topics {
            None => body.i32(-1),
            Some(names) => names
                .iter()
                .fold(body.count(names.len()), |body, name| body.string(name)),
        };
        body.i8(0).i8(0).i8(0);
        let response = self.request(3, 8, body.bytes())?;
        let mut reader = Reader::new(&response);
        reader.i32()?;
        let mut brokers = reader.list(|reader| {
            let (id, host, port) = (reader.i32()?, reader.string()?, reader.i32()?);
            reader.string()?;
            Ok((id, format!("{host}:{port}")))
        })?;
        brokers.sort();
        let cluster_id = reader.string()?;
        reader.i32()?;
        let topics = reader.list(topic)?;
        reader.i32()?;
        reader.end()?;
        Ok(Metadata {
            brokers,
            cluster_id,
            topics,
        })
    }

    /// Sends Produce v8 to one partition without waiting for the response.
    pub fn send_produce(&mut self, topic: &str, index: i32, acks: i16, records: &[u8]) -> Result<i32> {
        self.send(0, 8, produce_body(acks, &[(topic, index, records)]).bytes())
    }

    /// Produce v8 of `records` to one partition.
    pub fn produce(&mut self, topic: &str, index: i32, acks: i16, records: &[u8]) -> Result<ProduceResult> {
        let mut responses = self.produce_many(acks, &[(topic, index, records)])?;
        ensure!(
            responses.len() == 1,
            "{} answers to one partition",
            responses.len()
        );
        Ok(responses.remove(0))
    }

    /// Sends Produce v8 to several partitions of one topic. The results are sorted by partition.
    pub fn produce_many(&mut self, acks: i16, parts: &[(&str, i32, &[u8])]) -> Result<Vec<ProduceResult>> {
        let response = self.request(0, 8, produce_body(acks, parts).bytes())?;
        let mut reader = Reader::new(&response);
        let mut responses = reader.partitions(|reader| {
            let index = reader.i32()?;
            let (error, base_offset, log_append_time) = (reader.i16()?, reader.i64()?, reader.i64()?);
            reader.i64()?;
            let record_errors = reader.list(|reader| Ok((reader.i32()?, reader.string()?)))?;
            reader.string()?;
            Ok(ProduceResult {
                index,
                error,
                base_offset,
                log_append_time,
                record_errors,
            })
        })?;
        reader.i32()?;
        reader.end()?;
        responses.sort_by_key(|response| response.index);
        Ok(responses)
    }

    /// Sends one Produce request for each batch, and leaves the responses unread.
    pub fn send_produce_requests(&mut self, topic: &str, index: i32, batches: &[&[u8]]) -> Result<()> {
        for batch in batches {
            self.send(0, 8, produce_body(-1, &[(topic, index, batch)]).bytes())?;
        }
        Ok(())
    }

    /// Fetch v11 from one partition, without a session; waits at most `wait_ms` for `min_bytes`.
    pub fn fetch(
        &mut self,
        topic: &str,
        index: i32,
        offset: i64,
        limits: FetchLimits,
    ) -> Result<FetchResult> {
        let mut responses = self.fetch_many(&[(topic, index, offset)], limits)?;
        ensure!(
            responses.len() == 1,
            "{} answers to one partition",
            responses.len()
        );
        Ok(responses.remove(0))
    }

    /// Fetch v11 from several partitions.
    pub fn fetch_many(
        &mut self,
        parts: &[(&str, i32, i64)],
        limits: FetchLimits,
    ) -> Result<Vec<FetchResult>> {
        self.fetch_as(&mut FetchContext::for_rack(""), parts, limits)
    }

    /// Sends Fetch v11 with this fetcher's rack and session, and advances the session.
    pub fn fetch_as(
        &mut self,
        fetcher: &mut FetchContext,
        parts: &[(&str, i32, i64)],
        limits: FetchLimits,
    ) -> Result<Vec<FetchResult>> {
        let mut body = Writer::new();
        body.i32(-1)
            .i32(limits.wait_ms)
            .i32(limits.min_bytes)
            .i32(limits.max_bytes)
            .i8(0)
            .i32(fetcher.session_id)
            .i32(fetcher.epoch);
        body.count(parts.len());
        for (topic, index, offset) in parts {
            body.string(topic)
                .count(1)
                .i32(*index)
                .i32(-1)
                .i64(*offset)
                .i64(-1)
                .i32(limits.partition_max_bytes);
        }
        body.count(0).string(&fetcher.rack);
        let response = self.request(1, 11, body.bytes())?;
        let mut reader = Reader::new(&response);
        reader.i32()?;
        let error = reader.i16()?;
        ensure!(error == 0, "Fetch failed with error {error}");
        fetcher.session_id = reader.i32()?;
        fetcher.epoch += i32::from(fetcher.session_id != 0);
        let results = reader.partitions(read_fetch_result)?;
        reader.end()?;
        Ok(results)
    }

    /// ListOffsets v5 of one partition: error, timestamp, offset. −1 requests the latest, −2 the earliest.
    pub fn list_offset(&mut self, topic: &str, index: i32, time: i64) -> Result<(i16, i64, i64)> {
        let mut body = Writer::new();
        body.i32(-1)
            .i8(0)
            .count(1)
            .string(topic)
            .count(1)
            .i32(index)
            .i32(-1)
            .i64(time);
        let response = self.request(2, 5, body.bytes())?;
        let mut reader = Reader::new(&response);
        reader.i32()?;
        reader.first_partition(|reader| {
            reader.i32()?;
            let found = (reader.i16()?, reader.i64()?, reader.i64()?);
            reader.i32()?;
            Ok(found)
        })
    }

    /// OffsetForLeaderEpoch v3 of one partition, as a consumer sends it: error, epoch, where that epoch ends.
    pub fn offset_for_leader_epoch(
        &mut self,
        topic: &str,
        index: i32,
        current: i32,
        epoch: i32,
    ) -> Result<(i16, i32, i64)> {
        let mut body = Writer::new();
        body.i32(-1)
            .count(1)
            .string(topic)
            .count(1)
            .i32(index)
            .i32(current)
            .i32(epoch);
        let response = self.request(23, 3, body.bytes())?;
        let mut reader = Reader::new(&response);
        reader.i32()?;
        reader.first_partition(|reader| {
            let error = reader.i16()?;
            reader.i32()?;
            Ok((error, reader.i32()?, reader.i64()?))
        })
    }

    /// Sends CreateTopics v4 and returns each topic's error code and message, in response order.
    pub fn create_topics(&mut self, topics: &[NewTopic]) -> Result<Vec<(String, i16, String)>> {
        let mut body = Writer::new();
        body.count(topics.len());
        for topic in topics {
            body.string(&topic.name)
                .i32(topic.partitions)
                .i16(topic.replication_factor);
            body.count(topic.assignment.len());
            for (index, replicas) in &topic.assignment {
                replicas
                    .iter()
                    .fold(body.i32(*index).count(replicas.len()), |body, id| body.i32(*id));
            }
            body.count(topic.configs.len());
            for (key, value) in &topic.configs {
                body.string(key).string(value);
            }
        }
        body.i32(10_000).i8(0);
        let response = self.request(19, 4, body.bytes())?;
        let mut reader = Reader::new(&response);
        reader.i32()?;
        let topics = reader.list(|reader| Ok((reader.string()?, reader.i16()?, reader.string()?)))?;
        reader.end()?;
        Ok(topics)
    }

    /// DeleteTopics v3: an error code for each topic.
    pub fn delete_topics(&mut self, names: &[&str]) -> Result<Vec<(String, i16)>> {
        let mut body = Writer::new();
        names
            .iter()
            .fold(body.count(names.len()), |body, name| body.string(name))
            .i32(10_000);
        let response = self.request(20, 3, body.bytes())?;
        let mut reader = Reader::new(&response);
        reader.i32()?;
        let topics = reader.list(|reader| Ok((reader.string()?, reader.i16()?)))?;
        reader.end()?;
        Ok(topics)
    }

    /// InitProducerId v1 without a transactional id: producer id and epoch.
    pub fn init_producer_id(&mut self) -> Result<(i64, i16)> {
        let mut body = Writer::new();
        body.null_string().i32(60_000);
        let response = self.request(22, 1, body.bytes())?;
        let mut reader = Reader::new(&response);
        reader.i32()?;
        let error = reader.i16()?;
        ensure!(error == 0, "InitProducerId failed with error {error}");
        let given = (reader.i64()?, reader.i16()?);
        reader.end()?;
        Ok(given)
    }

    /// ApiVersions v0: error, and each key with its first and last version.
    pub fn api_versions(&mut self) -> Result<(i16, Vec<ApiVersion>)> {
        let response = self.request(18, 0, &[])?;
        api_versions(&response)
    }

    /// Names the client's library in ApiVersions v3.
    pub fn name_library(&mut self, name: &str) -> Result<()> {
        let request = wire::messages::ApiVersionsRequest {
            client_software_name: name.to_owned(),
            client_software_version: "1".to_owned(),
            ..Default::default()
        };
        self.call(3, &request).map(drop)
    }
}

/// Decodes the body of an ApiVersions v0 response.
pub fn api_versions(response: &[u8]) -> Result<(i16, Vec<ApiVersion>)> {
    let mut reader = Reader::new(response);
    let error = reader.i16()?;
    let keys = reader.list(|reader| Ok((reader.i16()?, reader.i16()?, reader.i16()?)))?;
    reader.end()?;
    Ok((error, keys))
}

/// A consumer's rack and fetch session.
#[derive(Clone, Debug)]
pub struct FetchContext {
    rack: String,
    /// The session ID, or 0 for none.
    pub session_id: i32,
    epoch: i32,
}

impl FetchContext {
    /// Creates a context in this rack, without a session.
    pub fn for_rack(rack: &str) -> FetchContext {
        FetchContext {
            rack: rack.to_owned(),
            session_id: 0,
            epoch: -1,
        }
    }

    /// Makes the next request start a session.
    pub fn with_session(self) -> FetchContext {
        FetchContext { epoch: 0, ..self }
    }
}

/// The size and wait limits of a Fetch.
#[derive(Clone, Copy, Debug)]
pub struct FetchLimits {
    /// Longest wait for `min_bytes`.
    pub wait_ms: i32,
    /// Minimum bytes for a response before the wait is over.
    pub min_bytes: i32,
    /// Maximum bytes in the response.
    pub max_bytes: i32,
    /// Maximum bytes per partition.
    pub partition_max_bytes: i32,
}

impl Default for FetchLimits {
    fn default() -> FetchLimits {
        FetchLimits {
            wait_ms: 100,
            min_bytes: 1,
            max_bytes: 50 << 20,
            partition_max_bytes: 10 << 20,
        }
    }
}

fn produce_body(acks: i16, parts: &[(&str, i32, &[u8])]) -> Writer {
    let mut body = Writer::new();
    let topic = parts.first().map_or("", |(topic, ..)| topic);
    body.null_string()
        .i16(acks)
        .i32(10_000)
        .count(1)
        .string(topic)
        .count(parts.len());
    for (_, index, records) in parts {
        body.i32(*index).sized_bytes(records);
    }
    body
}

fn topic(reader: &mut Reader<'_>) -> Result<Topic> {
    let (error, name) = (reader.i16()?, reader.string()?);
    reader.i8()?;
    let mut partitions = reader.list(|reader| {
        let (error, index, leader, leader_epoch) =
            (reader.i16()?, reader.i32()?, reader.i32()?, reader.i32()?);
        let (replicas, mut isr) = (ids(reader)?, ids(reader)?);
        isr.sort_unstable();
        ids(reader)?;
        Ok(Partition {
            error,
            index,
            leader,
            leader_epoch,
            replicas,
            isr,
        })
    })?;
    partitions.sort_by_key(|partition| partition.index);
    reader.i32()?;
    Ok(Topic {
        error,
        name,
        partitions,
    })
}

fn read_fetch_result(reader: &mut Reader<'_>) -> Result<FetchResult> {
    reader.i32()?;
    let (error, high_watermark) = (reader.i16()?, reader.i64()?);
    reader.i64()?;
    let log_start = reader.i64()?;
    reader.list(|reader| Ok((reader.i64()?, reader.i64()?)))?;
    Ok(FetchResult {
        error,
        high_watermark,
        log_start_offset: log_start,
        preferred_read_replica: reader.i32()?,
        records: reader.sized_bytes()?.to_vec(),
    })
}
