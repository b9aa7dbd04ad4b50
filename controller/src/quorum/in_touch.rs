//! How controllers find each other: whoever is not led calls everybody, and so tells where it is. A quorum at rest asks nothing.
//!
//! Must not change a membership.

use std::time::Duration;

use futures::StreamExt;
use ids::ControllerId;
use millrace_proto::{convert, v1};
use openraft::async_runtime::{Instant, WatchReceiver};
use openraft::type_config::TypeConfigExt;

use super::doubt::Doubt;
use super::member::Quorum;
use super::probing::{ask_servers, look_for_all};
use super::seating::seats_in;
use super::types::{TypeConfig, raft_id};

/// Pause between two rounds of questions.
const ASK_INTERVAL: Duration = Duration::from_millis(100);

impl Quorum {
    /// Knows where the others are, for as long as it is polled.
    pub(super) async fn keep_in_touch(&self) {
        tokio::join!(self.follow_seats(), self.ask_around());
    }

    async fn follow_seats(&self) {
        let mut metrics = self.raft.server_metrics();
        loop {
            let seats = seats_in(metrics.borrow_watched().membership_config.membership());
            // The library has none until it has read the log.
            if !seats.is_empty() {
                self.addressing.whereabouts().seat(seats);
            }
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }

    async fn ask_around(&self) {
        loop {
            let mut wanted = self.addressing.whereabouts().take_news();
            if !self.is_led() || !self.suffrage.doubt().borrow().is_over() {
                ask_servers(&self.addressing).await;
                wanted.extend(self.addressing.whereabouts().others());
            }
            let mut asked = look_for_all(&self.addressing, wanted);
            while let Some((id, found)) = asked.next().await {
                self.weigh(id, found.as_ref().map(|found| &found.reply)).await;
            }
            self.suffrage.change(Doubt::has_asked);
            tokio::time::sleep(ASK_INTERVAL).await;
        }
    }

    /// A leader has spoken to this member.
    pub(super) fn note_led(&self) {
        *self.led_at.lock() = Some(TypeConfig::now());
    }

    fn is_led(&self) -> bool {
        let led_at = *self.led_at.lock();
        led_at.is_some_and(|at| at.elapsed() < self.timing.election_longest) || self.leads_live_quorum(None)
    }

    /// What this node tells another that asks.
    pub(super) async fn answer_probe(&self, asked: &v1::ProbeRequest) -> v1::ProbeReply {
        let held = self.addressing.cluster_id().unwrap_or_default();
        let same_cluster = asked.cluster_id.is_empty() || asked.cluster_id == held;
        let asker = raft_id(ControllerId(asked.sender.max(0)));
        if same_cluster {
            let levels = convert::controller_features(&asked.features);
            self.addressing
                .whereabouts()
                .hear_release(ControllerId(asked.sender), levels);
        }
        let (pristine, votes) = (self.store.is_pristine(), self.has_a_vote());
        let (me, contacts) = (self.addressing.controller_id(), self.addressing.contacts());
        v1::ProbeReply {
            cluster_id: held,
            id: me.0,
            directory: self.addressing.directory().to_owned(),
            pristine,
            leads_live_quorum: same_cluster && self.leads_live_quorum(Some(asker)),
            acknowledged: self.addressing.acknowledged_by(asker, &asked.directory),
            last: self.log_position().await.filter(|_| votes),
            is_learning: !pristine && !votes,
            founding: Some(self.addressing.founding().unwrap_or_default()),
            address: contacts.own.clone(),
            voters: self.addressing.voters(),
            is_listed: contacts.listed.contains_key(&me),
            auto_join: contacts.auto_join,
            features: convert::supported_features(),
        }
    }
}
