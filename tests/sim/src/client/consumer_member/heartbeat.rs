//! The member's side of ConsumerGroupHeartbeat, as in Kafka's `ConsumerHeartbeatRequestManager`.

use std::time::Duration;

use groups_core::{ConsumerHeartbeat, Generation, HeartbeatResult, Refusal, Request};

use super::state::{MemberState, Protocol, SentFields, Topics};
use crate::client::member::REBALANCE_TIMEOUT_MS;
use crate::coverage::Mark;
use crate::message::{CONSUMER_GROUP, GroupRequest};
use crate::node::Output;

impl MemberState {
    /// Returns the heartbeat if one is due. It has only the changed fields, unless the previous one did not succeed.
    pub(super) fn consumer_heartbeat(&mut self, now: Duration) -> Option<GroupRequest> {
        if now < self.next_heartbeat {
            return None;
        }
        let Protocol::Consumer(sent) = &mut self.protocol else {
            return None;
        };
        let sent = sent.take();
        let mut heartbeat = self.heartbeat_with(self.epoch);
        if sent.is_none() {
            heartbeat.rebalance_timeout_ms = Some(REBALANCE_TIMEOUT_MS);
            heartbeat.assignor = self.assignor.map(str::to_owned);
        }
        if sent.as_ref().is_none_or(|sent| sent.topics != self.topics) {
            let (names, regex) = match self.topics {
                Topics::Regex => (&[][..], "topic-.*"),
                topics => (topics.names(), ""),
            };
            heartbeat.topic_names = Some(names.iter().map(|name| (*name).into()).collect());
            heartbeat.regex = Some(regex.to_owned());
        }
        if sent.is_none_or(|sent| sent.owned != self.owned) {
            heartbeat.owned = Some(self.owned.clone());
        }
        Some(to_request(heartbeat))
    }

    /// Returns the heartbeat with which the member leaves. A static member keeps its assignment for its successor.
    pub(super) fn consumer_leave(&self, out: &mut Vec<Output>) -> GroupRequest {
        let epoch = match self.instance {
            Some(_) => {
                out.push(Output::Mark(Mark::StaticMemberLeft));
                Generation::STATIC_LEAVE
            }
            None => Generation::LEAVE,
        };
        to_request(self.heartbeat_with(epoch))
    }

    /// Handles a heartbeat response.
    ///
    /// # Panics
    /// If the coordinator rejects a well-formed heartbeat for a reason that the client cannot recover from.
    pub(super) fn on_consumer_heartbeat(
        &mut self,
        now: Duration,
        result: Result<HeartbeatResult, Refusal>,
        out: &mut Vec<Output>,
    ) {
        match result {
            Ok(result) => {
                // Neither field changes while a request is in flight.
                let topics = self.topics;
                let owned = self.owned.clone();
                self.protocol = Protocol::Consumer(Some(SentFields { topics, owned }));
                self.epoch = result.epoch;
                self.next_heartbeat = now + result.interval;
                if let Some(assigned) = result.assignment {
                    self.assigned = assigned;
                }
            }
            Err(Refusal::FencedMemberEpoch | Refusal::UnknownMember) => {
                if !self.owned.is_empty() {
                    out.push(Output::Mark(Mark::PartitionsLost));
                }
                self.lose_partitions(out);
            }
            Err(reason @ Refusal::WriteFailed(_)) => self.on_error(now, reason),
            Err(reason) => panic!("client {}: a heartbeat fails, because {reason}", self.me),
        }
    }

    fn heartbeat_with(&self, epoch: Generation) -> ConsumerHeartbeat {
        ConsumerHeartbeat {
            group: CONSUMER_GROUP.into(),
            member: self.member.clone(),
            epoch,
            instance: self.instance.clone(),
            client: self.client(),
            ..ConsumerHeartbeat::default()
        }
    }
}

fn to_request(heartbeat: ConsumerHeartbeat) -> GroupRequest {
    GroupRequest::Member(Request::ConsumerHeartbeat(Box::new(heartbeat)))
}
