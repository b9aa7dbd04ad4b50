//! What the controllers make of a blow, as they tell it themselves: they are asked how they are, and their log is followed.

use std::sync::Arc;
use std::time::Duration;

use ids::BrokerId;
use metadata::history::Step as Change;
use millrace_proto::v1::StatusReply;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::plan::Step;
use super::stage::Stage;
use crate::cluster::controllers;
use crate::cluster::past::{Depth, Past};
use crate::cluster::quorum::Quorum;

const ASK_EVERY: Duration = Duration::from_millis(10);

/// When each thing was seen first.
#[derive(Clone, Debug, Default)]
pub struct Seen {
    /// A controller does not count on the one that was active any more.
    pub leader_missed: Option<Duration>,
    /// Who is active in a later term.
    pub successor: Option<(Duration, i32)>,
    /// The active controller misses the broker.
    pub doubted: Option<Duration>,
    /// It has decided to go on without, by its own clock, and why.
    pub decided: Option<(Duration, String)>,
    /// That is in the log.
    pub committed: Option<Duration>,
}

/// They look until this is dropped.
#[derive(Default)]
pub struct Onlookers {
    pub seen: Arc<Mutex<Seen>>,
    tasks: JoinSet<()>,
}

impl Onlookers {
    /// At the controllers that a step leaves alone, or at all where it leaves none.
    pub fn at(mut quorum: Quorum, stage: &Arc<Stage>, step: Step) -> Self {
        let (before, mut onlookers) = (quorum.members[0].1.clone(), Self::default());
        if 1 < quorum.members.len() {
            quorum
                .members
                .retain(|(_, it)| ![step.controller, step.replaced].contains(&Some(it.id)));
        }
        for (address, _) in quorum.members.clone() {
            let (stage, seen, before) = (Arc::clone(stage), Arc::clone(&onlookers.seen), before.clone());
            let hear = move |reply| seen.lock().hear(&reply, &before, step, stage.now());
            onlookers.tasks.spawn(controllers::keep_asking(
                address,
                quorum.access.clone(),
                ASK_EVERY,
                hear,
            ));
        }
        if let Some(broker) = step.broker {
            let seen = Arc::clone(&onlookers.seen);
            onlookers
                .tasks
                .spawn(follow(quorum, Arc::clone(stage), BrokerId(broker), seen));
        }
        onlookers
    }
}

impl Seen {
    fn hear(&mut self, reply: &StatusReply, before: &StatusReply, step: Step, now: Duration) {
        if step.controller == Some(before.id) {
            if before.term < reply.term || reply.leader.as_ref().is_none_or(|it| it.id != before.id) {
                self.leader_missed.get_or_insert(now);
            }
            if before.term < reply.term && reply.active {
                self.successor.get_or_insert((now, reply.id));
            }
        }
        if step.broker.is_some_and(|id| reply.doubted.contains(&id)) {
            self.doubted.get_or_insert(now);
        }
    }
}

/// Waits for the change after which the topic does not rely on the broker.
async fn follow(quorum: Quorum, stage: Arc<Stage>, broker: BrokerId, seen: Arc<Mutex<Seen>>) {
    let known = quorum.members.iter().map(|(_, reply)| reply.committed_end).max();
    let is_it = |change: &Change| {
        let topic = change
            .after
            .topic_by_name(&stage.topic)
            .filter(|_| known < Some(change.after.next_offset.0));
        topic.is_some_and(|topic| !topic.partitions.values().any(|it| it.isr.contains(&broker)))
    };
    loop {
        if let Ok(mut past) = Past::open(&quorum, Depth::Present).await {
            past.until = None;
            while let Ok(Some(change)) = past.next().await {
                if is_it(&change) {
                    let (now, mut seen) = (stage.now(), seen.lock());
                    let ago = |wall_ms: i64| {
                        Duration::from_millis((stage.wall_ms() - wall_ms).try_into().unwrap_or(0))
                    };
                    seen.decided = change.origin.map(|it| {
                        (
                            now.saturating_sub(ago(it.provenance.wall_time_ms)),
                            it.provenance.reason.clone(),
                        )
                    });
                    seen.committed = Some(now);
                    return;
                }
            }
        }
        sleep(2 * ASK_EVERY).await;
    }
}
