//! The admin service's command for delegation tokens.

use controller_core::command::{AlterDelegationToken, Command, NewToken, Reply, TokenAction};
use grpc::v1;
use grpc::v1::alter_delegation_token_request::Action;

use super::admin::AdminService;
use super::caller::client_origin;
use super::refusal::invalid_request;

impl AdminService {
    pub(super) async fn handle_alter_delegation_token(
        &self,
        request: v1::AlterDelegationTokenRequest,
    ) -> v1::AlterDelegationTokenReply {
        let mut reply = v1::AlterDelegationTokenReply::default();
        let Some(action) = request.action.and_then(decode_action) else {
            reply.refusal = Some(invalid_request("the action or a principal is invalid"));
            return reply;
        };
        let command = Command::AlterDelegationToken(AlterDelegationToken {
            fingerprint: request.fingerprint.into(),
            now_ms: request.now_ms,
            action,
        });
        let response = self.execute(command, client_origin(request.caller)).await;
        reply.visible_at = response.visible_at.0;
        match response.result {
            Ok(Reply::TokenAltered { expiry_ms, max_ms }) => {
                reply.expiry_ms = expiry_ms;
                reply.max_ms = max_ms;
            }
            other => reply.refusal = self.encode_failure(other),
        }
        reply
    }
}

fn decode_action(action: Action) -> Option<TokenAction> {
    Some(match action {
        Action::Create(new) => TokenAction::Create(NewToken {
            id: new.id,
            owner: new.owner.parse().ok()?,
            renewers: new
                .renewers
                .iter()
                .map(|renewer| renewer.parse().ok())
                .collect::<Option<_>>()?,
            max_lifetime_ms: new.max_lifetime_ms,
        }),
        Action::RenewPeriodMs(period_ms) => TokenAction::Renew { period_ms },
        Action::ExpiryPeriodMs(period_ms) => TokenAction::Expire { period_ms },
    })
}
