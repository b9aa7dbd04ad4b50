//! Script commands for unacknowledged losses, and for the syncs that prevent them.

use controller_core::command::{AcknowledgeLosses, Command};
use ids::{BrokerId, MetadataOffset};
use metadata::loss::{Loss, LossEvidence, LossReport, LossScope};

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

    /// Runs `lost BROKER PARTITION from=OFFSET to=OFFSET [truncated]`: the broker reports a loss in a heartbeat.
    pub(super) fn report_loss(&mut self, line: &Line<'_>) -> Option<String> {
        let evidence = if line.has_word("truncated") {
            LossEvidence::Truncation
        } else {
            LossEvidence::ShortLog
        };
        let offsets = line.pairs["from"].parse().unwrap()..line.pairs["to"].parse().unwrap();
        let mut heartbeat = self.fixture.heartbeat(line.broker());
        heartbeat.losses = vec![(self.partition_id(line.words[1]), LossReport { evidence, offsets })];
        self.fixture.send_heartbeat(heartbeat).unwrap();
        None
    }

    /// Runs `synced BROKER…`: each broker reports the syncs that the metadata asks of it.
    pub(super) fn report_syncs(&mut self, line: &Line<'_>) -> Option<String> {
        for id in &line.words {
            let heartbeat = self.fixture.heartbeat(BrokerId(id.parse().unwrap()));
            self.fixture.send_heartbeat(heartbeat).unwrap();
        }
        None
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
