//! Topic configuration changes while the topics are in use.
//!
//! An acknowledgement is only as durable as `min.insync.replicas` at that time. Once the setting has been lowered
//! anywhere, no broker loses data for the rest of the run. One that has lost data before must still not cost a record.

use controller_core::command::{AlterConfigs, Command, ConfigAlteration, ConfigChange, ConfigOperation};
use metadata::record::ConfigResource;

use crate::plan::Fault;
use crate::rng::Rng;
use crate::setup;

use super::World;

impl World {
    pub(super) fn alter_configs(&mut self, fault: Fault) -> Option<String> {
        let count = self.plan.topics.len() as u64;
        let index = usize::try_from((fault.entropy >> 8) % count).expect("few");
        let active = self.active()?;
        if !self.topics_created.contains(&index) {
            return None;
        }
        let mut rng = Rng::new(fault.entropy, "configs");
        let (key, value) = match rng.below(4) {
            0 | 1 => {
                // Lower levels apply the change at once, and a disk with bit rot goes on losing data.
                let is_retained = !self.plan.upgrades && self.corrupted.is_empty();
                if !self.lost_data.is_empty() && !is_retained {
                    return None;
                }
                let min = usize::try_from(rng.between(1, 2)).expect("few");
                let min = min.min(self.plan.replication);
                self.min_isr = self.min_isr.min(min);
                (setup::MIN_ISR, Some(min.to_string()))
            }
            // Keep the setting that the run has relied on from the start.
            2 if self.plan.flush_every_batch => return None,
            2 => {
                let each = rng.per_mille(500).then(|| "1".to_owned());
                (setup::FLUSH_MESSAGES, each)
            }
            _ => {
                let age = rng.per_mille(700).then(|| rng.between(200, 2_000).to_string());
                (setup::SEGMENT_MS, age)
            }
        };
        let name = setup::topic_name(&self.plan, index);
        let description = format!(
            "{key} of {name} becomes {}",
            value.as_deref().unwrap_or("its default")
        );
        let operation = value.map_or(ConfigOperation::Delete, ConfigOperation::Set);
        let alteration = ConfigAlteration {
            resource: ConfigResource::Topic(name),
            change: ConfigChange::Incremental(vec![(key.to_owned(), operation)]),
        };
        let resources = vec![alteration];
        let validate_only = false;
        self.send_command(
            active,
            Command::AlterConfigs(AlterConfigs {
                controllers: [].into(),
                resources,
                validate_only,
            }),
        );
        Some(description)
    }
}
