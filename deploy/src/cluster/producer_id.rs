//! The id of an idempotent producer.

use std::time::Duration;

use wire::ErrorCode;
use wire::messages::InitProducerIdRequest;

use super::Cluster;
use super::again::{Again, PAUSE};
use super::refusal::refuse;
use crate::outcome::Failure;

/// How long a new cluster may take until it has ids to give.
const LIMIT: Duration = Duration::from_secs(30);

/// What this code says here: there is no coordinator in it.
const NO_BLOCK: &str =
    "the broker has no ids left and gets none; `millrace status` shows whether the controllers have a quorum";

/// A new id and its epoch.
///
/// # Errors
/// When no broker answers, or refuses for good.
pub async fn new(cluster: &mut Cluster) -> Result<(i64, i16), Failure> {
    let question = InitProducerIdRequest {
        transactional_id: None,
        transaction_timeout_ms: i32::MAX,
        ..Default::default()
    };
    let mut again = Again::every(PAUSE).within(LIMIT);
    loop {
        let (_, answer) = cluster.ask_any(4, &question).await?;
        if answer.error_code.is_retriable() && !again.is_over() {
            let why = async || format!("no producer id: {}: {NO_BLOCK}", answer.error_code);
            again.after(why).await;
            continue;
        }
        let why = (answer.error_code == ErrorCode::COORDINATOR_LOAD_IN_PROGRESS).then_some(NO_BLOCK);
        refuse(answer.error_code, why, "no producer id")?;
        return Ok((answer.producer_id, answer.producer_epoch));
    }
}
