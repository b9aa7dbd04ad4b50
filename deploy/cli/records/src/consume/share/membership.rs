//! The heartbeats of a member of a share group.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use cli_client::errors::check_error;
use cli_client::{Cluster, TopicLeaders, coordinator};
use cli_io::error::CliError;
use ids::Uuid;
use wire::ErrorCode;
use wire::messages::ShareGroupHeartbeatRequest;

use crate::consume::member::link::{CoordinatorLink, HEARTBEATING, new_member_id};
use crate::consume::timeout::ReadTimeout;

const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;

/// A member's identity and connection.
pub struct Membership {
    link: CoordinatorLink,
    id: String,
    epoch: i32,
}

impl Membership {
    /// Creates a member that joins with its first heartbeat.
    pub fn new(
        cluster: Cluster,
        group: &str,
        topics: &[TopicLeaders],
        read_timeout: Rc<ReadTimeout>,
    ) -> Self {
        let mut link = CoordinatorLink::new(cluster, group, topics, read_timeout);
        link.start_joining("the coordinator has not assigned a partition yet");
        Self {
            link,
            id: new_member_id(),
            epoch: JOIN_EPOCH,
        }
    }

    /// Returns the member ID.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Sends heartbeats and keeps `assigned` up to date. Returns only with an error.
    pub async fn run(&mut self, assigned: &RefCell<BTreeSet<(Uuid, i32)>>) -> Result<(), CliError> {
        loop {
            let Some((_, response)) = self.link.call(1, &self.heartbeat(self.epoch)).await? else {
                continue;
            };
            match response.error_code {
                code if coordinator::is_unavailable(code) => {
                    self.link.on_coordinator_error(HEARTBEATING, code).await
                }
                ErrorCode::FENCED_MEMBER_EPOCH
                | ErrorCode::UNKNOWN_MEMBER_ID
                | ErrorCode::GROUP_ID_NOT_FOUND
                    if self.epoch != JOIN_EPOCH =>
                {
                    self.epoch = JOIN_EPOCH;
                }
                code => {
                    check_error(code, response.error_message.as_deref(), &self.link.group)?;
                    self.link.finish(HEARTBEATING);
                    self.epoch = response.member_epoch;
                    if let Some(assignment) = response.assignment {
                        let topics = assignment.topic_partitions.into_iter();
                        let partitions =
                            topics.flat_map(|topic| std::iter::repeat(topic.topic_id).zip(topic.partitions));
                        self.assign(assigned, partitions.collect()).await;
                    }
                    tokio::time::sleep(Duration::from_millis(
                        response.heartbeat_interval_ms.unsigned_abs().into(),
                    ))
                    .await;
                }
            }
        }
    }

    /// Leaves the group. If that fails, the member's session expires.
    pub async fn leave(&mut self) {
        if self.link.was_connected() {
            self.link.await_pending_response().await;
            let _ = self.link.call(1, &self.heartbeat(LEAVE_EPOCH)).await;
        }
    }

    async fn assign(&mut self, assigned: &RefCell<BTreeSet<(Uuid, i32)>>, partitions: BTreeSet<(Uuid, i32)>) {
        if *assigned.borrow() != partitions {
            self.link.finish_joining();
            if let Some(assignment) = self.link.name_topics(&partitions).await {
                self.link.report_assignment(&self.id, &assignment);
            }
            assigned.replace(partitions);
        }
    }

    /// Every heartbeat names the topics, so that its response repeats an assignment that was missed.
    fn heartbeat(&self, epoch: i32) -> ShareGroupHeartbeatRequest {
        ShareGroupHeartbeatRequest {
            group_id: self.link.group.clone(),
            member_id: self.id.clone(),
            member_epoch: epoch,
            rack_id: None,
            subscribed_topic_names: Some(self.link.topics.clone()),
        }
    }
}
