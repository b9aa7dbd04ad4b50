//! A member of a group, step by step, so that a group can be held in any state.

use anyhow::{Result, bail, ensure};

use super::bytes::{Reader, Writer};
use super::groups::{JOIN_GROUP, OFFSET_COMMIT, SYNC_GROUP};
use super::{Connection, RawResponse};

const LEAVE_GROUP: i16 = 13;
const LIST_GROUPS: i16 = 16;
/// Longer than any test, so that no session and no rebalance ends by itself.
const SESSION_TIMEOUT_MS: i32 = 600_000;

/// A member's identity in a group.
#[derive(Clone, Debug)]
pub struct GroupMember {
    pub group: String,
    pub member: String,
    pub generation: i32,
}

impl GroupMember {
    /// Returns the identity of a client that commits without joining.
    pub fn standalone(group: &str) -> GroupMember {
        GroupMember {
            group: group.to_owned(),
            member: String::new(),
            generation: -1,
        }
    }

    /// Writes the common prefix of a member's requests.
    fn body(&self) -> Writer {
        let mut body = Writer::new();
        body.string(&self.group).i32(self.generation).string(&self.member);
        body
    }
}

impl Connection {
    /// Sends JoinGroup v0 for a new consumer of a topic, without waiting for the response.
    pub fn send_join(&mut self, group: &str, topic: &str) -> Result<()> {
        let (mut body, mut subscription) = (Writer::new(), Writer::new());
        subscription.i16(0).count(1).string(topic).i32(-1);
        body.string(group)
            .i32(SESSION_TIMEOUT_MS)
            .string("")
            .string("consumer");
        body.count(1).string("range").sized_bytes(subscription.bytes());
        self.send(JOIN_GROUP, 0, body.bytes()).map(drop)
    }

    /// Reads the response to `send_join`.
    pub fn receive_join(&mut self, group: &str) -> Result<GroupMember> {
        let RawResponse::Frame(frame) = self.receive()? else {
            bail!("a join of {group} got no response");
        };
        let mut reader = Reader::new(&frame);
        let (_correlation, error, generation) = (reader.i32()?, reader.i16()?, reader.i32()?);
        ensure!(error == 0, "{group} takes no member: error {error}");
        let (_protocol, _leader, member) = (reader.string()?, reader.string()?, reader.string()?);
        Ok(GroupMember {
            group: group.to_owned(),
            member,
            generation,
        })
    }

    /// SyncGroup v0 of a leader that assigns nothing.
    pub fn sync_alone(&mut self, member: &GroupMember) -> Result<()> {
        self.request_ok(SYNC_GROUP, member.body().count(0))
    }

    /// LeaveGroup v0.
    pub fn leave(&mut self, member: &GroupMember) -> Result<()> {
        self.request_ok(
            LEAVE_GROUP,
            Writer::new().string(&member.group).string(&member.member),
        )
    }

    /// Commits an offset for partition 0 with OffsetCommit v2. A retention of −1 uses the broker's default.
    pub fn commit_with_retention(
        &mut self,
        member: &GroupMember,
        topic: &str,
        offset: i64,
        retention_ms: i64,
    ) -> Result<()> {
        let mut body = member.body();
        body.i64(retention_ms).count(1).string(topic);
        body.count(1).i32(0).i64(offset).string("");
        let response = self.request(OFFSET_COMMIT, 2, body.bytes())?;
        ensure!(response.ends_with(&[0, 0]), "a commit is rejected: {response:?}");
        Ok(())
    }

    /// ListGroups v0: the names, sorted.
    pub fn list_groups(&mut self) -> Result<Vec<String>> {
        let response = self.request(LIST_GROUPS, 0, &[])?;
        let mut reader = Reader::new(&response);
        let error = reader.i16()?;
        ensure!(error == 0, "groups are not listed: error {error}");
        let mut names = reader.list(|reader| Ok((reader.string()?, reader.string()?).0))?;
        names.sort();
        Ok(names)
    }

    /// Sends a version 0 request whose response starts with its error code, and requires success.
    fn request_ok(&mut self, api: i16, body: &Writer) -> Result<()> {
        let error = Reader::new(&self.request(api, 0, body.bytes())?).i16()?;
        ensure!(error == 0, "API {api} failed with error {error}");
        Ok(())
    }
}
