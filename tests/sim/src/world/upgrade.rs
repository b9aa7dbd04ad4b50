//! An operator upgrades brokers to this release and rolls them back, while trying at random times to finalize its
//! feature level, use it, and lower it again. The older release differs in the levels that its brokers register with.

use std::time::Duration;

use controller_core::command::{
    AlterClientQuotas, Command, FeatureUpdate, QuotaAlteration, QuotaOp, UpdateFeatures, UpgradeType,
};
use metadata::feature::{
    self, GROUP_VERSION, MILLRACE_VERSION, SHARE_VERSION, STREAMS_VERSION, SupportedFeatures,
};
use metadata::image::Image;
use metadata::security::Rate;

use super::steps::UpgradeStep as Step;
use super::{World, WorldEvent};
use crate::coverage::Mark;
use crate::plan::Fault;
use crate::rng::Rng;

impl World {
    pub(super) fn upgrade(&mut self, fault: Fault) -> String {
        let mut rng = Rng::new(fault.entropy, "upgrade");
        let brokers: Vec<i32> = self.brokers.keys().copied().collect();
        let mut steps: Vec<(u64, Step)> = brokers
            .iter()
            .map(|id| (rng.below(1_500), Step::Roll(*id)))
            .collect();
        let actions = [
            Step::Level(MILLRACE_VERSION, 2, UpgradeType::Upgrade),
            Step::Level(MILLRACE_VERSION, 1, UpgradeType::Upgrade),
            Step::Level(MILLRACE_VERSION, 0, UpgradeType::SafeDowngrade),
            Step::Level(MILLRACE_VERSION, 0, UpgradeType::UnsafeDowngrade),
            Step::Quota(true),
            Step::Quota(false),
        ];
        steps.extend((0..24).map(|_| (rng.below(9_000), *rng.pick(&actions))));
        steps.push((rng.between(4_000, 9_000), Step::RollBack(*rng.pick(&brokers))));
        if self.plan.consumer_group().is_some() {
            // The older release lacks `group.version`, so the cluster starts at level 0.
            let raise = Step::Level(GROUP_VERSION, 1, UpgradeType::Upgrade);
            steps.extend((0..6).map(|_| (rng.below(9_000), raise)));
            steps.push((
                rng.below(18_000),
                Step::Level(GROUP_VERSION, 0, UpgradeType::SafeDowngrade),
            ));
        }
        if self.plan.share_group().is_some() {
            let raise = Step::Level(SHARE_VERSION, 2, UpgradeType::Upgrade);
            steps.extend((0..6).map(|_| (rng.below(9_000), raise)));
        }
        if self.plan.streams_group().is_some() {
            let raise = Step::Level(STREAMS_VERSION, 1, UpgradeType::Upgrade);
            steps.extend((0..6).map(|_| (rng.below(9_000), raise)));
        }
        for (after_ms, step) in steps {
            self.queue.schedule(
                self.now + Duration::from_millis(after_ms),
                WorldEvent::Upgrade(step),
            );
        }
        "an upgrade starts".to_owned()
    }

    pub(super) fn step_upgrade(&mut self, step: Step) {
        if self.healed || self.is_upgrade_over {
            return;
        }
        let command = match step {
            Step::Roll(id) | Step::RollBack(id) => {
                let is_newer = matches!(step, Step::Roll(_));
                if self.upgraded.insert(id, is_newer).unwrap_or(false) != is_newer && self.stop(id) {
                    self.log_trace(format!("{step:?}"));
                }
                return;
            }
            Step::Level(name, level, kind) => Command::UpdateFeatures(UpdateFeatures {
                unresponsive: [].into(),
                updates: vec![FeatureUpdate {
                    name: name.to_owned(),
                    level,
                    kind: Some(kind),
                }],
                validate_only: false,
                controllers: [].into(),
            }),
            Step::Quota(is_set) => quota(is_set),
        };
        if let Some(active) = self.active() {
            self.send_command(active, command);
        }
    }

    /// Restarts the brokers of the older release, which cannot take part in the recovery from a metadata rollback.
    pub(super) fn upgrade_all_brokers(&mut self) {
        if self.plan.upgrades && !self.is_upgrade_over {
            let brokers: Vec<i32> = self.brokers.keys().copied().collect();
            for id in brokers {
                self.upgraded.insert(id, true);
                self.stop(id);
            }
        }
        self.is_upgrade_over = true;
    }

    pub(super) fn track_levels(&mut self, before: &Image, after: &Image) {
        let [was, is] = [before, after].map(|image| image.feature_level(MILLRACE_VERSION));
        let marks = [
            (was < is && !before.is_empty(), Mark::LevelRaised),
            (is < was, Mark::LevelLowered),
            (before.security != after.security, Mark::NewRecordWritten),
        ];
        marks
            .into_iter()
            .filter(|(is_reached, _)| *is_reached)
            .for_each(|(_, mark)| self.coverage.hit(mark));
    }

    /// Returns the features of a broker's next process. The operator never starts the older release after seeing a
    /// newer level finalized.
    pub(super) fn supported_features(&self, broker: i32) -> SupportedFeatures {
        let is_older = self.plan.upgrades && self.upgraded.get(&broker) != Some(&true);
        let levels = [MILLRACE_VERSION, GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION]
            .map(|name| self.latest_image.feature_level(name));
        if is_older && levels == [0; 4] {
            feature::first_release_features()
        } else {
            feature::supported_features()
        }
    }
}

fn quota(is_set: bool) -> Command {
    let op = match Rate::new(1_024.0) {
        Some(rate) if is_set => QuotaOp::Set(rate),
        _ => QuotaOp::Remove,
    };
    let alteration = QuotaAlteration {
        entity: vec![("user".to_owned(), Some("alice".to_owned()))],
        ops: vec![("producer_byte_rate".to_owned(), op)],
    };
    Command::AlterClientQuotas(AlterClientQuotas {
        entries: vec![alteration],
        validate_only: false,
    })
}
