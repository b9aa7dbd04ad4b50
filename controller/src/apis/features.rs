//! Changes of feature levels.

use controller_core::command::{Command, FeatureUpdate, UpdateFeatures, UpgradeType};
use grpc::v1;

use super::admin::AdminService;
use super::caller::client_origin;

impl AdminService {
    pub(super) async fn handle_update_features(
        &self,
        request: v1::UpdateFeaturesRequest,
    ) -> v1::UpdateFeaturesReply {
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
        let unresponsive = self.0.quorum.probe_voters().await;
        let command = Command::UpdateFeatures(UpdateFeatures {
            updates: request.updates.into_iter().map(update).collect(),
            validate_only: request.validate_only,
            controllers: self.0.quorum.supported_features(),
            unresponsive,
        });
        let result = self.execute(command, client_origin(request.caller)).await;
        v1::UpdateFeaturesReply {
            refusal: result.result.err().map(|refusal| self.0.encode_refusal(&refusal)),
            visible_at: result.visible_at.0,
        }
    }
}
