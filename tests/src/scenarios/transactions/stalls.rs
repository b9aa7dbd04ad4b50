//! Requests that must not wait for a broker that is unresponsive, or for a write that cannot be committed.

use std::time::Duration;

use anyhow::{Result, ensure};
use wire::ErrorCode;

use super::{ORDERS, TIMEOUT, TOPIC, brokers, start_with_topic};
use crate::cluster::broker;
use crate::load::transactional::{group_coordinator, stable_offset};
use crate::raw::Connection;
use crate::raw::requests::code;
use crate::{queries, wait};

/// Below the minimum ISR, with one commit in the log, every later request of any group gets a response.
pub fn groups_get_responses_behind_a_stalled_commit() -> Result<String> {
    let builder = brokers(2)
        .set("min.insync.replicas", 2)
        .set("offsets.commit.timeout.ms", 300);
    let (mut cluster, bootstrap) = start_with_topic(builder)?;
    let (id, address) = wait::until("a coordinator", TIMEOUT, || {
        queries::coordinator(&bootstrap, "idle")
    })?;
    let mut connection = Connection::open(&address)?;
    connection.set_timeout(Duration::from_secs(30))?;
    wait::until_equal("the first commit", TIMEOUT, vec![code::NONE], || {
        connection.commit("idle", TOPIC, &[(0, 4)])
    })?;
    let follower = broker(3 - id.cast_unsigned());

    cluster.kill(follower)?;
    for group in ["stalled", "later", "stalled"] {
        let codes = connection.commit(group, TOPIC, &[(0, 9)])?;
        ensure!(
            codes == [ErrorCode::COORDINATOR_NOT_AVAILABLE.0],
            "{group}: {codes:?}"
        );
        wait::until_equal("one broker", TIMEOUT, vec![id], || queries::brokers(&address))?;
    }

    ensure!(
        stable_offset(&address, "idle", ORDERS)? == 4,
        "the offset is lost"
    );
    cluster.start_all()?;
    wait::until_equal("a commit", TIMEOUT, vec![code::NONE], || {
        group_coordinator(&address, "later")?.commit("later", TOPIC, &[(0, 9)])
    })?;
    Ok("commits are rejected, and stable offsets are served".to_owned())
}
