//! Script commands for witness reports.

use ids::BrokerId;
use metadata::witness_report::FailureKind;

use super::{Line, ScriptRunner};

impl ScriptRunner {
    /// Runs `sees BROKER answering|silent|closed by=WITNESS,…`, which sets what the witnesses report about the broker.
    pub(super) fn set_observation(&mut self, line: &Line<'_>) -> Option<String> {
        let kind = match line.words[1] {
            "answering" => None,
            "silent" => Some(FailureKind::Unresponsive),
            "closed" => Some(FailureKind::ClosedPort),
            other => panic!("nobody is seen as {other}"),
        };
        for witness in line.pairs["by"].split(',') {
            self.fixture
                .set_observation(BrokerId(witness.parse().unwrap()), line.broker(), kind);
        }
        None
    }
}
