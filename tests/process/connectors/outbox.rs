//! Debezium delivers each committed row of an outbox once, and in order for each key.
#![cfg(feature = "nightly")]

use anyhow::{Result, bail, ensure};
use harness::process::Process;
use harness::tools::connect::Worker;
use harness::{apache_kafka, quorum, wait};
use serde_json::Value;

use super::pipeline::{Pipeline, TIMEOUT, TOPIC};

/// The rows that are committed before the connector exists.
const SNAPSHOT: &str = "
    insert into orders select n, 'customer-' || n % 37 from generate_series(1, 400) n;
    insert into outbox (aggregatetype, aggregateid, type, payload)
        select 'order', customer, 'created', row_to_json(orders) from orders order by id;
    create table stop ()";

/// Runs until the table `stop` has a row. Every tenth transaction is rolled back.
const APPLICATION: &str = "
    do $$ declare n bigint := 400; begin
        while not exists (select from stop) loop
            n := n + 1;
            insert into orders values (n, case when n % 7 = 0 then 'ann' else 'customer-' || n % 37 end);
            insert into outbox (aggregatetype, aggregateid, type, payload)
                select 'order', customer, 'created', row_to_json(orders) from orders where id = n;
            delete from outbox;
            if n % 10 = 0 then rollback; else commit; end if;
            perform pg_sleep(0.01);
        end loop;
    end $$";

pub fn run(pipeline: &mut Pipeline) -> Result<String> {
    pipeline
        .postgres
        .query("postgres", &pipeline.example("create table outbox")?)?;
    pipeline.postgres.query("postgres", SNAPSHOT)?;
    pipeline.install_plugin("debezium")?;
    let jars = apache_kafka::jars()?;
    let mut worker = pipeline.start_worker(&jars)?;
    worker.request(
        "PUT",
        "/outbox/config",
        &pipeline.example("PostgresConnector")?.parse()?,
    )?;
    pipeline.expect_events(TOPIC, &pipeline.rows()?)?;

    let log = pipeline.cluster.dir().join("application.log");
    let mut application = Process::start(pipeline.postgres.command("postgres", APPLICATION), &log)?;
    for broker in pipeline.cluster.brokers() {
        pipeline.kill_and_restart(broker, wait_for_new_rows)?;
    }
    pipeline.kill_and_restart(quorum::active(&pipeline.cluster)?, wait_for_new_rows)?;
    kill_in_transaction(pipeline, &mut worker)?;
    let worker = pipeline.start_worker(&jars)?;
    wait_for_new_rows(pipeline)?;
    pipeline
        .postgres
        .query("postgres", "insert into stop default values")?;
    wait::until_equal("the application has ended", TIMEOUT, Some(true), || {
        Ok(application.exit_status().map(|status| status.success()))
    })?;

    let rows = pipeline.rows()?;
    pipeline.expect_events(TOPIC, &rows)?;
    let aborted = pipeline.events(TOPIC, "read_uncommitted")?.len() - rows.len();
    ensure!(aborted > 0, "the killed worker has left no aborted record");
    worker.request("DELETE", "/outbox", &Value::Null)?;
    Ok(format!(
        "{} committed rows, each once and in order for its key; {aborted} aborted records unseen\n\
         killed: each of 3 brokers, the active controller, and the worker in a transaction",
        rows.len()
    ))
}

/// Waits for rows that are not committed yet.
fn wait_for_new_rows(pipeline: &Pipeline) -> Result<()> {
    pipeline
        .wait_for_events(TOPIC, pipeline.rows()?.len() + 300)
        .map(drop)
}

/// Pauses the worker until it is caught with records in an open transaction.
fn kill_in_transaction(pipeline: &Pipeline, worker: &mut Worker) -> Result<()> {
    let uncommitted = || -> Result<usize> {
        let committed = pipeline.events(TOPIC, "read_committed")?.len();
        Ok(pipeline.events(TOPIC, "read_uncommitted")?.len() - committed)
    };
    wait::until("the worker is in a transaction", TIMEOUT, || {
        worker.process.pause()?;
        if uncommitted()? > 0 && pipeline.millrace("transaction list")?.contains("Ongoing") {
            return worker.process.kill();
        }
        worker.process.resume()?;
        bail!("it was between two transactions")
    })
}
