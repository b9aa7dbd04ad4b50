//! A node at work: it serves, is asked to stop, and closes in order.
//!
//! Must not: decide when a broker may serve or stop; [`broker_core::lifecycle`] does.

use std::sync::Arc;
use std::time::Duration;

use broker_core::lifecycle::{CleanShutdownMarker, StopCause};
use host::ExitReason;
use ids::{IncarnationId, Moment};
use net::BoundSockets;
use observe::Signals;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tracing::{error, info, warn};

use super::ending;
use super::protection::Protection;
use super::start;
use crate::clients::accept;
use crate::clients::desk::Desk;
use crate::clients::entrance::Entrance;
use crate::controllers::session::Life;
use crate::controllers::told::Told;
use crate::metrics::State;
use crate::node::Node;
use crate::node::stop::Reason;
use crate::storage::dirs::Loading;
use crate::storage::event::{Event, LaneHandle};
use crate::{coordinator, essential, replication};

/// How long the last answers may take to leave: what waits for others was answered when leaderships moved.
const LAST_ANSWERS_MAX: Duration = Duration::from_millis(500);

/// The controller's word that this broker may serve comes a little before the metadata that say so.
const OWN_IMAGE_MAX: Duration = Duration::from_secs(1);

/// A node whose parts are at work.
pub struct Running {
    node: Arc<Node>,
    protection: Protection,
    /// Where clients log in, of each listener.
    desks: Vec<Option<Arc<Desk>>>,
    /// This process.
    incarnation: IncarnationId,
    lanes: Vec<LaneHandle>,
    life: watch::Receiver<Life>,
    told: UnboundedSender<Told>,
    stopping: watch::Sender<bool>,
    /// When the process was asked to stop.
    asked_at: Option<Moment>,
    /// What writes checkpoints from time to time.
    housekeeping: Vec<JoinHandle<()>>,
}

impl Running {
    /// Starts everything that works by itself.
    ///
    /// # Errors
    /// When the system gives no thread.
    pub fn start(
        node: Arc<Node>,
        protection: Protection,
        desks: Vec<Option<Arc<Desk>>>,
    ) -> std::io::Result<Running> {
        let (proposals, submitted) = unbounded_channel();
        let (fetching, orders) = unbounded_channel();
        let (doomed, removals) = unbounded_channel();
        let lanes = start::lanes(&node, proposals, fetching, doomed)?;
        let (told, from_node) = unbounded_channel();
        let (life, lives) = watch::channel(Life::Starting);
        let incarnation = start::session(&node, from_node, life);
        start::following(&node, &lanes, incarnation, &told);
        start::witnessing(&node, &told);
        let housekeeping = start::housekeeping(&node, &lanes, removals);
        start::watching_directories(&node, &lanes, &told);
        essential::spawn(
            "in-sync proposals",
            replication::isr::run(Arc::clone(&node), submitted),
        );
        essential::spawn(
            "leadership of coordinators",
            coordinator::watch::run(Arc::clone(&node)),
        );
        essential::spawn("fetchers", replication::fetchers::run(Arc::clone(&node), orders));
        Ok(Running {
            node,
            protection,
            desks,
            incarnation,
            lanes,
            life: lives,
            told,
            stopping: watch::Sender::new(false),
            asked_at: None,
            housekeeping,
        })
    }

    /// Serves clients once the controller says so, until the process is asked to stop or cannot go on.
    pub async fn until_stopped(mut self, bound: Vec<BoundSockets>, mut signals: Signals) -> ExitReason {
        let mut bound = Some(bound);
        loop {
            let life = self.life.borrow_and_update().clone();
            match life {
                Life::Starting => {}
                Life::Serving => {
                    if let Some(bound) = bound.take()
                        && let Err(error) = self.serve(bound).await
                    {
                        error!(%error, "a listener cannot listen");
                        return ExitReason::StartupFailed(vec![format!("listeners: {error}")]);
                    }
                }
                Life::Ended(cause) => return self.close(&cause).await,
            }
            tokio::select! {
                changed = self.life.changed() => {
                    if changed.is_err() {
                        return self.close(&StopCause::Orphaned).await;
                    }
                }
                () = signals.wait_for_stop() => {
                    match self.asked_at {
                        None => info!("asked to stop"),
                        Some(_) => info!("asked to stop again"),
                    }
                    self.asked_at.get_or_insert_with(|| self.node.clock.now());
                    // The session lives as long as this. It decides what the second time means.
                    let _ = self.told.send(Told::ShutdownAsked);
                }
                reason = self.node.stop.requested() => return self.fail(&reason).await,
            }
        }
    }

    async fn serve(&self, bound: Vec<BoundSockets>) -> std::io::Result<()> {
        // Who connects at once is told of this broker.
        let _ = tokio::time::timeout(OWN_IMAGE_MAX, self.finds_itself()).await;
        let mut addresses = Vec::new();
        let listeners = self.node.settings.listeners.iter();
        let protected = self.protection.listeners.iter().zip(&self.desks);
        for ((listener, (tls, desk)), bound) in listeners.zip(protected).zip(bound) {
            let name = listener.bind.name.as_str();
            let metrics = Arc::clone(&self.node.metrics);
            let entrance = Entrance::new(name, tls.clone(), desk.clone(), metrics);
            let listener = bound.listen()?;
            addresses.extend(
                listener
                    .addresses()
                    .iter()
                    .map(|address| format!("{name}://{address}")),
            );
            let node = Arc::clone(&self.node);
            tokio::spawn(accept::accept(
                entrance,
                listener,
                node,
                self.stopping.subscribe(),
            ));
        }
        self.node.health.listening();
        let epoch = self.node.epoch().map_or(-1, |epoch| epoch.0);
        info!(broker = %self.node.id, epoch, partitions = self.node.partitions.len(), listeners = addresses.join(","),
            "ready");
        Ok(())
    }

    /// Comes back when the published metadata has this broker among those that serve.
    async fn finds_itself(&self) {
        loop {
            let image = Arc::clone(&self.node.published.load().image);
            if image.brokers.get(&self.node.id).is_some_and(|me| !me.fenced) {
                return;
            }
            self.node.next_image(image.next_offset).await;
        }
    }

    /// Closes the logs, writes the checkpoints, then the mark (L-24).
    async fn close(self, cause: &StopCause) -> ExitReason {
        let begun = self.node.clock.now();
        self.say_if_not_let_go(cause);
        self.stopping.send_replace(true);
        self.node.health.is(State::Closing);
        // What is in flight is answered first; a peer that takes nothing in holds nobody up.
        let answered = self.node.connections.all_ended();
        if tokio::time::timeout(LAST_ANSWERS_MAX, answered).await.is_err() {
            let left = self.node.connections.count();
            info!(
                connections = left,
                "closing with requests that are not answered yet"
            );
        }
        info!(partitions = self.node.partitions.len(), "closing the logs");
        // A checkpoint taken from lanes that have ended would be empty.
        self.housekeeping.iter().for_each(JoinHandle::abort);
        // All at once: each has its own logs.
        let closing = self.lanes.iter().map(|lane| {
            let (reply, closed) = oneshot::channel();
            lane.send(Event::Close(reply));
            closed
        });
        let closing: Vec<_> = closing.collect();
        let mut marks = Vec::new();
        for closed in closing {
            marks.extend(closed.await.unwrap_or_default());
        }
        let (dirs, loading) = (Arc::clone(&self.node.dirs), self.node.loading());
        let stop = CleanShutdownMarker::for_shutdown(self.node.epoch(), self.incarnation, dirs.clean_stop());
        let written = tokio::task::spawn_blocking(move || {
            // The checkpoints tell of logs that were not opened, too; what lanes know would take their place.
            let written = match loading {
                Loading::Finished => dirs
                    .write_high_watermarks(&marks)
                    .and(dirs.write_recovery(&marks)),
                Loading::Unfinished => Ok(()),
            };
            // A directory that lacks something is not marked; the others are.
            written.and(stop.map_or(Ok(()), |stop| dirs.mark_clean(&stop, loading)))
        });
        match written.await {
            Ok(Ok(())) => {}
            Ok(Err(fault)) => error!(%fault, "the shutdown is not clean"),
            Err(error) => error!(%error, "the shutdown is not clean"),
        }
        // From when it was asked to, for that is what whoever asked waited.
        let now = self.node.clock.now();
        let took_ms = now.since(self.asked_at.unwrap_or(begun)).as_millis();
        let closing_ms = now.since(begun).as_millis();
        info!(?cause, took_ms, closing_ms, "stopped");
        ending::of(cause)
    }

    /// The stop is as clean as any other (R1.16), but what this broker leads may have no leader for a while.
    fn say_if_not_let_go(&self, cause: &StopCause) {
        let why = match cause {
            StopCause::ShutdownTimedOut => "the controller did not let it go in time",
            StopCause::NoControllerAnswers => "no controller answers",
            StopCause::AskedAgain => "it was asked to stop again",
            _ => return,
        };
        let led = self.node.partitions.led();
        warn!(
            why,
            led, "stopping without being let go; what this broker leads moves when a controller takes note"
        );
    }

    async fn fail(self, reason: &Reason) -> ExitReason {
        error!(%reason, "stopping");
        let why = reason.to_string();
        self.close(&StopCause::Orphaned).await;
        ExitReason::Failed(why)
    }
}
