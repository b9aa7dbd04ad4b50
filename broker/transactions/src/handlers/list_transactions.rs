//! ListTransactions (D-5): the transactional IDs that this broker coordinates. Tools query every broker.
//!
//! This module must not return a partial list as complete. A tool would treat a missing ID's transaction as hanging.

use std::collections::BTreeSet;

use broker_requests::context::RequestContext;
use coordinator_core::ListTransactions;
use coordinator_core::error_codes::code_for_coordinator;
use metadata::security::ResourceType;
use regex::Regex;
use server::{Authorize as _, ErrorResponse};
use transactions_core::{TransactionListing, TxnState};
use wire::ErrorCode;
use wire::messages::list_transactions::{
    ListTransactionsRequest, ListTransactionsResponse, TransactionState,
};

use super::local::Local;

/// States that Kafka defines but that no transactional ID is ever listed in.
const TRANSIENT_STATES: [&str; 2] = ["Dead", "PrepareEpochFence"];

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: ListTransactionsRequest) -> ListTransactionsResponse {
    let Ok(pattern) = compile_pattern(request.transactional_id_pattern.as_deref()) else {
        return error_response(ErrorCode::INVALID_REGULAR_EXPRESSION);
    };
    let listing = ctx
        .node
        .coordinators
        .list(&ctx.image, ctx.node.id, ListTransactions)
        .await;
    if let Some(reason) = listing.unavailable {
        return error_response(code_for_coordinator(reason));
    }
    let states: BTreeSet<&str> = request.state_filters.iter().map(String::as_str).collect();
    let producers: BTreeSet<i64> = request.producer_id_filters.iter().copied().collect();
    let now_ms = ctx.node.clock.wall().0;
    let matches_filters = |listed: &TransactionListing| {
        let age_ms = now_ms.saturating_sub(listed.started_ms.unwrap_or(-1));
        (states.is_empty() || states.contains(listed.state.name()))
            && (producers.is_empty() || producers.contains(&listed.producer_id.0))
            && (request.duration_filter <= 0 || request.duration_filter < age_ms)
            && pattern
                .as_ref()
                .is_none_or(|pattern| pattern.is_match(listed.id.as_str()))
            && ctx.authorize_for_listing(ResourceType::TransactionalId, listed.id.as_str())
    };
    let to_state = |listed: TransactionListing| TransactionState {
        transactional_id: listed.id.as_str().to_owned(),
        producer_id: listed.producer_id.0,
        transaction_state: listed.state.name().to_owned(),
    };
    let is_known = |name: &str| {
        TRANSIENT_STATES.contains(&name) || TxnState::ALL.iter().any(|state| state.name() == name)
    };
    ListTransactionsResponse {
        unknown_state_filters: states
            .iter()
            .filter(|name| !is_known(name))
            .map(|name| (*name).to_owned())
            .collect(),
        transaction_states: listing
            .into_items()
            .filter(matches_filters)
            .map(to_state)
            .collect(),
        ..Default::default()
    }
}

/// Compiles a pattern that must match the whole ID. Returns `None` for a missing or empty pattern.
fn compile_pattern(pattern: Option<&str>) -> Result<Option<Regex>, regex::Error> {
    let anchored = |pattern: &str| {
        // Compile it alone first: `a)(b` is invalid, but would be valid inside a group.
        Regex::new(pattern)?;
        Regex::new(&format!("^(?:{pattern})$"))
    };
    pattern
        .filter(|pattern| !pattern.is_empty())
        .map(anchored)
        .transpose()
}

fn error_response(error_code: ErrorCode) -> ListTransactionsResponse {
    ListTransactionsResponse {
        error_code,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for ListTransactionsRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<ListTransactionsResponse> {
        Some(error_response(code))
    }
}
