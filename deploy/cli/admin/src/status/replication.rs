//! Advice for a topic that has too few replicas to tolerate the failure of a broker.

use std::ops::RangeInclusive;

use cli_io::terminal::shell_operand;
use cli_io::terminal::table::pluralize;
use metadata::feature::MIN_ISR_CONFIG;
use metadata::internal_topics::InternalTopic;

use super::nodes::Risk;

/// The usual replication factor, and the lowest that can spare a replica with `min.insync.replicas=2`.
const USUAL_FACTOR: usize = 3;

/// The replication of a topic.
#[derive(Debug, Clone)]
pub struct Replication<'a> {
    pub topic: &'a str,
    /// The lowest and the highest intended replication factor of its partitions.
    pub factors: RangeInclusive<usize>,
    pub min_isr: usize,
    /// The registered brokers that can host its replicas.
    pub brokers: usize,
}

impl Replication<'_> {
    /// Returns the steps after which the topic can spare any one replica. None of them removes a replica, or lowers
    /// `min.insync.replicas` below 2.
    pub fn fix(&self) -> String {
        let Self {
            topic,
            min_isr,
            brokers,
            ..
        } = *self;
        let least = if min_isr < 2 { 2 } else { USUAL_FACTOR };
        let factor = brokers.clamp(least, USUAL_FACTOR).max(*self.factors.end());
        let mut steps = Vec::new();
        if brokers < factor {
            steps.push(format!("add {}", pluralize(factor - brokers, "broker")));
        }
        if *self.factors.start() < factor {
            let operands = if topic.starts_with('-') {
                format!("--replication-factor {factor} {}", shell_operand(topic))
            } else {
                format!("{topic} --replication-factor {factor}")
            };
            steps.push(format!("run `millrace topic alter {operands}`"));
        }
        if factor <= min_isr {
            steps.push(format!(
                "run `millrace config set topic:{topic} {MIN_ISR_CONFIG}={}`, which acknowledges writes with fewer \
                 copies",
                factor - 1
            ));
        }
        steps.join(", then ")
    }

    /// Returns a risk if this is an internal topic, and a partition has one replica.
    pub fn internal_topic_risk(&self) -> Option<Risk> {
        let contents = internal_contents(InternalTopic::named(self.topic)?);
        (*self.factors.start() == 1).then(|| Risk {
            text: format!(
                "the internal topic {} has one replica, so one broker's failure stops {contents}, and a lost disk loses \
                 them",
                self.topic
            ),
            fix: self.fix(),
        })
    }
}

/// Names what depends on an internal topic.
pub const fn internal_contents(topic: InternalTopic) -> &'static str {
    match topic {
        InternalTopic::Offsets => "groups and their offsets",
        InternalTopic::Transactions => "transactions",
        InternalTopic::ShareState => "the acknowledgements of share groups",
        InternalTopic::Audit => "audit events",
        InternalTopic::Schemas => "schema registrations",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fix_leaves_more_replicas_than_the_minimum_isr() {
        let fix = |factors, min_isr, brokers| {
            Replication {
                topic: "t",
                factors,
                min_isr,
                brokers,
            }
            .fix()
        };
        let alter = |factor: usize| format!("run `millrace topic alter t --replication-factor {factor}`");
        let lower = "run `millrace config set topic:t min.insync.replicas=2`, which acknowledges writes with fewer \
                     copies";

        assert_eq!(fix(1..=1, 1, 2), alter(2));
        assert_eq!(fix(1..=1, 1, 9), alter(3));
        assert_eq!(fix(1..=4, 1, 9), alter(4));
        assert_eq!(fix(1..=1, 2, 2), format!("add 1 broker, then {}", alter(3)));
        assert_eq!(fix(3..=3, 3, 3), lower);
        assert_eq!(fix(1..=1, 3, 3), format!("{}, then {lower}", alter(3)));
    }
}
