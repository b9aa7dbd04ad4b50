//! What scripts say about brokers that watch each other.

use ids::BrokerId;
use metadata::testimony::FailureKind;

use super::{Line, Player};

impl Player {
    /// `sees BROKER answering|silent|closed by=WITNESS,…`: what their heartbeats say of it from now on.
    pub(super) fn sees(&mut self, line: &Line<'_>) -> Option<String> {
        let sign = match line.words[1] {
            "answering" => None,
            "silent" => Some(FailureKind::Unresponsive),
            "closed" => Some(FailureKind::ClosedPort),
            other => panic!("nobody is seen as {other}"),
        };
        for witness in line.pairs["by"].split(',') {
            self.world
                .sees(BrokerId(witness.parse().unwrap()), line.broker(), sign);
        }
        None
    }
}
