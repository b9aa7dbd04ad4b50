//! ListTransactions (D-5): the ids whose coordinator is this broker; tools ask every broker.
//!
//! Must not: give a part of them for the whole. Who misses an id takes its transaction for one that hangs.

use std::collections::BTreeSet;

use broker_core::coordinator::{CoordinatorType, Reply};
use broker_core::transaction::{TransactionListing, TxnResponse, TxnState};
use metadata::access::{Operation, ResourceType};
use regex::Regex;
use wire::ErrorCode;
use wire::messages::list_transactions::{
    ListTransactionsRequest, ListTransactionsResponse, TransactionState,
};

use crate::errors;
use crate::handlers::call::{Call, Refusable};

/// States that Kafka has a name for, and no id is ever found in.
const PASSING_STATES: [&str; 2] = ["Dead", "PrepareEpochFence"];

/// Answers the request.
pub async fn answer(call: Call, request: ListTransactionsRequest) -> ListTransactionsResponse {
    let Ok(pattern) = whole(request.transactional_id_pattern.as_deref()) else {
        return refusal(ErrorCode::INVALID_REGULAR_EXPRESSION);
    };
    let listing = call
        .node
        .coordinators
        .list(&call.image, call.node.id, CoordinatorType::Transactions)
        .await;
    if let Some(why) = listing.unanswered {
        return refusal(errors::of_unanswered(why));
    }
    let states: BTreeSet<&str> = request.state_filters.iter().map(String::as_str).collect();
    let producers: BTreeSet<i64> = request.producer_id_filters.iter().copied().collect();
    let now_ms = call.node.clock.wall().0;
    let is_wanted = |listed: &TransactionListing| {
        let age_ms = now_ms.saturating_sub(listed.started_ms.unwrap_or(-1));
        (states.is_empty() || states.contains(listed.state.name()))
            && (producers.is_empty() || producers.contains(&listed.producer_id.0))
            && (request.duration_filter <= 0 || request.duration_filter < age_ms)
            && pattern
                .as_ref()
                .is_none_or(|pattern| pattern.is_match(listed.id.as_str()))
            && call.might(
                Operation::Describe,
                ResourceType::TransactionalId,
                listed.id.as_str(),
            )
    };
    let shown = |listed: TransactionListing| TransactionState {
        transactional_id: listed.id.as_str().to_owned(),
        producer_id: listed.producer_id.0,
        transaction_state: listed.state.name().to_owned(),
    };
    let is_known =
        |name: &str| PASSING_STATES.contains(&name) || TxnState::ALL.iter().any(|state| state.name() == name);
    ListTransactionsResponse {
        unknown_state_filters: states
            .iter()
            .filter(|name| !is_known(name))
            .map(|name| (*name).to_owned())
            .collect(),
        transaction_states: listing
            .replies
            .into_iter()
            .flat_map(listed)
            .filter(is_wanted)
            .map(shown)
            .collect(),
        ..Default::default()
    }
}

/// What matches a whole id; nothing where none is given.
fn whole(pattern: Option<&str>) -> Result<Option<Regex>, regex::Error> {
    let anchored = |pattern: &str| {
        // By itself first: `a)(b` is none, though it would be one in brackets.
        Regex::new(pattern)?;
        Regex::new(&format!("^(?:{pattern})$"))
    };
    pattern
        .filter(|pattern| !pattern.is_empty())
        .map(anchored)
        .transpose()
}

fn listed(reply: Reply) -> Vec<TransactionListing> {
    match reply {
        Reply::Transaction(Ok(TxnResponse::Listing(all))) => all,
        _ => Vec::new(),
    }
}

fn refusal(error_code: ErrorCode) -> ListTransactionsResponse {
    ListTransactionsResponse {
        error_code,
        ..Default::default()
    }
}

impl Refusable for ListTransactionsRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<ListTransactionsResponse> {
        Some(refusal(code))
    }
}
