//! Transaction coordinator outages and mass expiry of transactional ids: BC-109, BC-110.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::{TXN_STATE_TOPIC, brokers, configure_topic, restart_with};
use crate::load::transactional::{LONG_TIMEOUT_MS, TxnProducer, TxnVersion, retry_until_ok};
use crate::raw::transactions::TxnIdentity;
use crate::{queries, wait};

/// BC-109: `ids` transactional ids expire in one check, although their tombstones are several times the batch size
/// limit.
pub fn many_ids_expire_together(ids: usize) -> Result<String> {
    const BATCH_BYTES: usize = 16 << 10;
    let name = |number: usize| format!("a-job-that-takes-a-new-id-for-each-checkpoint-{number}");
    ensure!(ids * name(0).len() > 3 * BATCH_BYTES, "{ids} ids are too few");
    let mut cluster = brokers(1).start()?;
    let bootstrap = cluster.bootstrap();
    let first = TxnProducer::start(&bootstrap, &name(0), TxnVersion::Second)?;
    configure_topic(
        &cluster,
        TXN_STATE_TOPIC,
        &[("max.message.bytes", &BATCH_BYTES.to_string())],
    )?;
    let mut connection = first.coordinator()?;
    for number in 1..ids {
        retry_until_ok("an id", || {
            connection.init_txn_producer(&TxnIdentity::named(&name(number)), LONG_TIMEOUT_MS)
        })?;
    }
    ensure!(connection.list_transactions()?.len() == ids, "not all are listed");

    let expiration = "transactional.id.expiration.ms";
    let interval = (
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        "200",
    );
    restart_with(&mut cluster, &[(expiration, "1"), interval])?;
    let started = Instant::now();
    let end = 2 * i64::try_from(ids)?;
    wait::until_equal(
        "tombstones, and ids left",
        Duration::from_secs(30),
        (end, 0),
        || {
            let mut leader = queries::leader(&bootstrap, TXN_STATE_TOPIC, 0)?;
            Ok((
                leader.list_offset(TXN_STATE_TOPIC, 0, -1)?.2,
                leader.list_transactions()?.len(),
            ))
        },
    )?;
    let elapsed = started.elapsed();

    restart_with(&mut cluster, &[(expiration, "")])?;
    let again = TxnProducer::start(&bootstrap, &name(0), TxnVersion::Second)?;
    ensure!(
        again.identity.producer_id != first.identity.producer_id && again.identity.epoch == 0,
        "{:?} after {:?}",
        again.identity,
        first.identity
    );
    let listed = again.coordinator()?.list_transactions()?;
    ensure!(
        listed == [name(0)],
        "{} ids are back after a restart",
        listed.len()
    );
    Ok(format!(
        "{ids} ids gone in {elapsed:.1?}, and for good; an id can be used again"
    ))
}
