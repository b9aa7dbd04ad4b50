//! A member of a streams group that sends single requests.

use anyhow::{Result, ensure};
use harness::{TIMEOUT, queries, wait};
use wire::messages::streams_group_heartbeat::{
    KeyValue, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, Subtopology, TopicInfo, Topology,
};
use wire::messages::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest, TopologyDescription, TopologyDescriptionNode,
    TopologyDescriptionSubtopology,
};

/// A member whose topology repartitions the topic `orders` and counts it in a store.
pub struct StreamsMember {
    bootstrap: String,
    /// The next heartbeat.
    pub request: StreamsGroupHeartbeatRequest,
}

impl StreamsMember {
    /// Creates a member that has not joined yet. It is alone in its process.
    pub fn new(bootstrap: &str, group: &str, member: &str) -> Self {
        let request = StreamsGroupHeartbeatRequest {
            group_id: group.to_owned(),
            member_id: member.to_owned(),
            process_id: Some(format!("process-of-{member}")),
            rebalance_timeout_ms: 600_000,
            topology: Some(topology(group)),
            active_tasks: Some(Vec::new()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            ..Default::default()
        };
        Self {
            bootstrap: bootstrap.to_owned(),
            request,
        }
    }

    /// Sends a heartbeat. After a success, the next one has the new epoch and reports the new tasks.
    pub fn heartbeat(&mut self) -> Result<StreamsGroupHeartbeatResponse> {
        let request = &mut self.request;
        let response = queries::loaded_coordinator(&self.bootstrap, &request.group_id)?.call(1, request)?;
        if !response.error_code.is_error() {
            (request.member_epoch, request.topology) = (response.member_epoch, None);
            if response.active_tasks.is_some() {
                request.active_tasks.clone_from(&response.active_tasks);
                request.standby_tasks.clone_from(&response.standby_tasks);
                request.warmup_tasks.clone_from(&response.warmup_tasks);
            }
        }
        Ok(response)
    }

    /// Sends heartbeats until the member has this many active tasks.
    pub fn wait_for_tasks(&mut self, count: usize) -> Result<()> {
        wait::until("the active tasks", TIMEOUT, || {
            let response = self.heartbeat()?;
            let active = self
                .request
                .active_tasks
                .iter()
                .flatten()
                .map(|task_ids| task_ids.partitions.len());
            ensure!(active.sum::<usize>() == count, "{response:?}");
            Ok(())
        })
    }

    /// Sends heartbeats until a response has a status with this code and this text.
    pub fn wait_for_status(&mut self, code: i8, part: &str) -> Result<()> {
        wait::until(part, TIMEOUT, || {
            let response = self.heartbeat()?;
            let mut statuses = response.status.iter().flatten();
            ensure!(
                statuses.any(|status| status.status_code == code && status.status_detail.contains(part)),
                "{response:?}"
            );
            Ok(())
        })
    }

    /// Sends the description of a topology that copies `orders` to `totals`.
    pub fn send_description(&self) -> Result<()> {
        let source = TopologyDescriptionNode {
            name: "read".to_owned(),
            node_type: 1,
            source_topics: vec!["orders".to_owned()],
            successors: vec!["write".to_owned()],
            ..Default::default()
        };
        let sink = TopologyDescriptionNode {
            name: "write".to_owned(),
            node_type: 3,
            sink_topic: Some("totals".to_owned()),
            ..Default::default()
        };
        let subtopology = TopologyDescriptionSubtopology {
            subtopology_id: "0".to_owned(),
            nodes: vec![source, sink],
        };
        let request = StreamsGroupTopologyDescriptionUpdateRequest {
            group_id: self.request.group_id.clone(),
            member_id: self.request.member_id.clone(),
            topology_epoch: 0,
            topology_description: TopologyDescription {
                subtopologies: vec![subtopology],
                global_stores: Vec::new(),
            },
        };
        let response = queries::loaded_coordinator(&self.bootstrap, &request.group_id)?.call(0, &request)?;
        ensure!(!response.error_code.is_error(), "{response:?}");
        Ok(())
    }

    /// Leaves the group.
    pub fn leave(mut self) -> Result<()> {
        self.request.member_epoch = -1;
        let response = self.heartbeat()?;
        ensure!(!response.error_code.is_error(), "{response:?}");
        Ok(())
    }
}

fn topology(group: &str) -> Topology {
    let internal = |suffix: &str, policy: &str| TopicInfo {
        name: format!("{group}-totals-{suffix}"),
        topic_configs: vec![KeyValue {
            key: "cleanup.policy".to_owned(),
            value: policy.to_owned(),
        }],
        ..Default::default()
    };
    let repartition = internal("repartition", "delete");
    let subtopologies = vec![
        Subtopology {
            subtopology_id: "0".to_owned(),
            source_topics: vec!["orders".to_owned()],
            repartition_sink_topics: vec![repartition.name.clone()],
            ..Default::default()
        },
        Subtopology {
            subtopology_id: "1".to_owned(),
            repartition_source_topics: vec![repartition],
            state_changelog_topics: vec![internal("changelog", "compact")],
            ..Default::default()
        },
    ];
    Topology {
        epoch: 0,
        subtopologies,
    }
}
