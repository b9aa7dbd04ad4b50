//! The members of the streams group: their creation, their crashes and their convergence check.

use std::collections::BTreeSet;

use groups_core::{InternalTopic, Subtopology, TaskRole, Topology};
use ids::BrokerId;
use metadata::feature::STREAMS_VERSION;
use metadata::image::Image;

use super::{NodeSlot, World};
use crate::client::{GroupClient, StreamThread};
use crate::message::NodeId;
use crate::node::{ClientCommand, Input};
use crate::plan::Fault;

const FIRST_THREAD: u32 = 280;

impl World {
    /// Has one subtopology for each plain topic. The first is stateful, with its source topic as its changelog.
    fn streams_topology(&self) -> Topology {
        let subtopologies = (0..self.plan.topics.len()).map(|index| {
            let name = format!("topic-{index}");
            let changelog = InternalTopic {
                name: name.as_str().into(),
                ..InternalTopic::default()
            };
            Subtopology {
                id: index.to_string().into(),
                source_topics: vec![name.into()],
                changelog_topics: Vec::from_iter((index == 0).then_some(changelog)),
                ..Subtopology::default()
            }
        });
        Topology {
            epoch: 0,
            subtopologies: subtopologies.collect(),
        }
    }

    pub(super) fn populate_stream_threads(&mut self, brokers: &[BrokerId]) {
        let Some(group) = self.plan.streams_group() else {
            return;
        };
        for id in (FIRST_THREAD..).take(group.members) {
            let thread = StreamThread::new(
                id,
                id / group.threads_per_process,
                self.streams_topology(),
                brokers.to_vec(),
                self.plan.order_seed(),
            );
            self.members
                .insert(id, NodeSlot::running(GroupClient::Streams(Box::new(thread))));
        }
    }

    /// Restarts a stream thread without a revocation or a leave.
    pub(super) fn crash_stream_thread(&mut self, fault: Fault) -> Option<String> {
        let id =
            FIRST_THREAD + u32::try_from(fault.entropy % self.plan.streams_group()?.members as u64).ok()?;
        self.deliver_to_node(NodeId::Client(id), Input::Client(ClientCommand::Restart));
        Some(format!("client {id} crashes and restarts"))
    }

    /// Describes a streams group in which a task lacks its active member or a standby, or still warms up.
    pub(super) fn unsettled_streams_group(&self, image: &Image) -> Option<String> {
        let plan = self.plan.streams_group()?;
        if image.feature_level(STREAMS_VERSION) <= 0 {
            return None;
        }
        let threads = self
            .members
            .values()
            .filter_map(|slot| match slot.process.as_ref()? {
                GroupClient::Streams(thread) => Some(thread.settled()),
                _ => None,
            });
        let Some(threads) = threads.collect::<Option<Vec<_>>>() else {
            return Some("a stream thread is joining or revoking".to_owned());
        };
        let counts = (0..self.plan.topics.len())
            .map(|index| Some(image.topic_by_name(&format!("topic-{index}"))?.partitions.len()));
        // The group has no tasks while a source topic is missing.
        let counts = counts.collect::<Option<Vec<_>>>().unwrap_or_default();
        let processes: BTreeSet<_> = threads.iter().map(|(_, process, _)| process).collect();
        let standbys = counts.first().unwrap_or(&0) * plan.standby_replicas.min(processes.len() - 1);
        let tasks = || {
            threads
                .iter()
                .flat_map(|(_, process, tasks)| tasks.iter().map(move |(task, role)| (process, task, *role)))
        };
        let in_role = |wanted| tasks().filter(move |(.., role)| *role == wanted);
        let is_settled = threads.iter().all(|(epoch, ..)| *epoch == threads[0].0)
            && [TaskRole::Active, TaskRole::Standby, TaskRole::Warmup].map(|role| in_role(role).count())
                == [counts.iter().sum(), standbys, 0]
            && in_role(TaskRole::Active)
                .map(|(_, task, _)| task)
                .collect::<BTreeSet<_>>()
                .len()
                == counts.iter().sum::<usize>()
            && tasks()
                .map(|(process, task, _)| (process, task))
                .collect::<BTreeSet<_>>()
                .len()
                == tasks().count();
        (!is_settled).then(|| format!("the streams group runs {threads:?}"))
    }
}
