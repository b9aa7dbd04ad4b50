//! Broker liveness: the active controller's soft state. It is never stored in the log, and a failover resets it.
//!
//! This module must not write records: an expired session becomes an ordinary command. This module reports which
//! brokers are alive; [`crate::brokers`] decides their state.

mod disconnect_grace;
mod log_reports;
mod restarts;
mod session;
mod startups;
mod witnesses;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::{BrokerEpoch, BrokerId, DirectoryId, MetadataOffset, Moment, PartitionId, ProducerId};
use metadata::image::Image;

use crate::command::Heartbeat;
use crate::settings::Settings;
use disconnect_grace::DisconnectTracker;
use session::{BrokerSession, StreamState};
use witnesses::WitnessReports;

pub use log_reports::LogReports;
pub use restarts::RestartTracker;
pub use session::{ExpiredSession, FenceCause, StreamEnd, StreamId};
pub use startups::{BrokerStartups, StartupEvidence};

/// Sessions of brokers, keyed by broker and epoch (R1.8).
#[derive(Clone, Debug, Default)]
#[doc(alias = "BrokerHeartbeatManager")]
pub struct BrokerLiveness {
    sessions: BTreeMap<BrokerId, BrokerSession>,
    streams: BTreeMap<StreamId, (BrokerId, BrokerEpoch)>,
    disconnects: DisconnectTracker,
    pub log_reports: LogReports,
    /// The lowest producer ID that no lost history has used, going by the brokers that were rejected for following one.
    pub min_producer_id: ProducerId,
    pub startups: BrokerStartups,
    pub restarts: RestartTracker,
}

/// The state of the session that holds a broker ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdOwnership {
    /// There is no live session, or the broker said goodbye.
    Free,
    /// The session has not expired, but its stream broke or did not reconnect to this controller in time.
    StreamBroken,
    /// A live process holds the ID.
    Live,
}

impl BrokerLiveness {
    /// Creates the state of a newly active controller: every unfenced broker gets a fresh session, and there are no
    /// reports (R1.33).
    #[must_use]
    pub fn on_activation(image: &Image, now: Moment) -> Self {
        let mut liveness = Self {
            startups: BrokerStartups::on_activation(image, now),
            restarts: RestartTracker::on_activation(image, now),
            ..Self::default()
        };
        liveness.ensure_sessions(image, now);
        liveness
    }

    /// Creates a session for every unfenced broker that has none for its epoch, so that no failure goes undetected.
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

    /// Records the arrival of a heartbeat.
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
        session.excused_delay = Duration::ZERO;
        session.ignores_witnesses = false;
        if matches!(
            session.stream_state,
            StreamState::Goodbye | StreamState::AwaitingReconnect
        ) {
            session.stream_state = StreamState::Unknown;
        }
    }

    /// Records a heartbeat's full directories, damaged and unusable replicas, and witness reports.
    pub fn record_reports(&mut self, heartbeat: &Heartbeat) {
        let session = self.sessions.get_mut(&heartbeat.broker);
        if let Some(session) = session.filter(|session| session.epoch == heartbeat.epoch) {
            session.full_directories.clone_from(&heartbeat.full_directories);
            session.unusable_replicas.clone_from(&heartbeat.unusable_replicas);
            session.damaged_replicas = heartbeat.damaged_replicas.iter().map(|(id, _)| *id).collect();
            session.witness_reports.clone_from(&heartbeat.witness_reports);
            session.synced_replicas = heartbeat.synced_replicas.iter().copied().collect();
        }
    }

    /// Returns true if the broker's registered incarnation has synced its replica in the partition's current epoch.
    #[must_use]
    pub fn has_synced(&self, image: &Image, broker: BrokerId, id: PartitionId) -> bool {
        let registration = image.brokers.get(&broker);
        let session = registration.and_then(|registration| self.session(broker, registration.epoch));
        let synced_in = session.and_then(|session| session.synced_replicas.get(&id));
        image
            .partition(id)
            .is_some_and(|state| synced_in == Some(&state.epoch))
    }

    /// Returns true if the broker's registered incarnation has last reported its replica as damaged.
    #[must_use]
    pub fn is_damaged(&self, image: &Image, broker: BrokerId, id: PartitionId) -> bool {
        let registration = image.brokers.get(&broker);
        let session = registration.and_then(|registration| self.session(broker, registration.epoch));
        session.is_some_and(|session| session.damaged_replicas.contains(&id))
    }

    /// Returns the directories that this incarnation last reported as full.
    #[must_use]
    pub fn full_directories(&self, broker: BrokerId, epoch: BrokerEpoch) -> &[DirectoryId] {
        self.session(broker, epoch)
            .map_or(&[], |session| session.full_directories.as_slice())
    }

    /// Returns the replicas that this incarnation last reported as unusable.
    #[must_use]
    pub fn unusable_replicas(&self, broker: BrokerId, epoch: BrokerEpoch) -> BTreeSet<PartitionId> {
        self.session(broker, epoch)
            .map(|session| session.unusable_replicas.clone())
            .unwrap_or_default()
    }

    /// Binds a stream to the incarnation that sent a message on it. The newest stream wins, because a broker opens the
    /// next stream before it closes the previous one.
    pub fn bind_stream(&mut self, stream: StreamId, broker: BrokerId, epoch: BrokerEpoch, arrived: Moment) {
        self.streams.insert(stream, (broker, epoch));
        let Some(session) = self
            .sessions
            .get_mut(&broker)
            .filter(|session| session.epoch == epoch)
        else {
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

    /// Records the end of a stream.
    pub fn stream_closed(&mut self, stream: StreamId, end: StreamEnd, now: Moment) {
        let Some((broker, epoch)) = self.streams.remove(&stream) else {
            return;
        };
        if end == StreamEnd::Goodbye {
            self.startups.on_exit(broker, epoch);
        }
        let Some(session) = self
            .sessions
            .get_mut(&broker)
            .filter(|session| session.epoch == epoch)
        else {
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

    /// Returns whether a live process holds this ID with this epoch.
    ///
    /// A newly active controller has no streams. A live broker has the disconnect grace period to reconnect; after that
    /// it is treated as if its stream had broken. Without the grace period, a second process could take the ID of a
    /// broker that is reconnecting.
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

    /// Returns true if this incarnation has sent this controller a heartbeat with an applied offset.
    #[must_use]
    pub fn is_following(&self, broker: BrokerId, epoch: BrokerEpoch) -> bool {
        self.session(broker, epoch)
            .is_some_and(|session| session.applied_end.is_some())
    }

    /// Records that the broker entered controlled shutdown in the batch that ends at `end`. The first offset is kept.
    pub fn enter_shutdown(&mut self, broker: BrokerId, epoch: BrokerEpoch, end: MetadataOffset) {
        if let Some(session) = self
            .sessions
            .get_mut(&broker)
            .filter(|session| session.epoch == epoch)
        {
            session.shutdown_end = session.shutdown_end.or(Some(end));
        }
    }

    /// Clears controlled shutdowns whose batches were never committed.
    pub fn clear_shutdowns_past(&mut self, committed_end: MetadataOffset) {
        for session in self.sessions.values_mut() {
            session.shutdown_end = session.shutdown_end.filter(|end| *end <= committed_end);
        }
    }

    /// Returns the offset at which this incarnation entered controlled shutdown, if it did.
    #[must_use]
    pub fn shutdown_end(&self, broker: BrokerId, epoch: BrokerEpoch) -> Option<MetadataOffset> {
        self.session(broker, epoch)?.shutdown_end
    }

    /// Returns true if every active broker has applied all records below `end`. A broker that has not reported yet
    /// counts as behind (R1.25, R1.33).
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

    /// Removes the session of a broker that was fenced, replaced or unregistered.
    pub fn remove_session(&mut self, broker: BrokerId) {
        self.sessions.remove(&broker);
    }

    /// Extends all sessions after the driver was paused, because it could not receive heartbeats during that time.
    pub fn driver_lagged(&mut self, lag: Duration, now: Moment) {
        self.disconnects.driver_lagged(now);
        self.startups.driver_lagged(lag, now);
        for session in self.sessions.values_mut() {
            session.last_contact = session.last_contact.after(lag).min(now);
        }
    }

    /// Discounts time in which the controller delayed its replies, because a broker has only one heartbeat in flight.
    pub fn excuse_delay(&mut self, time: Duration) {
        for session in self.sessions.values_mut() {
            session.excused_delay += time;
        }
    }

    /// Returns the unfenced brokers that show signs of failure, but not enough to fence them.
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

    /// Returns the active brokers that have recently sent this controller a heartbeat, and show no sign of failure.
    #[must_use]
    pub fn dependable_brokers(&self, image: &Image, settings: &Settings, now: Moment) -> BTreeSet<BrokerId> {
        let suspected = self.suspected_brokers(image, settings, now);
        let silence_max = (settings.session_timeout / 2).max(2 * settings.heartbeat_interval);
        let is_current = |session: &BrokerSession| {
            session.applied_end.is_some()
                && session.stream_state != StreamState::Goodbye
                && now.since(session.last_contact) <= silence_max
        };
        let dependable = image.brokers.iter().filter(|(id, broker)| {
            broker.is_active()
                && !suspected.contains(id)
                && self.session(**id, broker.epoch).is_some_and(is_current)
        });
        dependable.map(|(id, _)| *id).collect()
    }

    /// Returns the brokers to fence now, longest unresponsive first. Brokers that are already fenced only lose their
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
        // Fence one at a time, so that each is evaluated on the result of the previous fencing.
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

    /// Returns the brokers that said goodbye. One with an approved shutdown is already fenced. Any other is gone too,
    /// for example because its disks failed or its controlled shutdown timed out.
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
