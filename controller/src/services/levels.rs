//! Changes of feature levels.

use controller_core::command::{Command, FeatureUpdate, UpdateFeatures, UpgradeType};
use millrace_proto::v1;

use super::admin::Admin;
use super::caller::on_behalf_of;

impl Admin {
    pub(super) async fn finalise(&self, request: v1::UpdateFeaturesRequest) -> v1::UpdateFeaturesReply {
        let update = |one: v1::FeatureUpdate| FeatureUpdate {
            name: one.name,
            level: one.level.try_into().unwrap_or(-1),
            kind: match one.upgrade_type {
                1 => Some(UpgradeType::Upgrade),
                2 => Some(UpgradeType::SafeDowngrade),
                3 => Some(UpgradeType::UnsafeDowngrade),
                _ => None,
            },
        };
        let command = Command::UpdateFeatures(UpdateFeatures {
            updates: request.updates.into_iter().map(update).collect(),
            validate_only: request.validate_only,
            controllers: self.0.quorum.releases().await,
        });
        let answer = self.ask(command, on_behalf_of(request.caller)).await;
        v1::UpdateFeaturesReply {
            refusal: answer.result.err().map(|refusal| self.0.refusal(&refusal)),
            visible_at: answer.visible_at.0,
        }
    }
}
