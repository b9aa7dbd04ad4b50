//! Broker readiness: the next broker may be restarted only when this one is in the ISR of every partition that depends
//! on it. Removing brokers one at a time, with or without their disks, then never removes the last copy of replicated
//! data.

use std::fmt;

use ids::{BrokerId, PartitionId};
use metadata::image::Image;

/// The maximum number of partitions listed by name.
const MAX_LISTED: usize = 3;

/// The replicas of a broker that should be in the ISR but are not.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OutOfSyncReplicas {
    pub count: usize,
    examples: Vec<String>,
}

impl OutOfSyncReplicas {
    /// Returns the broker's out-of-sync replicas, if it has any. Replicas that a reassignment is still adding are
    /// ignored. So are those without a leader to catch up with, which could keep the broker unready for ever.
    #[must_use]
    pub fn for_broker(image: &Image, broker: BrokerId) -> Option<OutOfSyncReplicas> {
        let mut found = OutOfSyncReplicas::default();
        // Both iterators are sorted, so a healthy broker needs no lookups.
        let mut isr = image.lookup().with_isr_member(broker).peekable();
        for id in image.lookup().assigned_to(broker) {
            while isr.next_if(|other| *other < id).is_some() {}
            if isr.peek() != Some(&id) {
                found.record(image, broker, id);
            }
        }
        (0 < found.count).then_some(found)
    }

    fn record(&mut self, image: &Image, broker: BrokerId, id: PartitionId) {
        let (Some(topic), Some(partition)) = (image.topics.get(&id.topic), image.partition(id)) else {
            return;
        };
        if partition.adding_replicas.contains(&broker) || partition.leader.is_none() {
            return;
        }
        self.count += 1;
        if self.examples.len() < MAX_LISTED {
            self.examples.push(format!("{}-{}", topic.name, id.index.0));
        }
    }
}

impl fmt::Display for OutOfSyncReplicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "not in the ISR of {}", self.examples.join(", "))?;
        if MAX_LISTED < self.count {
            write!(f, " and {} more", self.count - MAX_LISTED)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use metadata::record::LeaderChange;

    use super::*;
    use crate::testing::{brokers, changed, cluster, with_orders};

    fn describe(image: &Image, broker: i32) -> Option<String> {
        OutOfSyncReplicas::for_broker(image, BrokerId(broker)).map(|found| found.to_string())
    }

    #[test]
    fn only_the_out_of_sync_broker_is_not_ready() {
        let mut image = with_orders(cluster(4), &[&[1, 2, 3][..]; 6]);
        assert_eq!(
            [1, 3, 4].map(|broker| describe(&image, broker)),
            [None, None, None]
        );
        for index in [0, 2, 3, 5] {
            image = changed(&image, index, |change| change.isr = Some(brokers(&[1, 2])));
        }
        assert_eq!(
            describe(&image, 3).as_deref(),
            Some("not in the ISR of orders-0, orders-2, orders-3 and 1 more")
        );
        assert_eq!(
            [1, 2, 4].map(|broker| describe(&image, broker)),
            [None, None, None]
        );
    }

    #[test]
    fn a_leaderless_partition_does_not_affect_readiness() {
        let image = changed(&with_orders(cluster(2), &[&[1, 2]]), 0, |change| {
            change.leader = Some(LeaderChange::Nobody);
            change.isr = Some(Vec::new());
            change.elr = Some(brokers(&[1]));
        });
        assert_eq!(describe(&image, 2), None);
    }

    #[test]
    fn a_replica_that_is_being_added_does_not_affect_readiness() {
        let image = changed(&with_orders(cluster(3), &[&[1, 2, 3]]), 0, |change| {
            change.isr = Some(brokers(&[1, 2]));
            change.adding_replicas = Some(brokers(&[3]));
        });
        assert_eq!(describe(&image, 3), None);
    }
}
