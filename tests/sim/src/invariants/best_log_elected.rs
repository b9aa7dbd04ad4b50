//! An unclean election picks the best log among the brokers that reported, and waits for those that are starting.

use metadata::image::LogEndPosition;

use super::Invariant;
use crate::observation::Observation;

/// Checks each election independently.
#[derive(Default)]
pub struct BestLogElected;

/// Only committed records are deleted, so a log that retention has emptied covers everything up to its end.
fn is_better(other: &LogEndPosition, elected: &LogEndPosition) -> bool {
    if elected.last_epoch.is_none() && elected.end_offset > 0 {
        return other.end_offset > elected.end_offset;
    }
    other > elected
}

impl Invariant for BestLogElected {
    fn name(&self) -> &'static str {
        "the best log is elected"
    }

    fn source(&self) -> &'static str {
        "R3.73"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        if let Observation::ElectedDuringStartup { partition, starting } = observation {
            return Err(format!(
                "{partition} got a leader while broker {starting} was starting"
            ));
        }
        let Observation::ElectionCandidates {
            partition,
            leader,
            logs,
        } = observation
        else {
            return Ok(());
        };
        let own = logs.iter().find(|(broker, _)| broker == leader);
        match logs
            .iter()
            .find(|(_, other)| own.is_some_and(|(_, own)| is_better(other, own)))
        {
            Some(better) => Err(format!("{partition} is led by {own:?}, and there is {better:?}")),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use ids::{BrokerId, LeaderEpoch, PartitionId, PartitionIndex, TopicId};

    use super::*;

    /// The invariant preferred a shorter log to one that retention had emptied, because only the former has a leader epoch.
    #[test]
    fn an_emptied_log_may_win_against_a_shorter_one() {
        let emptied = LogEndPosition {
            last_epoch: None,
            end_offset: 50,
        };
        let other = |end_offset| LogEndPosition {
            last_epoch: Some(LeaderEpoch(3)),
            end_offset,
        };
        assert!(!is_better(&other(49), &emptied));
        assert!(is_better(&other(51), &emptied));
    }

    #[test]
    fn a_longer_log_of_an_older_epoch_is_rejected() {
        let log = |broker, epoch, end| {
            (
                BrokerId(broker),
                LogEndPosition {
                    last_epoch: Some(LeaderEpoch(epoch)),
                    end_offset: end,
                },
            )
        };
        let elected = |leader| Observation::ElectionCandidates {
            partition: PartitionId {
                topic: TopicId::default(),
                index: PartitionIndex(0),
            },
            leader: BrokerId(leader),
            logs: vec![log(1, 3, 90), log(2, 4, 50)],
        };
        assert_eq!(
            [1, 2].map(|leader| BestLogElected.observe(&elected(leader)).is_ok()),
            [false, true]
        );
    }
}
