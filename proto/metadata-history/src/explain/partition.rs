//! Explains why a partition has no leader, rejects writes or is otherwise unhealthy.

use ids::{BrokerId, PartitionId, PartitionIndex};
use metadata::feature::MIN_ISR_CONFIG;
use metadata::image::{Image, Partition, Topic};
use metadata::record::ConfigResource;
use metadata::recovery_quorum::{RecoveryQuorum, complete_before_crash};

use super::event_index::{Event, EventIndex};
use super::explanation::{Explanation, Finding, Health, format_list};
use super::{deferred_election, diskless};

/// Explains a partition. Returns `None` if the topic has no such partition.
#[must_use]
pub fn partition(
    image: &Image,
    events: &EventIndex,
    topic: &Topic,
    index: PartitionIndex,
) -> Option<Explanation> {
    let explainer = PartitionExplainer {
        image,
        events,
        topic,
        id: PartitionId {
            topic: topic.id,
            index,
        },
        state: topic.partitions.get(&index)?,
        name: format!("{}-{index}", topic.name),
    };
    if let Some(explanation) = diskless::explain(image, explainer.id, &explainer.name, explainer.state) {
        return Some(explanation);
    }
    Some(match explainer.state.leader {
        None => match image.rollback.deferred.get(&explainer.id) {
            Some(reported) => deferred_election::explain(image, &explainer.name, explainer.state, reported),
            None => explainer.explain_leaderless(),
        },
        Some(leader) => explainer.explain_with_leader(leader),
    })
}

/// Returns the health of a partition.
pub(super) fn health(image: &Image, topic: &Topic, state: &Partition) -> Health {
    if state.leader.is_none() {
        Health::Down
    } else if diskless::has_failing_store(image, topic.id, state) {
        Health::ReadOnly
    } else if state.isr.len() == state.replicas.len() {
        Health::Healthy
    } else if state.isr.len() < effective_min_isr(image, topic, state).0 {
        Health::ReadOnly
    } else {
        Health::Degraded
    }
}

/// Returns true if the ISR is smaller than the replica set, not counting the replicas that a reassignment is adding.
pub(super) fn is_under_replicated(state: &Partition) -> bool {
    state.isr.len() + state.adding_replicas.len() < state.replicas.len()
}

/// Returns the effective `min.insync.replicas` (R3.20) and the resource that sets it. Values set only in a node's
/// static configuration are not visible here.
fn effective_min_isr(image: &Image, topic: &Topic, state: &Partition) -> (usize, ConfigResource) {
    let given = |resource: ConfigResource| {
        let count: usize = image.config(&resource, MIN_ISR_CONFIG)?.trim().parse().ok()?;
        Some((metadata::min_isr::effective(count, state), resource))
    };
    let own = given(ConfigResource::Topic(topic.name.clone()));
    own.or_else(|| given(ConfigResource::ClusterDefault))
        .unwrap_or((1, ConfigResource::ClusterDefault))
}

/// Returns the reason why a broker is not serving, or `None` if it is.
pub(super) fn broker_unavailability(image: &Image, events: &EventIndex, id: BrokerId) -> Option<Finding> {
    let status = match image.brokers.get(&id) {
        None => "is not registered",
        Some(broker) if broker.fenced => "is fenced",
        Some(broker) if broker.in_controlled_shutdown => "is in controlled shutdown",
        Some(_) => return None,
    };
    Some(Finding::with_reason(
        format!("broker {id} {status}"),
        events.last_origin(&Event::BrokerState(id)),
    ))
}

struct PartitionExplainer<'a> {
    image: &'a Image,
    events: &'a EventIndex,
    topic: &'a Topic,
    id: PartitionId,
    state: &'a Partition,
    name: String,
}

impl PartitionExplainer<'_> {
    /// Returns the reason why a replica can neither lead nor follow, or `None` if it can.
    fn replica_unavailability(&self, id: BrokerId) -> Option<Finding> {
        broker_unavailability(self.image, self.events, id).or_else(|| {
            let text = format!("the log directory of {} on broker {id} has failed", self.name);
            let origin = self.events.last_origin(&Event::DirectoryFailed(id));
            (!self.image.is_replica_online(self.state, id)).then(|| Finding::new(text, origin))
        })
    }

    /// Returns the action that would make one of these replicas available again.
    fn recovery_hint(&self, ids: &[BrokerId]) -> String {
        let is_unavailable = |id: &&BrokerId| broker_unavailability(self.image, self.events, **id).is_some();
        match (
            ids.iter().filter(is_unavailable).collect::<Vec<_>>().as_slice(),
            ids,
        ) {
            ([one], _) => format!("start broker {one}, or restore its connection to the controllers"),
            ([], [first, ..]) => {
                if self.state.leader.is_some() {
                    return format!(
                        "repair or replace the failed disk of broker {first}, then restart the broker"
                    );
                }
                format!(
                    "repair the failed disk of broker {first}, or copy its log directory to another disk, then \
                     restart the broker (an empty disk loses the records that only this one has)"
                )
            }
            (several, _) => format!("start one of brokers {}", format_list(several)),
        }
    }

    fn explain_leaderless(&self) -> Explanation {
        let Self {
            state, name, events, ..
        } = self;
        let text = format!(
            "{name} has no leader; ISR {}, ELR {}",
            format_list(&state.isr),
            format_list(&state.elr)
        );
        let mut explanation = Explanation::new(
            Health::Down,
            Finding::new(text, events.last_origin(&Event::Leader(self.id))),
        );
        for id in &state.replicas {
            explanation.causes.extend(self.replica_unavailability(*id));
            if !state.is_in_isr_or_elr(*id) {
                let text = if complete_before_crash(state).any(|crashed| crashed == *id) {
                    format!(
                        "broker {id} had all committed records, but did not shut down cleanly or has lost a file"
                    )
                } else {
                    format!("broker {id} is not eligible to lead, because it may lack committed records")
                };
                explanation.causes.push(Finding::with_reason(
                    text,
                    events.last_origin(&Event::LostEligibility(self.id, *id)),
                ));
            }
        }
        explanation.next_step = Some(self.leaderless_next_step());
        self.explain_startup_wait(&mut explanation);
        explanation
    }

    fn leaderless_next_step(&self) -> String {
        let Self { state, name, .. } = self;
        let is_available = |id: &BrokerId| self.replica_unavailability(*id).is_none();
        let any_available = state.replicas.iter().any(is_available);
        let preview = format!(
            "`millrace partition recover {name} --preview` shows what an unclean election would lose"
        );
        let fallback = if any_available {
            format!("; if that broker is permanently lost, {preview}")
        } else {
            format!(
                "; if every replica is permanently lost, `millrace partition recover {name} --allow-empty` shows how to \
                 continue without its records"
            )
        };
        let mut complete = state.replicas.clone();
        complete.retain(|id| state.is_in_isr_or_elr(*id));
        if !complete.is_empty() {
            return format!(
                "{}: after a graceful shutdown it has all committed records and becomes leader immediately, \
                 but after a crash, start every replica{fallback}",
                self.recovery_hint(&complete)
            );
        }
        if let Some(quorum) = RecoveryQuorum::for_partition(self.image, self.id) {
            return self.quorum_next_step(&quorum, &fallback);
        }
        if any_available {
            return format!("no replica is known to have all committed records; {preview}");
        }
        format!(
            "{}; then run `millrace explain partition {name}` again{fallback}",
            self.recovery_hint(&state.replicas)
        )
    }

    /// Returns the next step for a partition whose complete replicas have all crashed.
    fn quorum_next_step(&self, quorum: &RecoveryQuorum, fallback: &str) -> String {
        let is_available = |id: BrokerId| self.replica_unavailability(id).is_none();
        let hints = |ids: &[BrokerId]| {
            let missing = ids.iter().filter(|id| !is_available(**id));
            let hints: Vec<String> = missing.map(|id| self.recovery_hint(&[*id])).collect();
            hints.join("; ")
        };
        if quorum.is_met_by(is_available) {
            let others = hints(&self.state.replicas);
            if others.is_empty() {
                return "wait while the controller compares the logs of the replicas".to_owned();
            }
            return format!(
                "wait while the controller compares the logs; if the partition stays without a leader, the running \
                 replicas lack committed records: {others}{fallback}"
            );
        }
        let missing = hints(&quorum.members);
        if quorum.members.len() == 1 {
            return format!(
                "{missing}: it was the last leader and leads again with the records it has{fallback}"
            );
        }
        format!(
            "{missing}: a broker that crashed may have lost records, so the best log leads once {} of brokers {} \
             are running{fallback}",
            quorum.needed,
            format_list(&quorum.members)
        )
    }

    /// Adds the wait for a starting broker. The metadata does not show whether that broker is still running.
    fn explain_startup_wait(&self, explanation: &mut Explanation) {
        let is_starting =
            |id: &&BrokerId| self.events.is_starting(**id) && self.image.is_replica_online(self.state, **id);
        let starting: Vec<&BrokerId> = self.state.replicas.iter().filter(is_starting).collect();
        for id in &starting {
            let text = format!(
                "broker {id} has registered and has not finished starting; an unclean election waits for it for \
                 up to unclean.leader.election.wait.ms"
            );
            let origin = self.events.last_origin(&Event::Registered(**id));
            explanation.causes.push(Finding::new(text, origin));
        }
        if let (Some(first), Some(next)) = (starting.first(), &mut explanation.next_step) {
            *next = format!("wait until broker {first} has started; if its process has exited, {next}");
        }
    }

    fn explain_with_leader(&self, leader: BrokerId) -> Explanation {
        let Self {
            state, name, events, ..
        } = self;
        let health = health(self.image, self.topic, state);
        let (min_isr, config_source) = effective_min_isr(self.image, self.topic, state);
        let sets = format!(
            "leader {leader}, ISR {} of {}",
            format_list(&state.isr),
            format_list(&state.replicas)
        );
        let (status, event) = match health {
            Health::ReadOnly => ("rejects writes with acks=all", Event::Isr(self.id)),
            _ if state.is_reassigning() => ("is being reassigned", Event::Reassignment(self.id)),
            Health::Degraded => ("is under-replicated", Event::Isr(self.id)),
            _ => ("is healthy", Event::Leader(self.id)),
        };
        let mut explanation = Explanation::new(
            health,
            Finding::new(format!("{name} {status}; {sets}"), events.last_origin(&event)),
        );
        if health == Health::ReadOnly {
            let origin = events.last_origin(&Event::Config(config_source, MIN_ISR_CONFIG.to_owned()));
            explanation
                .causes
                .push(Finding::new(format!("{MIN_ISR_CONFIG} is {min_isr}"), origin));
        }
        let missing: Vec<BrokerId> = state
            .replicas
            .iter()
            .copied()
            .filter(|id| !state.isr.contains(id))
            .collect();
        explanation
            .causes
            .extend(missing.iter().map(|id| self.explain_out_of_isr(*id)));
        explanation.causes.extend(self.awaited_syncs());
        explanation.causes.extend(self.balancer_move());
        explanation.causes.extend(self.unclean_election());
        let (unavailable, running): (Vec<BrokerId>, Vec<BrokerId>) = missing
            .iter()
            .partition(|id| self.replica_unavailability(**id).is_some());
        let preferred = state.replicas[0];
        explanation.next_step = if !unavailable.is_empty() {
            Some(self.recovery_hint(&unavailable))
        } else if let Some(first) = running.first() {
            Some(format!(
                "wait until broker {first} has caught up; if it does not, check its disk, its \
                 connection to broker {leader} and replication throttles"
            ))
        } else if leader != preferred {
            let text = format!("broker {leader} is the leader instead of the preferred broker {preferred}");
            explanation.causes.push(Finding::with_reason(
                text,
                events.last_origin(&Event::Leader(self.id)),
            ));
            Some(self.preferred_election_hint(preferred))
        } else {
            None
        };
        explanation
    }

    /// Describes the change that waits for the replicas to sync their logs.
    fn awaited_syncs(&self) -> Option<Finding> {
        let brokers: Vec<BrokerId> = self.state.replicas_to_sync().collect();
        let brokers = (!brokers.is_empty()).then(|| format_list(&brokers))?;
        let text = match self.state.retained_min_isr {
            Some(retained) => format!(
                "{MIN_ISR_CONFIG} stays {retained} until the replicas {brokers} have fsynced their logs"
            ),
            None => format!(
                "the old replicas stay until the replicas {brokers} have fsynced their logs, and {MIN_ISR_CONFIG} others \
                 have all records"
            ),
        };
        Some(Finding::new(text, None))
    }

    fn balancer_move(&self) -> Option<Finding> {
        let running = self.image.balancer_moves.get(&self.id)?;
        let target = running.target();
        let reason = running.goal.reason(running.from, running.to);
        let text = format!(
            "the balancer is moving the replica on broker {} to {target}, {reason}",
            running.from
        );
        Some(Finding::new(text, None))
    }

    fn unclean_election(&self) -> Option<Finding> {
        let origin = self.events.last_origin(&Event::UncleanElection(self.id))?;
        Some(Finding::with_reason(
            "the partition had an unclean leader election",
            Some(origin),
        ))
    }

    fn preferred_election_hint(&self, preferred: BrokerId) -> String {
        if self.image.restarts.maintenance.contains(&preferred) {
            return format!(
                "broker {preferred} is in maintenance mode; `millrace broker maintenance off {preferred}` ends it"
            );
        }
        // A broker in controlled shutdown may still be in the ISR, but cannot be elected.
        if self.replica_unavailability(preferred).is_some() {
            return self.recovery_hint(&[preferred]);
        }
        format!(
            "with auto.leader.rebalance.enable, leadership moves back automatically; \
             `kafka-leader-election --election-type preferred --topic {} --partition {}` moves it now",
            self.topic.name, self.id.index
        )
    }

    fn explain_out_of_isr(&self, id: BrokerId) -> Finding {
        self.replica_unavailability(id).unwrap_or_else(|| {
            if self.state.adding_replicas.contains(&id) {
                Finding::new(
                    format!("broker {id} is a new replica and is still catching up"),
                    self.events.last_origin(&Event::Reassignment(self.id)),
                )
            } else {
                Finding::with_reason(
                    format!("broker {id} is up but has left the ISR"),
                    self.events.last_origin(&Event::LeftIsr(self.id, id)),
                )
            }
        })
    }
}
