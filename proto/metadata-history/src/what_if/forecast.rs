//! Computes the cost of every single failure in one pass over the partitions.

use std::collections::BTreeMap;

use ids::{BrokerId, PartitionId};
use metadata::image::{Broker, Image, Partition, Topic};
use metadata::min_isr;
use metadata::readiness::{can_lead_diskless, can_use_store_instead};
use metadata::record::ConfigResource;

use super::failure::{Cost, Failure, NodeFacts, Weakness};
use super::partition::{Replica, ReplicaSet, Service, Survivors};

/// What each single failure would cost now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Forecast {
    /// The partitions that have no leader or reject writes even without a further failure.
    pub unavailable: Vec<PartitionId>,
    /// One entry for each running broker and available voter, and for each of their disks and racks.
    pub costs: BTreeMap<Failure, Cost>,
}

impl Forecast {
    /// Computes the forecast.
    #[must_use]
    pub fn new(image: &Image, facts: &NodeFacts) -> Self {
        let cluster = Cluster::new(image, facts);
        let mut forecast = Self::default();
        let of_brokers = cluster.scenarios.values().flatten();
        let of_voters = facts.voters.iter().filter(|(_, voter)| voter.is_available);
        let failures = of_brokers
            .map(|scenario| scenario.failure.clone())
            .chain(of_voters.clone().map(|(id, _)| Failure::Controller(*id)))
            .chain(of_voters.filter_map(|(_, voter)| voter.rack.clone().map(Failure::Rack)));
        for failure in failures {
            let cost = Cost {
                stops_quorum: cluster.has_quorum && !facts.has_quorum_after(Some(&failure)),
                loses_metadata: facts.voters_after(None) > 0 && facts.voters_after(Some(&failure)) == 0,
                ..Cost::default()
            };
            forecast.costs.insert(failure, cost);
        }
        for topic in image.topics.values() {
            forecast.add_topic(&cluster, topic);
        }
        forecast
    }

    fn add_topic(&mut self, cluster: &Cluster<'_>, topic: &Topic) {
        let overrides = Overrides::new(cluster.image, topic);
        let is_diskless = cluster.image.is_diskless(topic.id);
        for (index, state) in &topic.partitions {
            let id = PartitionId {
                topic: topic.id,
                index: *index,
            };
            let replicas = cluster.replicas(id, state, &overrides);
            if is_diskless {
                self.add_diskless(cluster, id, state, &replicas);
                continue;
            }
            // Any replica may become the leader, and each applies its own default.
            let defaults = state.replicas.iter().filter_map(|id| *cluster.min_isrs.get(id)?);
            let set = ReplicaSet {
                state,
                replicas: &replicas,
                min_isr: overrides.min_isr.or_else(|| defaults.max()).unwrap_or(1) as usize,
                allows_unclean_elections: (overrides.unclean)
                    .unwrap_or(cluster.facts.allows_unclean_elections),
            };
            self.add_replicated(cluster, id, &set);
        }
    }

    fn add_replicated(&mut self, cluster: &Cluster<'_>, id: PartitionId, set: &ReplicaSet<'_>) {
        let running = set.survivors(None);
        let now = match set.state.leader {
            None => Service::Offline,
            Some(_) if cluster.has_quorum => set.service(&running),
            Some(_) => set.service_without_quorum(&running),
        };
        if now != Service::ReadWrite {
            self.unavailable.push(id);
        }
        let loses_records =
            |survivors: &Survivors| running.have_all_records() && !survivors.have_all_records();
        for scenario in cluster.scenarios_of(set.replicas) {
            let failure = &scenario.failure;
            let survivors = set.survivors(Some(failure));
            let with_quorum = set.service(&survivors);
            let service = if scenario.has_quorum {
                with_quorum
            } else {
                set.service_without_quorum(&survivors)
            };
            let is_lost = loses_records(&survivors);
            if service <= now && !is_lost {
                continue;
            }
            let cost = self.cost_mut(failure);
            match service {
                Service::Offline if now < service => cost.offline.push(id),
                Service::ReadOnly if now < service => cost.read_only.push(id),
                _ => {}
            }
            if is_lost {
                cost.lost.push(id);
                let is_overwritten = scenario.has_quorum && set.elects_uncleanly(&survivors);
                if !matches!(failure, Failure::Disk(..)) && (is_overwritten || !set.is_synced()) {
                    cost.lost_in_power_failure.push(id);
                }
            }
            let weakness = if is_lost || now < with_quorum {
                set.weakness(failure)
            } else {
                Weakness::NoQuorum
            };
            cost.weaknesses.push((id, weakness));
        }
    }

    /// The records are in the object store, so the partition only needs another leader.
    fn add_diskless(
        &mut self,
        cluster: &Cluster<'_>,
        id: PartitionId,
        state: &Partition,
        replicas: &[Replica<'_>],
    ) {
        let is_leader = |replica: &&Replica<'_>| replica.is_running && state.leader == Some(replica.broker);
        let Some(leader) = replicas.iter().find(is_leader) else {
            return self.unavailable.push(id);
        };
        for scenario in cluster.scenarios_of(std::slice::from_ref(leader)) {
            let weakness = if !scenario.has_successor {
                Weakness::NoSuccessor
            } else if !scenario.has_quorum {
                Weakness::NoQuorum
            } else {
                continue;
            };
            let cost = self.cost_mut(&scenario.failure);
            cost.offline.push(id);
            cost.weaknesses.push((id, weakness));
        }
    }

    fn cost_mut(&mut self, failure: &Failure) -> &mut Cost {
        let cost = self.costs.get_mut(failure);
        cost.expect("the failure of every scenario has an entry")
    }
}

/// A failure that affects a broker, with the consequences that are the same for all its partitions.
struct Scenario {
    failure: Failure,
    has_quorum: bool,
    /// True if a broker remains that can take over its diskless partitions.
    has_successor: bool,
}

struct Cluster<'a> {
    image: &'a Image,
    facts: &'a NodeFacts,
    has_quorum: bool,
    min_isrs: BTreeMap<BrokerId, Option<u32>>,
    /// Only running brokers have an entry.
    scenarios: BTreeMap<BrokerId, Vec<Scenario>>,
}

impl<'a> Cluster<'a> {
    fn new(image: &'a Image, facts: &'a NodeFacts) -> Self {
        let running = image.brokers.iter().filter(|(_, broker)| broker.is_active());
        Self {
            image,
            facts,
            has_quorum: facts.has_quorum_after(None),
            min_isrs: min_isr::by_broker(image).collect(),
            scenarios: running
                .map(|(id, broker)| (*id, scenarios(image, facts, *id, broker)))
                .collect(),
        }
    }

    fn replicas(&self, id: PartitionId, state: &Partition, overrides: &Overrides) -> Vec<Replica<'a>> {
        let replica = |(broker, directory): (&BrokerId, &ids::DirectoryId)| {
            let registered = self.image.brokers.get(broker);
            let is_online = registered.is_some_and(|registered| {
                registered.is_active() && registered.is_directory_online(*directory)
            });
            let unusable = self.facts.unusable.get(broker);
            Replica {
                broker: *broker,
                rack: registered.and_then(|registered| registered.rack.as_deref()),
                directory: *directory,
                is_running: is_online && !unusable.is_some_and(|unusable| unusable.contains(&id)),
                syncs: (overrides.syncs).unwrap_or_else(|| self.facts.syncing_brokers.contains(broker)),
            }
        };
        state
            .replicas
            .iter()
            .zip(&state.directories)
            .map(replica)
            .collect()
    }

    /// Returns each failure of a running replica once.
    fn scenarios_of<'s>(&'s self, replicas: &'s [Replica<'s>]) -> impl Iterator<Item = &'s Scenario> {
        replicas.iter().enumerate().flat_map(move |(index, replica)| {
            let of_broker = self.scenarios.get(&replica.broker).into_iter().flatten();
            of_broker.filter(move |scenario| {
                let fails = |other: &Replica<'_>| other.is_running && other.fails_with(&scenario.failure);
                fails(replica) && !replicas[..index].iter().any(fails)
            })
        })
    }
}

fn scenarios(image: &Image, facts: &NodeFacts, id: BrokerId, broker: &Broker) -> Vec<Scenario> {
    let disks = broker.directories.iter().map(|disk| Failure::Disk(id, *disk));
    let failures = [Failure::Broker(id)]
        .into_iter()
        .chain(disks)
        .chain(broker.rack.clone().map(Failure::Rack));
    let scenario = |failure: Failure| {
        let has_successor = image.brokers.iter().any(|(other, registered)| {
            let fails =
                *other == id || (matches!(failure, Failure::Rack(_)) && registered.rack == broker.rack);
            !fails && can_lead_diskless(image, *other) && can_use_store_instead(image, *other, id)
        });
        Scenario {
            has_quorum: facts.has_quorum_after(Some(&failure)),
            has_successor,
            failure,
        }
    };
    failures.map(scenario).collect()
}

/// The values that are set on a topic.
struct Overrides {
    min_isr: Option<u32>,
    syncs: Option<bool>,
    unclean: Option<bool>,
}

impl Overrides {
    fn new(image: &Image, topic: &Topic) -> Self {
        let resource = ConfigResource::Topic(topic.name.clone());
        let value = |key: &str| image.config(&resource, key).map(str::trim);
        Self {
            min_isr: min_isr::of_topic(image, topic),
            syncs: value("flush.messages").map(|text| text.parse() == Ok(1_i64)),
            unclean: value("unclean.leader.election.enable").map(|text| text.eq_ignore_ascii_case("true")),
        }
    }
}
