//! The admin service's command for policies.

use std::sync::Arc;

use controller_core::command::{AlterPolicy, Command};
use grpc::v1;
use metadata::topic_policy::Policy;

use super::admin::AdminService;
use super::caller::client_origin;
use super::refusal::invalid_request;

impl AdminService {
    pub(super) async fn handle_alter_policy(&self, request: v1::AlterPolicyRequest) -> v1::AlterPolicyReply {
        let policy = match Policy::decode(&request.policy) {
            Ok(policy) => (!request.policy.is_empty()).then(|| Arc::new(policy)),
            Err(error) => {
                let refusal = Some(invalid_request(error));
                return v1::AlterPolicyReply {
                    refusal,
                    visible_at: 0,
                };
            }
        };
        let command = Command::AlterPolicy(AlterPolicy {
            name: request.name,
            policy,
            validate_only: request.validate_only,
        });
        let result = self.execute(command, client_origin(request.caller)).await;
        v1::AlterPolicyReply {
            refusal: result.result.err().map(|refusal| self.0.encode_refusal(&refusal)),
            visible_at: result.visible_at.0,
        }
    }
}
