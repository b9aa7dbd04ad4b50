//! Tracks the brokers that are starting, so that an unclean election can wait for their logs.
//!
//! The metadata shows a starting broker only as fenced, like a dead one. The active controller tells them apart by
//! their registrations and heartbeats. Every wait ends within `unclean.leader.election.wait.ms`.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerEpoch, BrokerId, Moment, PartitionId};
use metadata::image::Image;
use metadata::record::Record;

use crate::command::Heartbeat;
use crate::settings::Settings;

/// Brokers that are started together do not register at the same time. After one has started, the others have this long
/// to register. It is short, because the others may be down for good.
const REGISTRATION_GRACE: Duration = Duration::from_secs(5);

/// The evidence that a fenced broker will serve soon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartupEvidence {
    /// The broker has registered or sent a heartbeat within the session timeout.
    Contact,
    /// The broker has sent nothing yet, but this controller has just become active or another broker has just
    /// started.
    Circumstantial,
}

/// The startups that the active controller knows of.
#[derive(Clone, Debug, Default)]
pub struct BrokerStartups {
    /// The fenced brokers that this controller has not seen serving with their current epoch.
    startups: BTreeMap<BrokerId, Startup>,
    /// The brokers that were fenced when another broker finished starting, and that time.
    absent_at_last_start: BTreeMap<BrokerId, Moment>,
    /// The time since which each leaderless partition has had a replica that can lead.
    electable_since: BTreeMap<PartitionId, Moment>,
}

#[derive(Clone, Copy, Debug)]
struct Startup {
    epoch: BrokerEpoch,
    since: Moment,
    last_contact: Moment,
    evidence: StartupEvidence,
}

impl BrokerStartups {
    /// Creates the state of a newly active controller. Any fenced broker may have registered with its predecessor.
    pub(super) fn on_activation(image: &Image, now: Moment) -> Self {
        let fenced = image.brokers.iter().filter(|(_, broker)| broker.fenced);
        let startups = fenced.map(|(id, broker)| {
            let startup = Startup {
                epoch: broker.epoch,
                since: now,
                last_contact: now,
                evidence: StartupEvidence::Circumstantial,
            };
            (*id, startup)
        });
        Self {
            startups: startups.collect(),
            ..Self::default()
        }
    }

    /// Notes a decided record. `image` includes it.
    pub fn on_record(&mut self, record: &Record, image: &Image, settings: &Settings, now: Moment) {
        match record {
            Record::BrokerRegistered(it) if it.registered_at.is_none() => {
                // A broker that keeps crashing during its startup must not extend the wait.
                let interrupted = self
                    .startups
                    .get(&it.broker)
                    .filter(|startup| startup.is_live(settings, now));
                let startup = Startup {
                    epoch: it.epoch,
                    since: interrupted.map_or(now, |startup| startup.since),
                    last_contact: now,
                    evidence: StartupEvidence::Contact,
                };
                self.startups.insert(it.broker, startup);
            }
            Record::BrokerRegistrationChanged(it) if it.fenced == Some(false) => {
                self.absent_at_last_start.remove(&it.broker);
                if self.startups.remove(&it.broker).is_some() {
                    let fenced = image.brokers.iter().filter(|(_, broker)| broker.fenced);
                    self.absent_at_last_start = fenced.map(|(id, _)| (*id, now)).collect();
                }
            }
            Record::BrokerUnregistered { broker, epoch } => self.on_exit(*broker, *epoch),
            _ => {}
        }
    }

    /// Notes a heartbeat of a broker's registered incarnation.
    pub fn on_heartbeat(&mut self, heartbeat: &Heartbeat, arrived: Moment) {
        if heartbeat.want_shutdown {
            self.on_exit(heartbeat.broker, heartbeat.epoch);
        } else if let Some(startup) = self.startups.get_mut(&heartbeat.broker) {
            startup.last_contact = startup.last_contact.max(arrived);
            startup.evidence = StartupEvidence::Contact;
        }
    }

    /// Notes that an incarnation will never serve.
    pub(super) fn on_exit(&mut self, broker: BrokerId, epoch: BrokerEpoch) {
        if self
            .startups
            .get(&broker)
            .is_some_and(|startup| startup.epoch == epoch)
        {
            self.startups.remove(&broker);
            self.absent_at_last_start.remove(&broker);
        }
    }

    /// Discounts time in which the driver could not receive heartbeats.
    pub(super) fn driver_lagged(&mut self, lag: Duration, now: Moment) {
        for startup in self.startups.values_mut() {
            startup.last_contact = startup.last_contact.after(lag).min(now);
        }
    }

    /// Replaces the set of leaderless partitions that have a replica that can lead.
    pub fn set_electable(&mut self, partitions: impl Iterator<Item = PartitionId>, now: Moment) {
        let since = |id| (id, self.electable_since.get(&id).copied().unwrap_or(now));
        self.electable_since = partitions.map(since).collect();
    }

    /// Returns the reason to delay an unclean election of `partition` for a fenced broker, if there is one.
    #[must_use]
    pub fn evidence(
        &self,
        broker: BrokerId,
        partition: PartitionId,
        settings: &Settings,
        now: Moment,
    ) -> Option<StartupEvidence> {
        let electable_since = self.electable_since.get(&partition).copied().unwrap_or(now);
        let may_wait = |since: Moment| now.since(since) < settings.unclean_election_wait;
        if let Some(startup) = self
            .startups
            .get(&broker)
            .filter(|startup| startup.is_live(settings, now))
        {
            return may_wait(startup.since.max(electable_since)).then_some(startup.evidence);
        }
        let absent_at = self.absent_at_last_start.get(&broker)?;
        (now.since(*absent_at) < REGISTRATION_GRACE && may_wait(electable_since))
            .then_some(StartupEvidence::Circumstantial)
    }
}

impl Startup {
    fn is_live(&self, settings: &Settings, now: Moment) -> bool {
        now.since(self.last_contact) <= settings.session_timeout
    }
}
