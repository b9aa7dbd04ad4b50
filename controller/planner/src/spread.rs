//! The rules that even out counts, of classic replicas and of diskless leaders alike.

/// What one broker has of a topic, and of all topics. The lowest value gets the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Counts {
    pub in_topic: u64,
    pub total: u64,
}

/// A reason to move one replica or leader between two brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SpreadRule {
    Topic,
    Total,
}

impl SpreadRule {
    /// Each topic is spread first, because topics differ in traffic. The remainders then even out the totals.
    pub(crate) const ALL: [Self; 2] = [Self::Topic, Self::Total];

    /// Returns true if the move narrows a gap of more than `tolerance_percent`.
    pub(crate) fn applies(self, from: Counts, to: Counts, tolerance_percent: u64) -> bool {
        let is_uneven = |from: u64, to: u64| from > to + 1 + from * tolerance_percent / 100;
        match self {
            Self::Topic => is_uneven(from.in_topic, to.in_topic),
            Self::Total => to.in_topic < from.in_topic && is_uneven(from.total, to.total),
        }
    }
}
