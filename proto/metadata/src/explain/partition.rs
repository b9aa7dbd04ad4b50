//! Why a partition has no leader, takes no writes, or is otherwise not as it should be.

use super::explanation::{Explanation, Finding, Health, listed};
use super::trail::{Event, Trail};
use crate::feature::MIN_IN_SYNC_REPLICAS;
use crate::image::{Image, Partition, Topic};
use crate::record::ConfigResource;
use ids::{BrokerId, PartitionId, PartitionIndex};

/// Explains a partition; `None` where the topic has no such one.
#[must_use]
pub fn partition(image: &Image, trail: &Trail, topic: &Topic, index: PartitionIndex) -> Option<Explanation> {
    let case = Case {
        image,
        trail,
        topic,
        id: PartitionId {
            topic: topic.id,
            index,
        },
        state: topic.partitions.get(&index)?,
        name: format!("{}-{index}", topic.name),
    };
    Some(match case.state.leader {
        None => case.leaderless(),
        Some(leader) => case.led_by(leader),
    })
}

/// How bad a partition is.
pub(super) fn health(image: &Image, topic: &Topic, state: &Partition) -> Health {
    if state.leader.is_none() {
        Health::Down
    } else if state.in_sync.len() == state.replicas.len() {
        Health::Well
    } else if state.in_sync.len() < minimum(image, topic, state).0 {
        Health::ReadOnly
    } else {
        Health::Degraded
    }
}

/// How many must be in sync (R3.20), and who says so. What only the files of nodes say is not known here.
fn minimum(image: &Image, topic: &Topic, state: &Partition) -> (usize, ConfigResource) {
    let given = |resource: ConfigResource| {
        let count: usize = image
            .config(&resource, MIN_IN_SYNC_REPLICAS)?
            .trim()
            .parse()
            .ok()?;
        Some((count.min(state.replicas.len() - state.adding.len()), resource))
    };
    let own = given(ConfigResource::Topic(topic.name.clone()));
    own.or_else(|| given(ConfigResource::ClusterDefault))
        .unwrap_or((1, ConfigResource::ClusterDefault))
}

/// Why a broker does not serve; `None` where it does.
pub(super) fn absence(image: &Image, trail: &Trail, id: BrokerId) -> Option<Finding> {
    let is = match image.brokers.get(&id) {
        None => "is not registered",
        Some(broker) if broker.fenced => "is fenced",
        Some(broker) if broker.in_controlled_shutdown => "is in controlled shutdown",
        Some(_) => return None,
    };
    Some(Finding::with_reason(
        format!("broker {id} {is}"),
        trail.last(&Event::Standing(id)),
    ))
}

struct Case<'a> {
    image: &'a Image,
    trail: &'a Trail,
    topic: &'a Topic,
    id: PartitionId,
    state: &'a Partition,
    name: String,
}

impl Case<'_> {
    /// Why a replica can neither lead nor follow; `None` where it can.
    fn hindrance(&self, id: BrokerId) -> Option<Finding> {
        absence(self.image, self.trail, id).or_else(|| {
            let text = format!("the log directory of {} on broker {id} has failed", self.name);
            let origin = self.trail.last(&Event::DirectoryFailed(id));
            (!self.image.replica_is_online(self.state, id)).then(|| Finding::of(text, origin))
        })
    }

    /// What ends the hindrance of one of these.
    fn bring_back(&self, ids: &[BrokerId]) -> String {
        let is_away = |id: &&BrokerId| absence(self.image, self.trail, **id).is_some();
        match (ids.iter().filter(is_away).collect::<Vec<_>>().as_slice(), ids) {
            ([one], _) => format!("start broker {one}, or let it reach the controllers"),
            ([], [first, ..]) => format!("see to the failed disk of broker {first}, and restart it"),
            (several, _) => format!("start one of the brokers {}", listed(several)),
        }
    }

    fn leaderless(&self) -> Explanation {
        let Self {
            state, name, trail, ..
        } = self;
        let text = format!(
            "{name} has no leader; ISR {}, ELR {}",
            listed(&state.in_sync),
            listed(&state.eligible)
        );
        let mut told = Explanation::of(
            Health::Down,
            Finding::of(text, trail.last(&Event::Leader(self.id))),
        );
        for id in &state.replicas {
            told.causes.extend(self.hindrance(*id));
            if !state.has_everything(*id) {
                let text = format!("broker {id} is not eligible, it may lack committed records");
                told.causes.push(Finding::with_reason(
                    text,
                    trail.last(&Event::LostTrust(self.id, *id)),
                ));
            }
        }
        let complete: Vec<BrokerId> = state
            .replicas
            .iter()
            .copied()
            .filter(|id| state.has_everything(*id))
            .collect();
        let last = state.last_known_leader.filter(|id| self.hindrance(*id).is_some());
        let preview =
            format!("`millrace partition recover {name} --preview` shows what an unclean election gives up");
        let somebody_runs = state.replicas.iter().any(|id| self.hindrance(*id).is_none());
        let otherwise = match somebody_runs {
            true => format!("; if it is gone for good, {preview}"),
            false => String::new(),
        };
        told.next = Some(match (complete.as_slice(), last) {
            ([_, ..], _) => format!(
                "{}: it has all that is committed, and leads at once{otherwise}",
                self.bring_back(&complete)
            ),
            ([], Some(last)) => format!(
                "{}: it led last, and leads again with what it has{otherwise}",
                self.bring_back(&[last])
            ),
            ([], None) if somebody_runs => {
                format!("nobody is known to have all that is committed; {preview}")
            }
            ([], None) => format!("{}; then {preview}", self.bring_back(&state.replicas)),
        });
        told
    }

    fn led_by(&self, leader: BrokerId) -> Explanation {
        let Self {
            state, name, trail, ..
        } = self;
        let health = health(self.image, self.topic, state);
        let (minimum, said_by) = minimum(self.image, self.topic, state);
        let sets = format!(
            "leader {leader}, ISR {} of {}",
            listed(&state.in_sync),
            listed(&state.replicas)
        );
        let (is, began) = match health {
            Health::ReadOnly => ("refuses writes with acks=all", Event::InSync(self.id)),
            _ if state.is_reassigning() => ("is being reassigned", Event::Reassignment(self.id)),
            Health::Degraded => ("is under-replicated", Event::InSync(self.id)),
            _ => ("is well", Event::Leader(self.id)),
        };
        let mut told = Explanation::of(
            health,
            Finding::of(format!("{name} {is}; {sets}"), trail.last(&began)),
        );
        if health == Health::ReadOnly {
            let origin = trail.last(&Event::Config(said_by, MIN_IN_SYNC_REPLICAS.to_owned()));
            told.causes.push(Finding::of(
                format!("{MIN_IN_SYNC_REPLICAS} is {minimum}"),
                origin,
            ));
        }
        let missing: Vec<BrokerId> = state
            .replicas
            .iter()
            .copied()
            .filter(|id| !state.in_sync.contains(id))
            .collect();
        told.causes.extend(missing.iter().map(|id| self.out_of_sync(*id)));
        if let Some(origin) = trail.last(&Event::UncleanElection(self.id)) {
            told.causes
                .push(Finding::with_reason("it had an unclean election", Some(origin)));
        }
        let (hindered, running): (Vec<BrokerId>, Vec<BrokerId>) =
            missing.iter().partition(|id| self.hindrance(**id).is_some());
        let preferred = state.replicas[0];
        told.next = if !hindered.is_empty() {
            Some(self.bring_back(&hindered))
        } else if let Some(first) = running.first() {
            Some(format!(
                "wait until broker {first} has caught up; if it does not, look at its disk, at its way to broker {leader} and at throttles"
            ))
        } else if leader != preferred {
            let text = format!("broker {leader} leads in place of the preferred broker {preferred}");
            told.causes
                .push(Finding::with_reason(text, trail.last(&Event::Leader(self.id))));
            Some("with auto.leader.rebalance.enable leadership goes back by itself; `kafka-leader-election --election-type preferred` does it now".to_owned())
        } else {
            None
        };
        told
    }

    fn out_of_sync(&self, id: BrokerId) -> Finding {
        self.hindrance(id)
            .unwrap_or_else(|| match self.state.adding.contains(&id) {
                true => Finding::of(
                    format!("broker {id} is a new replica, and still copies"),
                    self.trail.last(&Event::Reassignment(self.id)),
                ),
                false => Finding::with_reason(
                    format!("broker {id} runs, and has left the ISR"),
                    self.trail.last(&Event::LeftInSync(self.id, id)),
                ),
            })
    }
}
