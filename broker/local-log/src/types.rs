//! Newtypes for the numbers of a partition log.
//!
//! This module must not hold a sentinel. Kafka's −1 is `None` here. Only the file formats use −1.

use std::fmt;

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

number!(
    /// The epoch of a producer ID.
    ProducerEpoch(i16)
);
number!(
    /// The epoch of the transaction coordinator that wrote a marker.
    CoordinatorEpoch(i32)
);

/// A partition identified by topic name. Its directory is `<topic>-<partition>`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    pub topic: String,
    pub partition: i32,
}

impl TopicPartition {
    /// Parses a partition directory name. Returns `None` for other directories, such as deleted or stray ones.
    pub fn parse(name: &str) -> Option<TopicPartition> {
        let (topic, number) = name.rsplit_once('-')?;
        let partition: i32 = number.parse().ok()?;
        // Accept only the canonical form, or `orders-007` and `orders-7` would be the same partition.
        let is_canonical = partition >= 0 && number == partition.to_string();
        (!topic.is_empty() && is_canonical).then(|| TopicPartition {
            topic: topic.to_owned(),
            partition,
        })
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_accepts_only_partition_directory_names() {
        let orders = TopicPartition {
            topic: "my-orders".into(),
            partition: 12,
        };
        assert_eq!(TopicPartition::parse("my-orders-12"), Some(orders.clone()));
        assert_eq!(orders.to_string(), "my-orders-12");
        for other in [
            "my-orders-12.0a.-delete",
            "orders",
            "-3",
            "a--x",
            "a-",
            "a-12.x-stray",
            "my-orders-012",
            "my-orders-00",
            "my-orders-+12",
            "my-orders-2147483648",
        ] {
            assert_eq!(TopicPartition::parse(other), None, "{other}");
        }
    }
}
