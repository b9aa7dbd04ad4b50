//! Keeps the latest steps of the metadata history in bounded memory.

use std::collections::VecDeque;

use metadata::delta::Delta;
use metadata::record::ConfigResource;
use metadata_history::history::Step;

/// The budget for all steps. Their images share whatever the steps have not changed, so the sizes are estimates.
const BYTES_MAX: usize = 24 << 20;
const STEP_BYTES: usize = 12 << 10;
const PARTITION_BYTES: usize = 500;
/// For a topic, a configuration value, an ACL, a user or the like, without its text.
const ENTRY_BYTES: usize = 500;
/// The images, their index and the delta each have the name of a topic.
const NAME_COPIES: usize = 3;

/// The latest steps, oldest first.
#[derive(Debug, Default)]
pub struct Timeline {
    pub steps: VecDeque<Step>,
    bytes: usize,
}

impl Timeline {
    /// Appends a step, unless it is routine bookkeeping, and drops the oldest steps.
    pub fn record(&mut self, step: Step) {
        if is_bookkeeping(&step.delta) {
            return;
        }
        self.bytes += estimated_bytes(&step);
        while let Some(oldest) = self.steps.pop_front_if(|_| self.bytes > BYTES_MAX) {
            self.bytes -= estimated_bytes(&oldest);
        }
        self.steps.push_back(step);
    }

    /// Returns true if the timeline begins with the creation of the cluster.
    pub fn is_complete(&self) -> bool {
        self.steps
            .front()
            .is_none_or(|first| first.before.is_empty() && first.origin.is_some())
    }
}

/// Brokers with an object store commit up to once a second, which would soon displace every other step.
fn is_bookkeeping(delta: &Delta) -> bool {
    delta.brokers.is_empty()
        && delta.partitions.is_empty()
        && delta.topics_deleted.is_empty()
        && delta.configs.is_empty()
        && delta.features.is_empty()
        && delta.security.is_none()
        && delta.restarts.is_none()
        && delta.mirrors.is_none()
        && delta.losses.is_none()
}

fn estimated_bytes(step: &Step) -> usize {
    let delta = &step.delta;
    let deleted: usize = delta
        .topics_deleted
        .values()
        .map(|topic| topic.partitions.len())
        .sum();
    let topics = delta.topics_created.values().chain(delta.topics_deleted.values());
    let topic_bytes: usize = topics
        .map(|topic| ENTRY_BYTES + NAME_COPIES * topic.name.len())
        .sum();
    let config_bytes: usize = delta
        .configs
        .keys()
        .map(|resource| config_bytes(step, resource))
        .sum();
    let origin_bytes = step.origin.as_ref().map_or(0, |origin| {
        let provenance = &origin.provenance;
        provenance.actor.len() + provenance.client_id.len() + provenance.reason.len()
    });
    STEP_BYTES
        + PARTITION_BYTES * (delta.partitions.len() + deleted)
        + topic_bytes
        + config_bytes
        + security_bytes(step)
        + origin_bytes
}

/// A change to one value copies all values of its resource, and the step keeps the old ones alive.
fn config_bytes(step: &Step, resource: &ConfigResource) -> usize {
    let name_bytes = match resource {
        ConfigResource::Topic(name) | ConfigResource::Group(name) | ConfigResource::ClientMetrics(name) => {
            name.len()
        }
        ConfigResource::Broker(_) | ConfigResource::ClusterDefault => 0,
    };
    let values = step
        .before
        .configs
        .get(resource)
        .into_iter()
        .flat_map(|values| values.iter());
    let value_bytes: usize = values
        .map(|(key, value)| ENTRY_BYTES + key.len() + value.len())
        .sum();
    ENTRY_BYTES + NAME_COPIES * name_bytes + value_bytes
}

fn security_bytes(step: &Step) -> usize {
    let Some(after) = &step.delta.security else {
        return 0;
    };
    let before = &step.before.security;
    let acls = before.acls.difference(&after.acls);
    let text_bytes: usize = acls.map(|acl| acl.name.len() + acl.principal.len()).sum();
    ENTRY_BYTES * before.count_changes(after) + text_bytes
}

#[cfg(test)]
mod tests {
    use ids::{Term, TopicId, Uuid};
    use metadata::batch::{MetadataBatch, Provenance};
    use metadata::image::Image;
    use metadata::record::Record;

    use super::*;

    fn step(before: &Image, records: Vec<Record>) -> Step {
        let batch = MetadataBatch {
            decided_in_term: Term(1),
            base_offset: before.next_offset,
            provenance: Provenance::default(),
            records,
        };
        Step::from_batch(before, &batch).unwrap()
    }

    #[test]
    fn large_configuration_values_count_towards_the_budget() {
        let value_bytes = 1 << 20;
        let mut timeline = Timeline::default();
        let mut image = Image::default();

        for digit in (0..10).cycle().take(40) {
            let change = Record::ConfigChanged {
                resource: ConfigResource::ClientMetrics("all".to_owned()),
                key: "metrics".to_owned(),
                value: Some(digit.to_string().repeat(value_bytes)),
            };
            let step = step(&image, vec![change]);
            image = step.after.clone();
            timeline.record(step);
        }

        assert!(timeline.steps.len() * value_bytes <= BYTES_MAX);
    }

    #[test]
    fn topic_names_count_towards_the_budget() {
        let created = |name: String| Record::TopicCreated {
            topic: TopicId(Uuid(900)),
            name,
        };

        let [short, long] = [1, 249].map(|length| step(&Image::default(), vec![created("x".repeat(length))]));

        assert!(estimated_bytes(&short) + 248 <= estimated_bytes(&long));
    }
}
