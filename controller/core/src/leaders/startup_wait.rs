//! Decides whether an unclean election waits for a broker that is starting. A broker reports its log ends only once it
//! has recovered its logs, so until then any of its replicas may have the best log.

use ids::{BrokerId, Moment, PartitionId};
use metadata::image::{Image, Partition};

use crate::decision::DecisionContext;
use crate::liveness::{BrokerLiveness, StartupEvidence};
use crate::settings::Settings;

/// The state that the wait depends on.
#[derive(Clone, Copy, Debug)]
pub struct StartupWait<'a> {
    pub image: &'a Image,
    pub settings: &'a Settings,
    pub liveness: &'a BrokerLiveness,
    pub now: Moment,
}

impl<'a> StartupWait<'a> {
    /// Takes the state from a decision's inputs.
    #[must_use]
    pub fn new(context: &DecisionContext<'a>, liveness: &'a BrokerLiveness) -> Self {
        Self {
            image: context.image,
            settings: context.settings,
            liveness,
            now: context.now,
        }
    }

    /// Returns true if a broker of the partition is starting or may be about to. An automatic election waits for both.
    #[must_use]
    pub fn expects_broker(&self, id: PartitionId) -> bool {
        self.awaited(id).next().is_some()
    }

    /// Returns the partition's brokers that are known to be starting. A requested election waits only for these,
    /// because the operator has declared the others lost.
    #[must_use]
    pub fn starting_brokers(&self, id: PartitionId) -> Vec<BrokerId> {
        let known = self
            .awaited(id)
            .filter(|(_, evidence)| *evidence == StartupEvidence::Contact);
        known.map(|(broker, _)| broker).collect()
    }

    fn awaited(&self, id: PartitionId) -> impl Iterator<Item = (BrokerId, StartupEvidence)> + '_ {
        let state = self
            .image
            .partition(id)
            .filter(|state| is_electable(self.image, state));
        state.into_iter().flat_map(move |state| {
            state.replicas.iter().filter_map(move |&broker| {
                let may_return =
                    self.image.brokers.get(&broker)?.fenced && self.image.is_replica_online(state, broker);
                let evidence = self
                    .liveness
                    .startups
                    .evidence(broker, id, self.settings, self.now)?;
                may_return.then_some((broker, evidence))
            })
        })
    }
}

/// Returns the leaderless partitions that have a replica that can lead.
pub fn electable_partitions(image: &Image) -> impl Iterator<Item = PartitionId> + '_ {
    let leaderless = image.lookup().leaderless();
    leaderless.filter(|id| {
        image
            .partition(*id)
            .is_some_and(|state| is_electable(image, state))
    })
}

fn is_electable(image: &Image, state: &Partition) -> bool {
    let can_lead = |id: &BrokerId| {
        image.brokers.get(id).is_some_and(|broker| broker.is_active()) && image.is_replica_online(state, *id)
    };
    state.leader.is_none() && state.replicas.iter().any(can_lead)
}
