//! Creates, renews, expires and removes delegation tokens (R4.60).

use std::sync::Arc;

use config::{NodeKey, keys};
use metadata::principal::Principal;
use metadata::record::Record;
use metadata::security::{DelegationToken, Operation, ResourceType};

use crate::command::{AlterDelegationToken, NewToken, Reply, TokenAction};
use crate::decision::{Decision, DecisionContext};
use crate::refusal::Refusal;

const EXPIRY_TIME: NodeKey<i64> = keys::DELEGATION_TOKEN_EXPIRY_TIME_MS;
const MAX_LIFETIME: NodeKey<i64> = keys::DELEGATION_TOKEN_MAX_LIFETIME_MS;

/// Every user may create tokens without an ACL, so these two limits bound the metadata that one user can cause.
const TOKENS_PER_REQUESTER_MAX: usize = 20_000;
const PRINCIPAL_BYTES_MAX: usize = 4096;

/// Decides a request.
///
/// # Errors
/// Tokens are disabled, the requester is not authorized, or the token is unknown or has expired.
pub fn alter(context: &DecisionContext<'_>, command: &AlterDelegationToken) -> Result<Decision, Refusal> {
    let node = &context.settings.node;
    if node.get(keys::DELEGATION_TOKEN_SECRET_KEY).is_none() {
        return Err(Refusal::TokenAuthDisabled);
    }
    let requester = &context.requester.ok_or(Refusal::TokenOwnerMismatch)?.principal;
    let now_ms = command.now_ms;
    let find = || {
        let mut tokens = context.image.security.tokens.iter();
        tokens
            .find(|(_, token)| token.fingerprint == command.fingerprint)
            .ok_or(Refusal::TokenNotFound)
    };
    // The checks of each action are in Kafka's order.
    match &command.action {
        TokenAction::Create(new) => create(context, command, new, requester),
        TokenAction::Renew { period_ms } => {
            let (id, token) = find()?;
            check_not_expired(token, now_ms)?;
            check_renewer(token, requester)?;
            Ok(set_expiry(
                id,
                token,
                now_ms.saturating_add(limited(context, EXPIRY_TIME, *period_ms)),
            ))
        }
        TokenAction::Expire { period_ms } => {
            let (id, token) = find()?;
            check_renewer(token, requester)?;
            if period_ms.is_negative() {
                let records = vec![Record::DelegationTokenSet(id.clone(), None)];
                let reply = Reply::TokenAltered {
                    expiry_ms: now_ms,
                    max_ms: token.max_ms,
                };
                return Ok(Decision::with_records(records, reply));
            }
            check_not_expired(token, now_ms)?;
            Ok(set_expiry(id, token, now_ms.saturating_add(*period_ms)))
        }
    }
}

/// Removes the tokens that have expired. Brokers reject them whether or not they are removed.
pub fn remove_expired(context: &DecisionContext<'_>) -> Decision {
    let tokens = context.image.security.tokens.iter();
    let expired = tokens.filter(|(_, token)| token.is_expired(context.wall_time_ms));
    let records = expired.map(|(id, _)| Record::DelegationTokenSet(id.clone(), None));
    Decision::with_records(records.collect(), Reply::Done)
        .splittable()
        .with_reason("delegation tokens have expired")
}

fn create(
    context: &DecisionContext<'_>,
    command: &AlterDelegationToken,
    new: &NewToken,
    requester: &Principal,
) -> Result<Decision, Refusal> {
    let owner = new.owner.to_string();
    if new.owner != *requester && !context.is_authorized(Operation::CreateTokens, ResourceType::User, &owner)
    {
        return Err(Refusal::TokenAuthorizationFailed(owner));
    }
    let renewer_bytes: usize = new.renewers.iter().map(|renewer| renewer.to_string().len()).sum();
    if owner.len() + renewer_bytes > PRINCIPAL_BYTES_MAX {
        return Err(Refusal::InvalidRequest(format!(
            "the owner and the renewers of a token may have {PRINCIPAL_BYTES_MAX} bytes together"
        )));
    }
    let tokens = context.image.security.tokens.values();
    if tokens.filter(|token| token.requester == *requester).count() >= TOKENS_PER_REQUESTER_MAX {
        return Err(Refusal::PolicyViolation(format!(
            "{requester} has {TOKENS_PER_REQUESTER_MAX} delegation tokens; expire some"
        )));
    }
    let token = DelegationToken {
        owner: new.owner.clone(),
        requester: requester.clone(),
        renewers: new.renewers.clone(),
        issue_ms: command.now_ms,
        expiry_ms: command
            .now_ms
            .saturating_add(context.settings.node.get(EXPIRY_TIME)),
        max_ms: command
            .now_ms
            .saturating_add(limited(context, MAX_LIFETIME, new.max_lifetime_ms)),
        fingerprint: command.fingerprint.clone().into(),
    };
    Ok(set_expiry(&new.id, &token, token.expiry_ms))
}

fn limited(context: &DecisionContext<'_>, key: NodeKey<i64>, requested_ms: i64) -> i64 {
    let limit = context.settings.node.get(key);
    if requested_ms > 0 {
        requested_ms.min(limit)
    } else {
        limit
    }
}

fn set_expiry(id: &str, token: &DelegationToken, expiry_ms: i64) -> Decision {
    let expiry_ms = expiry_ms.min(token.max_ms);
    let changed = DelegationToken {
        expiry_ms,
        ..token.clone()
    };
    let records = vec![Record::DelegationTokenSet(id.to_owned(), Some(Arc::new(changed)))];
    let reply = Reply::TokenAltered {
        expiry_ms,
        max_ms: token.max_ms,
    };
    Decision::with_records(records, reply)
}

fn check_not_expired(token: &DelegationToken, now_ms: i64) -> Result<(), Refusal> {
    if token.is_expired(now_ms) {
        return Err(Refusal::TokenExpired);
    }
    Ok(())
}

fn check_renewer(token: &DelegationToken, requester: &Principal) -> Result<(), Refusal> {
    if !token.is_renewable_by(requester) {
        return Err(Refusal::TokenOwnerMismatch);
    }
    Ok(())
}
