//! The numbers of a partition log, each with its own type.
//!
//! Must not: hold a sentinel. What Kafka writes as −1 is `None` here; only the file formats know better.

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
    /// Which incarnation of a producer id wrote.
    ProducerEpoch(i16)
);
number!(
    /// Which incarnation of the transaction coordinator wrote a marker.
    CoordinatorEpoch(i32)
);

/// A partition by name: `<topic>-<partition>` is its directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    /// The topic's name.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
}

impl TopicPartition {
    /// The partition whose directory has this name; `None` for directories that are no partition, such as those
    /// being deleted or set aside.
    pub fn parse(name: &str) -> Option<TopicPartition> {
        let (topic, number) = name.rsplit_once('-')?;
        let partition: i32 = number.parse().ok()?;
        // One spelling only: `orders-007` beside `orders-7` would be one partition in two places.
        let is_canonical = 0 <= partition && number == partition.to_string();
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
