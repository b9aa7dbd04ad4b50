//! Who was heard when: the soft state of the active controller. It is never in the log; a failover starts it afresh.
//!
//! Must not write anything: what it finds lapsed becomes a command like any other. Whoever needs to know who is alive, asks
//! here; what a broker may do is decided in [`crate::brokers`].

mod disconnect_grace;
mod log_reports;
mod session;
mod witnesses;

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerEpoch, BrokerId, DirectoryId, MetadataOffset, Moment};
use metadata::image::Image;

use crate::command::Heartbeat;
use crate::settings::Settings;
use disconnect_grace::DisconnectTracker;
use session::{BrokerSession, StreamState};
use witnesses::WitnessReports;

pub use log_reports::LogReports;
pub use session::{ExpiredSession, FenceCause, StreamEnd, StreamId};

/// Sessions of brokers, keyed by broker and epoch (R1.8).
#[derive(Clone, Debug, Default)]
#[doc(alias = "BrokerHeartbeatManager")]
pub struct BrokerLiveness {
    sessions: BTreeMap<BrokerId, BrokerSession>,
    streams: BTreeMap<StreamId, (BrokerId, BrokerEpoch)>,
    disconnects: DisconnectTracker,
    /// Where logs end.
    pub log_reports: LogReports,
}

/// Whether somebody holds a broker id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdOwnership {
    /// No live session, or its holder took leave.
    Free,
    /// The session is not over, yet its stream broke, or it never came to this controller and had the time to.
    StreamBroken,
    /// A live process holds it.
    Live,
}

impl BrokerLiveness {
    /// The state of a controller that just became active: every unfenced broker has a full fresh session, nobody has
    /// reported anything (R1.33).
    #[must_use]
    pub fn on_activation(image: &Image, now: Moment) -> Self {
        let mut liveness = Self::default();
        liveness.ensure_sessions(image, now);
        liveness
    }

    /// Gives every unfenced broker a session that has none under its epoch, so that none can go silent unseen.
    pub fn ensure_sessions(&mut self, image: &Image, now: Moment) {
        for (id, broker) in image.brokers.iter().filter(|(_, broker)| !broker.fenced) {
            if self.session(*id, broker.epoch).is_none() {
                let session = BrokerSession {
                    stream_state: StreamState::AwaitingReconnect,
                    ..BrokerSession::new(broker.epoch, now)
                };
                self.sessions.insert(*id, session);
            }
        }
    }

    /// A heartbeat arrived.
    pub fn record_heartbeat(
        &mut self,
        broker: BrokerId,
        epoch: BrokerEpoch,
        applied_end: Option<MetadataOffset>,
        arrived: Moment,
    ) {
        let session = self
            .sessions
            .entry(broker)
            .or_insert(BrokerSession::new(epoch, arrived));
        if session.epoch > epoch {
            return;
        }
        if session.epoch < epoch {
            *session = BrokerSession::new(epoch, arrived);
        }
        session.last_contact = session.last_contact.max(arrived);
        session.applied_end = applied_end.or(session.applied_end);
        (session.excused_delay, session.ignores_witnesses) = (Duration::ZERO, false);
        if matches!(
            session.stream_state,
            StreamState::Goodbye | StreamState::AwaitingReconnect
        ) {
            session.stream_state = StreamState::Unknown;
        }
    }

    /// What a heartbeat says of the disks of its broker, and of other brokers.
    pub fn record_reports(&mut self, heartbeat: &Heartbeat) {
        let session = self.sessions.get_mut(&heartbeat.broker);
        if let Some(session) = session.filter(|it| it.epoch == heartbeat.epoch) {
            session.full_directories.clone_from(&heartbeat.full_directories);
            session.witness_reports.clone_from(&heartbeat.witness_reports);
        }
    }

    /// The log directories of this incarnation that have no room, as it said last.
    #[must_use]
    pub fn full_directories(&self, broker: BrokerId, epoch: BrokerEpoch) -> &[DirectoryId] {
        self.session(broker, epoch)
            .map_or(&[], |session| session.full_directories.as_slice())
    }

    /// Something of this incarnation came on a stream. The newest stream counts: brokers open the next one before
    /// they close the last.
    pub fn bind_stream(&mut self, stream: StreamId, broker: BrokerId, epoch: BrokerEpoch, arrived: Moment) {
        self.streams.insert(stream, (broker, epoch));
        let Some(session) = self.sessions.get_mut(&broker).filter(|it| it.epoch == epoch) else {
            return;
        };
        let is_same =
            matches!(session.stream_state, StreamState::Open { stream: known, .. } if known == stream);
        if !is_same {
            session.stream_state = StreamState::Open {
                stream,
                since: arrived,
            };
        }
    }

    /// A stream ended.
    pub fn stream_closed(&mut self, stream: StreamId, end: StreamEnd, now: Moment) {
        let Some((broker, epoch)) = self.streams.remove(&stream) else {
            return;
        };
        let Some(session) = self.sessions.get_mut(&broker).filter(|it| it.epoch == epoch) else {
            return;
        };
        let StreamState::Open { stream: known, since } = session.stream_state else {
            return;
        };
        if known != stream {
            return;
        }
        session.stream_state = match end {
            StreamEnd::Goodbye => StreamState::Goodbye,
            StreamEnd::ClosedLocally => StreamState::Unknown,
            StreamEnd::Broken => {
                self.disconnects.record(broker, now);
                StreamState::Broken {
                    at: now,
                    opened: since,
                }
            }
        };
    }

    /// Whether a live process holds this id under this epoch.
    ///
    /// A controller that has just become active knows no stream of anybody. A live broker has the grace time of a
    /// broken stream to come back to it; one that is not heard by then is in no better place than one whose stream
    /// broke here. Without the grace a second process could take the id of one that is on its way.
    #[must_use]
    pub fn id_ownership(
        &self,
        broker: BrokerId,
        epoch: BrokerEpoch,
        now: Moment,
        settings: &Settings,
    ) -> IdOwnership {
        let Some(session) = self.session(broker, epoch) else {
            return IdOwnership::Free;
        };
        let since_contact = now.since(session.last_contact);
        if since_contact > settings.session_timeout {
            return IdOwnership::Free;
        }
        match session.stream_state {
            StreamState::Goodbye => IdOwnership::Free,
            StreamState::AwaitingReconnect if since_contact >= settings.disconnect_grace => {
                IdOwnership::StreamBroken
            }
            StreamState::AwaitingReconnect => IdOwnership::Live,
            StreamState::Broken { .. } | StreamState::BrokenPastGrace { .. } => IdOwnership::StreamBroken,
            StreamState::Unknown | StreamState::Open { .. } => IdOwnership::Live,
        }
    }

    /// The broker enters controlled shutdown with the batch that ends at `end`; the first one counts.
    pub fn enter_shutdown(&mut self, broker: BrokerId, epoch: BrokerEpoch, end: MetadataOffset) {
        if let Some(session) = self.sessions.get_mut(&broker).filter(|it| it.epoch == epoch) {
            session.shutdown_end = session.shutdown_end.or(Some(end));
        }
    }

    /// Forgets shutdowns that began with batches that never came to be.
    pub fn clear_shutdowns_past(&mut self, committed_end: MetadataOffset) {
        for session in self.sessions.values_mut() {
            session.shutdown_end = session.shutdown_end.filter(|end| *end <= committed_end);
        }
    }

    /// Where the controlled shutdown of this incarnation began, if it did.
    #[must_use]
    pub fn shutdown_end(&self, broker: BrokerId, epoch: BrokerEpoch) -> Option<MetadataOffset> {
        self.session(broker, epoch)?.shutdown_end
    }

    /// Whether every active broker has applied everything below `end`. One that has reported nothing yet has not
    /// (R1.25, R1.33).
    #[must_use]
    pub fn all_active_have_applied(&self, image: &Image, end: MetadataOffset) -> bool {
        image
            .brokers
            .iter()
            .filter(|(id, broker)| !broker.fenced && self.shutdown_end(**id, broker.epoch).is_none())
            .all(|(id, broker)| {
                let applied = self
                    .session(*id, broker.epoch)
                    .and_then(|session| session.applied_end);
                applied.is_some_and(|applied| applied >= end)
            })
    }

    /// The session is over: the broker was fenced, replaced or removed.
    pub fn remove_session(&mut self, broker: BrokerId) {
        self.sessions.remove(&broker);
    }

    /// The driver did not run for a while. What it could not hear in that time does not count as silence.
    pub fn driver_lagged(&mut self, lag: Duration, now: Moment) {
        self.disconnects.driver_lagged(now);
        for session in self.sessions.values_mut() {
            session.last_contact = session.last_contact.after(lag).min(now);
        }
    }

    /// The controller kept answers waiting for a while, and a broker asks one question at a time.
    pub fn excuse_delay(&mut self, time: Duration) {
        for session in self.sessions.values_mut() {
            session.excused_delay += time;
        }
    }

    /// Brokers in service against which something speaks, if not enough yet.
    #[must_use]
    pub fn suspected_brokers(&self, image: &Image, settings: &Settings, now: Moment) -> Vec<BrokerId> {
        let reports = WitnessReports::collect(&self.sessions, image, settings, now);
        let is_suspected = |id: BrokerId, session: &BrokerSession| {
            let is_broken = matches!(
                session.stream_state,
                StreamState::Broken { .. } | StreamState::BrokenPastGrace { .. }
            );
            session.is_unfenced(id, image) && (is_broken || reports.is_suspected(id))
        };
        let suspected = self
            .sessions
            .iter()
            .filter(|(id, session)| is_suspected(**id, session));
        suspected.map(|(id, _)| *id).collect()
    }

    /// Brokers that must be fenced now, the most silent first; brokers that are fenced already only lose their
    /// session (R1.30, R1.31).
    pub fn find_expired(&mut self, image: &Image, settings: &Settings, now: Moment) -> Vec<ExpiredSession> {
        self.disconnects.prune(now);
        let mut expired_sessions: Vec<ExpiredSession> = self
            .sessions
            .iter()
            .filter(|(_, session)| now.since(session.last_contact) > settings.session_timeout)
            .map(|(id, session)| session.to_expired(*id, now, FenceCause::SessionLapsed))
            .collect();
        let reports = WitnessReports::collect(&self.sessions, image, settings, now);
        expired_sessions.extend(self.expired_disconnects(&reports, image, settings, now));
        expired_sessions.extend(self.closed_sessions(settings, now));
        // One at a time: what its fence costs is judged on what the one before has left.
        if expired_sessions.is_empty() {
            expired_sessions.extend(reports.next_to_fence(&mut self.sessions, image, settings, now));
        }
        let is_unfenced = |expired: &ExpiredSession| {
            let registration = image.brokers.get(&expired.broker);
            registration.is_some_and(|broker| broker.epoch == expired.epoch && !broker.fenced)
        };
        for expired in &expired_sessions {
            if !is_unfenced(expired) {
                self.sessions.remove(&expired.broker);
            }
        }
        expired_sessions.retain(is_unfenced);
        expired_sessions.sort_by_key(|expired| (std::cmp::Reverse(expired.unresponsive_for), expired.broker));
        expired_sessions
    }

    fn expired_disconnects(
        &mut self,
        reports: &WitnessReports,
        image: &Image,
        settings: &Settings,
        now: Moment,
    ) -> Vec<ExpiredSession> {
        let mut expired_sessions = Vec::new();
        for (id, session) in &mut self.sessions {
            let StreamState::Broken { at, .. } = session.stream_state else {
                continue;
            };
            let since_contact = now.since(session.last_contact);
            if now.since(at) < settings.disconnect_grace || since_contact > settings.session_timeout {
                continue;
            }
            if !reports.contradicts_crash(*id)
                && self.disconnects.should_fence(*id, session, image, settings, now)
            {
                expired_sessions.push(session.to_expired(*id, now, FenceCause::StreamBroken));
                self.disconnects.record_fenced(*id, now);
            } else {
                session.stream_state = StreamState::BrokenPastGrace { at };
            }
        }
        expired_sessions
    }

    /// A broker that was let go is fenced when it takes leave. One that was not will not be heard again either: its
    /// disks failed, its controlled shutdown took too long.
    fn closed_sessions(&self, settings: &Settings, now: Moment) -> Vec<ExpiredSession> {
        let live = |session: &BrokerSession| now.since(session.last_contact) <= settings.session_timeout;
        self.sessions
            .iter()
            .filter(|(_, session)| session.stream_state == StreamState::Goodbye && live(session))
            .map(|(id, session)| session.to_expired(*id, now, FenceCause::TookLeave))
            .collect()
    }

    fn session(&self, broker: BrokerId, epoch: BrokerEpoch) -> Option<&BrokerSession> {
        self.sessions
            .get(&broker)
            .filter(|session| session.epoch == epoch)
    }
}
