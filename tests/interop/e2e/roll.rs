//! Restart leases, `millrace roll` and maintenance mode. `cargo acceptance roll` measures the timings.

use anyhow::Result;
use interop::scenarios::roll::{roll, with_load};
use tests::fixtures::roll::expect_output;
use tests::quorum;
use tests::scenarios::roll::{roll_with_second_operator, start_cluster};

const PARTITIONS: i32 = 12;

#[test]
fn a_roll_restarts_one_rack_at_a_time_and_a_second_operator_waits() -> Result<()> {
    let mut cluster = start_cluster(6, PARTITIONS)?;
    let last = quorum::active(&cluster)?;
    expect_output(
        &cluster,
        "roll plan",
        0,
        &format!("3. controller {last} (active)\n4. broker 1 (rack a), broker 4 (rack a)\n"),
    )?;
    expect_output(
        &cluster,
        "roll plan --only brokers --max-batch 1",
        0,
        "6. broker 6 (rack c)",
    )?;
    with_load(&mut cluster, PARTITIONS, |cluster, load| {
        roll(cluster, load, "")?;
        roll_with_second_operator(cluster)
    })?;
    Ok(())
}
