//! Hand-encoded requests to group coordinators.

use anyhow::{Result, ensure};

use super::Connection;
use super::bytes::{Reader, Writer};

pub(super) const OFFSET_COMMIT: i16 = 8;
const OFFSET_FETCH: i16 = 9;
const FIND_COORDINATOR: i16 = 10;
pub(super) const JOIN_GROUP: i16 = 11;
const HEARTBEAT: i16 = 12;
pub(super) const SYNC_GROUP: i16 = 14;

/// A committed offset from an OffsetFetch response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    pub partition: i32,
    /// −1 if there is none.
    pub offset: i64,
    pub error: i16,
}

/// A committed offset with its leader epoch and metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetAndMetadata {
    pub topic: String,
    pub partition: i32,
    /// −1 if there is none.
    pub offset: i64,
    /// The leader epoch of the previous record, from version 5 on.
    pub leader_epoch: Option<i32>,
    /// `None` if it is null.
    pub metadata: Option<String>,
    pub error: i16,
}

impl Connection {
    /// The node that coordinates a group, with its address.
    pub fn find_coordinator(&mut self, group: &str) -> Result<(i32, String)> {
        let mut body = Writer::new();
        body.string(group);
        let response = self.request(FIND_COORDINATOR, 0, body.bytes())?;
        let mut reader = Reader::new(&response);
        let (error, node) = (reader.i16()?, reader.i32()?);
        ensure!(error == 0, "no coordinator of {group}: error {error}");
        Ok((node, format!("{}:{}", reader.string()?, reader.i32()?)))
    }

    /// The committed offsets of the first `partitions` partitions of a topic.
    pub fn committed(&mut self, group: &str, topic: &str, partitions: i32) -> Result<Vec<CommittedOffset>> {
        let mut body = Writer::new();
        body.string(group).count(1).string(topic);
        body.count(usize::try_from(partitions)?);
        (0..partitions).for_each(|partition| {
            body.i32(partition);
        });
        let response = self.request(OFFSET_FETCH, 1, body.bytes())?;
        let mut reader = Reader::new(&response);
        reader.partitions(|reader| {
            let (partition, offset) = (reader.i32()?, reader.i64()?);
            reader.string()?;
            let error = reader.i16()?;
            Ok(CommittedOffset {
                partition,
                offset,
                error,
            })
        })
    }

    /// Commits offsets of a topic as a non-member, and returns each error code.
    pub fn commit(&mut self, group: &str, topic: &str, offsets: &[(i32, i64)]) -> Result<Vec<i16>> {
        let mut body = Writer::new();
        body.string(group)
            .i32(-1)
            .string("")
            .i64(-1)
            .count(1)
            .string(topic);
        body.count(offsets.len());
        for (partition, offset) in offsets {
            body.i32(*partition).i64(*offset).string("");
        }
        let response = self.request(OFFSET_COMMIT, 2, body.bytes())?;
        let codes = Reader::new(&response).list(|reader| {
            reader.string()?;
            reader.list(|reader| {
                reader.i32()?;
                reader.i16()
            })
        })?;
        Ok(codes.into_iter().flatten().collect())
    }

    /// Commits one offset as a non-member with OffsetCommit v6, and returns the error code.
    pub fn commit_with_metadata(
        &mut self,
        group: &str,
        (topic, partition): (&str, i32),
        (offset, leader_epoch): (i64, i32),
        metadata: Option<&str>,
    ) -> Result<i16> {
        let mut body = Writer::new();
        body.string(group).i32(-1).string("").count(1).string(topic);
        body.count(1).i32(partition).i64(offset).i32(leader_epoch);
        match metadata {
            Some(text) => body.string(text),
            None => body.null_string(),
        };
        let response = self.request(OFFSET_COMMIT, 6, body.bytes())?;
        let mut reader = Reader::new(&response);
        reader.i32()?;
        reader.first_partition(|reader| {
            reader.i32()?;
            reader.i16()
        })
    }

    /// OffsetFetch v1 to v5 of some partitions of a topic, or of everything that the group has committed.
    pub fn fetch_offsets(
        &mut self,
        version: i16,
        group: &str,
        requested: Option<(&str, &[i32])>,
    ) -> Result<Vec<OffsetAndMetadata>> {
        ensure!(
            (1..=5).contains(&version),
            "version {version} is not written here"
        );
        let mut body = Writer::new();
        body.string(group);
        match requested {
            Some((topic, partitions)) => {
                body.count(1).string(topic).count(partitions.len());
                partitions.iter().fold(&mut body, |body, index| body.i32(*index));
            }
            None => {
                body.i32(-1);
            }
        }
        let response = self.request(OFFSET_FETCH, version, body.bytes())?;
        let mut reader = Reader::new(&response);
        if version >= 3 {
            reader.i32()?;
        }
        let topics = reader.list(|reader| {
            let topic = reader.string()?;
            reader.list(|reader| read_offset(reader, version, &topic))
        })?;
        if version >= 2 {
            let error = reader.i16()?;
            ensure!(error == 0, "OffsetFetch v{version} failed with error {error}");
        }
        reader.end()?;
        Ok(topics.concat())
    }

    /// Joins and syncs a group as its only member. Returns the member ID and the generation.
    pub fn join_alone(&mut self, group: &str, session_ms: i32) -> Result<(String, i32)> {
        let mut body = Writer::new();
        body.string(group).i32(session_ms).string("").string("consumer");
        body.count(1).string("range").sized_bytes(b"all");
        let response = self.request(JOIN_GROUP, 0, body.bytes())?;
        let mut reader = Reader::new(&response);
        let (error, generation) = (reader.i16()?, reader.i32()?);
        ensure!(error == 0, "{group} takes no member: error {error}");
        reader.string()?;
        reader.string()?;
        let member = reader.string()?;
        let mut body = Writer::new();
        body.string(group).i32(generation).string(&member);
        body.count(1).string(&member).sized_bytes(b"all");
        let response = self.request(SYNC_GROUP, 0, body.bytes())?;
        let error = Reader::new(&response).i16()?;
        ensure!(error == 0, "{group} assigns nothing: error {error}");
        Ok((member, generation))
    }

    /// Sends a heartbeat and returns the error code.
    pub fn heartbeat(&mut self, group: &str, generation: i32, member: &str) -> Result<i16> {
        let mut body = Writer::new();
        body.string(group).i32(generation).string(member);
        let response = self.request(HEARTBEAT, 0, body.bytes())?;
        Reader::new(&response).i16()
    }
}

fn read_offset(reader: &mut Reader<'_>, version: i16, topic: &str) -> Result<OffsetAndMetadata> {
    let (partition, offset) = (reader.i32()?, reader.i64()?);
    let leader_epoch = (version >= 5).then(|| reader.i32()).transpose()?;
    Ok(OffsetAndMetadata {
        topic: topic.to_owned(),
        partition,
        offset,
        leader_epoch,
        metadata: reader.nullable_string()?,
        error: reader.i16()?,
    })
}
