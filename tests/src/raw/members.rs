//! A member of a group, step by step, so that a group can be held in any state.

use anyhow::{Result, bail, ensure};

use super::bytes::{Reader, Writer};
use super::groups::{JOIN_GROUP, OFFSET_COMMIT, SYNC_GROUP};
use super::{Connection, RawResponse};

const LEAVE_GROUP: i16 = 13;
const LIST_GROUPS: i16 = 16;
/// Longer than any test, so that no session and no rebalance ends by itself.
const SESSION_TIMEOUT_MS: i32 = 600_000;

/// Who somebody is in a group.
#[derive(Clone, Debug)]
pub struct GroupMember {
    /// The group.
    pub group: String,
    /// The id that he was given.
    pub member: String,
    /// The generation that he joined.
    pub generation: i32,
}

impl GroupMember {
    /// Of somebody who only commits under this name.
    pub fn standalone(group: &str) -> GroupMember {
        GroupMember {
            group: group.to_owned(),
            member: String::new(),
            generation: -1,
        }
    }

    /// What requests of a member begin with.
    fn body(&self) -> Writer {
        let mut body = Writer::new();
        body.string(&self.group).i32(self.generation).string(&self.member);
        body
    }
}

impl Connection {
    /// JoinGroup v0 of a new consumer of a topic, without waiting for the answer.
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

    /// The answer to that.
    pub fn receive_join(&mut self, group: &str) -> Result<GroupMember> {
        let RawResponse::Frame(frame) = self.receive()? else {
            bail!("a join of {group} is not answered");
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

    /// OffsetCommit v2 in partition 0, to be kept for so long; −1 leaves that to the broker.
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
        ensure!(response.ends_with(&[0, 0]), "a commit is refused: {response:?}");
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

    /// Asks in version 0, whose answer begins with its code.
    fn request_ok(&mut self, api: i16, body: &Writer) -> Result<()> {
        let error = Reader::new(&self.request(api, 0, body.bytes())?).i16()?;
        ensure!(error == 0, "API {api} was answered with error {error}");
        Ok(())
    }
}
