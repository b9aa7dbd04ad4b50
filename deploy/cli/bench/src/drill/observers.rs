//! Observes how the controllers react to a fault, by polling their status and following the metadata log.

use std::sync::Arc;
use std::time::Duration;

use cli_client::controllers;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::quorum::Quorum;
use grpc::v1::StatusReply;
use ids::BrokerId;
use metadata_history::history::Step as Change;
use parking_lot::Mutex;
use task::OwnedTask;
use tokio::time::sleep;

use super::context::DrillContext;
use super::plan::DrillStep;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The time at which each event was first observed.
#[derive(Clone, Debug, Default)]
pub struct Observations {
    /// A controller stopped following the previously active controller.
    pub leader_missed: Option<Duration>,
    /// A controller became active in a later term.
    pub successor: Option<(Duration, i32)>,
    /// The active controller suspects the broker.
    pub suspected: Option<Duration>,
    /// The active controller decided to remove the broker from the ISRs: the time by its own clock, and the reason.
    pub decided: Option<(Duration, String)>,
    /// That decision appeared in the metadata log.
    pub committed: Option<Duration>,
}

/// Observer tasks, which run until this value is dropped.
#[derive(Default)]
pub struct Observers {
    pub observations: Arc<Mutex<Observations>>,
    tasks: Vec<OwnedTask<Option<()>>>,
}

impl Observers {
    /// Observes the controllers that the step does not target, or the only controller if there is just one.
    pub fn start(mut quorum: Quorum, ctx: &Arc<DrillContext>, step: DrillStep) -> Self {
        let before = quorum.members[0].1.clone();
        let mut observers = Self::default();
        if quorum.members.len() > 1 {
            quorum
                .members
                .retain(|(_, status)| ![step.controller, step.replaced].contains(&Some(status.id)));
        }
        for (address, _) in quorum.members.clone() {
            let ctx = Arc::clone(ctx);
            let observed = Arc::clone(&observers.observations);
            let before = before.clone();
            let on_status = move |reply| observed.lock().on_status(&reply, &before, step, ctx.now());
            observers.add(controllers::poll_status(
                address,
                quorum.conn_config.clone(),
                POLL_INTERVAL,
                on_status,
            ));
        }
        if let Some(broker) = step.broker {
            let observed = Arc::clone(&observers.observations);
            observers.add(watch_isr_removal(
                quorum,
                Arc::clone(ctx),
                BrokerId(broker),
                observed,
            ));
        }
        observers
    }

    fn add(&mut self, observer: impl Future<Output = ()> + Send + 'static) {
        self.tasks.push(OwnedTask(task::spawn_isolated(observer)));
    }
}

impl Observations {
    fn on_status(&mut self, reply: &StatusReply, before: &StatusReply, step: DrillStep, now: Duration) {
        if step.controller == Some(before.id) {
            if before.term < reply.term || reply.leader.as_ref().is_none_or(|leader| leader.id != before.id) {
                self.leader_missed.get_or_insert(now);
            }
            if before.term < reply.term && reply.active {
                self.successor.get_or_insert((now, reply.id));
            }
        }
        if step.broker.is_some_and(|id| reply.doubted.contains(&id)) {
            self.suspected.get_or_insert(now);
        }
    }
}

/// Waits for the metadata change that removes the broker from all ISRs of the topic.
async fn watch_isr_removal(
    quorum: Quorum,
    ctx: Arc<DrillContext>,
    broker: BrokerId,
    observed: Arc<Mutex<Observations>>,
) {
    let known = quorum.members.iter().map(|(_, reply)| reply.committed_end).max();
    let removes_broker = |change: &Change| {
        let topic = change.after.topic_by_name(&ctx.topic);
        known < Some(change.after.next_offset.0)
            && topic.is_some_and(|topic| {
                !topic
                    .partitions
                    .values()
                    .any(|partition| partition.isr.contains(&broker))
            })
    };
    loop {
        if let Ok(mut history) = MetadataHistory::open(&quorum, HistoryDepth::Latest).await {
            history.until = None;
            while let Ok(Some(change)) = history.next_step().await {
                if removes_broker(&change) {
                    let now = ctx.now();
                    let mut observed = observed.lock();
                    let ago = |wall_ms: i64| {
                        Duration::from_millis((ctx.wall_ms() - wall_ms).try_into().unwrap_or(0))
                    };
                    observed.decided = change.origin.map(|origin| {
                        (
                            now.saturating_sub(ago(origin.provenance.wall_time_ms)),
                            origin.provenance.reason.clone(),
                        )
                    });
                    observed.committed = Some(now);
                    return;
                }
            }
        }
        sleep(2 * POLL_INTERVAL).await;
    }
}
