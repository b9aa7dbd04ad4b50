//! Script commands for unacknowledged losses.

use controller_core::command::{AcknowledgeLosses, Command};
use ids::MetadataOffset;
use metadata::loss::{Loss, LossScope};

use super::{Line, ScriptRunner};

impl ScriptRunner {
    /// Runs `acknowledge [NAME…]`. With `seen-end=OFFSET`, the operator has seen only the metadata below that offset.
    pub(super) fn acknowledge_losses(&mut self, line: &Line<'_>) -> Option<String> {
        let seen_end = match line.pairs.get("seen-end") {
            Some(offset) => MetadataOffset(offset.parse().unwrap()),
            None => self.fixture.image().next_offset,
        };
        self.call(Command::AcknowledgeLosses(AcknowledgeLosses {
            names: line.words.iter().map(|name| (*name).to_owned()).collect(),
            seen_end,
        }))
    }

    pub(super) fn show_losses(&self) -> String {
        let image = self.fixture.image();
        let losses = image.losses.iter();
        let described: Vec<String> = losses
            .map(|(scope, loss)| format!("{}: {}", image.loss_name(*scope), loss.cause))
            .collect();
        format!("[{}]", described.join("; "))
    }

    pub(super) fn losses_changed(&self, losses: &[(LossScope, Option<Loss>)]) -> String {
        let mut text = "LossesChanged".to_owned();
        for (scope, loss) in losses {
            let name = self.fixture.image().loss_name(*scope);
            text += &match loss {
                Some(loss) => format!(" {name} events={} records={}", loss.events, loss.records),
                None => format!(" {name} removed"),
            };
        }
        text
    }
}
