//! Broker shutdown and restart scenarios: BC-002, BC-008 to BC-010, BC-012, BC-013.

use std::time::Duration;

use anyhow::{Result, ensure};
use tests::cluster::Cluster;
use tests::raw::Connection;
use tests::raw::requests::code;
use tests::scenarios::expect;

use crate::verified_load::{self, PARTITIONS, VerifiedLoad};

/// BC-010: leaders restart after a graceful shutdown or a kill and regain leadership. Followers must have the same
/// producer state as leaders, or an idempotent producer fails.
pub fn leadership_returns(cluster: Cluster) -> Result<String> {
    let mut load = VerifiedLoad::start(cluster, Duration::from_secs(1))?;
    let all = load.cluster.brokers();
    let rounds = all
        .iter()
        .chain(&all)
        .copied()
        .zip([true, false].into_iter().cycle());
    let mut elected = 0;
    for (id, graceful) in rounds {
        load.inject(|load| {
            if graceful {
                load.cluster.terminate(id)?;
            } else {
                load.cluster.kill(id)?;
            }
            load.wait_for_acks(1_000)?;
            load.cluster.start(id)
        })?;
        load.wait_until_healthy()?;
        let mut connection = Connection::open(&load.cluster.address(id)?)?;
        for partition in 0..PARTITIONS {
            let actual = connection.elect_leader(PREFERRED, verified_load::TOPIC, partition)?;
            expect("an election", actual, &[code::NONE, code::ELECTION_NOT_NEEDED])?;
            elected += usize::from(actual == code::NONE);
        }
        load.wait_for_acks(1_000)?;
    }
    ensure!(elected > 0, "no leadership came back");
    let verdict = load.finish()?;
    ensure!(verdict.is_valid(), "{verdict}");
    Ok(format!("{verdict}; {elected} leaderships came back"))
}

const PREFERRED: i8 = 0;
