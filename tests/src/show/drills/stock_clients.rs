//! What librdkafka and the Java client make of a leader that is killed or falls silent, as they come and as the manual says.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::access::Access;
use crate::cluster::{Cluster, NodeId, broker};
use crate::load::java::JavaLoad;
use crate::load::{Load, Plan, trial};
use crate::show::Board;
use crate::{quorum, told, wait};

const PARTITIONS: i32 = 12;
const LIMIT: Duration = Duration::from_secs(150);
/// What deploy/docs/failover.md advises.
const LIBRDKAFKA: &[(&str, &str)] = &[("socket.timeout.ms", "3000"), ("request.timeout.ms", "3000")];
const JAVA: &[(&str, &str)] = &[("request.timeout.ms", "3000")];

type Blow = fn(&mut Cluster, NodeId) -> Result<()>;

pub fn rows(board: &mut Board) {
    board.row("clients as they come, host killed", || {
        gaps(Cluster::kill, 2, &[], &[])
    });
    board.row("clients as they come, host silent", || {
        gaps(Cluster::stop, 2, &[], &[])
    });
    // It matters whether a client also asks this one for metadata.
    for id in 1..=3 {
        board.row(&format!("clients as advised, host {id} silent"), || {
            gaps(Cluster::stop, id, LIBRDKAFKA, JAVA)
        });
    }
}

/// The host carries the active controller and a broker, and does not come back.
fn gaps(blow: Blow, id: u32, librdkafka: &[(&str, &str)], java: &[(&str, &str)]) -> Result<String> {
    let mut cluster = Cluster::builder().controllers(3).brokers(3).start()?;
    let access = Access::from(cluster.bootstrap().as_str());
    told::create(&access, "librdkafka", PARTITIONS)?;
    told::create(&access, "java", PARTITIONS)?;
    let mut plan = Plan::new(&access.bootstrap, "librdkafka", PARTITIONS).with_defaults();
    plan.settings.extend(
        librdkafka
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned())),
    );
    let (load, java) = (
        Load::start(plan)?,
        JavaLoad::start_with(access.clone(), "java", java)?,
    );
    java.wait_for_more(6_000, LIMIT)?;
    let (active, from) = (quorum::active(&cluster)?, Instant::now());
    blow(&mut cluster, active)?;
    blow(&mut cluster, broker(id))?;
    let since = Instant::now() + Duration::from_millis(500);
    wait::until("every partition is written again", LIMIT, || {
        wait::pass(Duration::from_millis(200));
        let written =
            [load.acknowledgements(), java.said().acknowledgements].map(|it| it.partitions_since(since));
        ensure!(written == [PARTITIONS as usize; 2], "{written:?}");
        Ok(())
    })?;
    let to = Instant::now();
    let (record, said) = (load.finish()?, java.finish()?);
    ensure!(said.errors.is_empty(), "{:?}", said.errors.first());
    let [rd, java] =
        [&record.acknowledgements, &said.acknowledgements].map(|it| it.longest_gap(from, to).as_secs_f64());
    let verdict = trial::judged(
        &Access::from(cluster.address(broker(id % 3 + 1))?.as_str()),
        "librdkafka",
        PARTITIONS,
        record,
    )?;
    Ok(format!(
        "longest gap: librdkafka {rd:.2} s, Java {java:.2} s\nlibrdkafka: {verdict}"
    ))
}
