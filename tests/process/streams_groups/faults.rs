//! Kafka Streams with `exactly_once_v2` stays exact while instances and coordinators fail, and through a migration.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::{Result, ensure};
use harness::clients::millrace;
use harness::cluster::broker;
use harness::load::transactional;
use harness::orders::TXN_STATE_TOPIC;
use harness::{queries, wait};
use wire::messages::list_transactions::ListTransactionsRequest;

use super::application::{Application, GROUP};

const TIMEOUT: Duration = Duration::from_secs(90);

pub fn run() -> Result<String> {
    let mut app = Application::start()?;
    app.start_instance(1, "streams")?;
    app.wait_until_balanced()?;
    app.wait_for_progress()?;
    app.start_instance(2, "streams")?;
    app.wait_until_balanced()?;
    ensure!(
        app.warmups_seen > 0,
        "the second instance got its tasks without a warm-up"
    );
    kill_coordinator(&mut app)?;
    app.wait_for_progress()?;

    // The coordinator fails while it waits for the session of a dead instance, and while a new one joins.
    drop(app.take_instance(1)?);
    app.start_instance(3, "streams")?;
    kill_coordinator(&mut app)?;
    app.wait_until_balanced()?;
    app.start_instance(1, "streams")?;
    app.wait_until_balanced()?;

    app.take_instance(3)?.terminate(TIMEOUT)?;
    drop(app.take_instance(2)?);
    kill_coordinator(&mut app)?;
    app.wait_until_balanced()?;
    Ok(format!(
        "4 joins, 2 kills, 1 leave and 3 coordinator kills: {}",
        app.finish()?
    ))
}

/// A pause beyond the transaction timeout and ten coordinator failovers end no thread, and a join stops no task.
pub fn lose_no_thread() -> Result<String> {
    let mut app = Application::start()?;
    app.start_instance(1, "streams")?;
    app.wait_until_balanced()?;
    app.wait_for_progress()?;
    pause_until_a_transaction_times_out(&mut app)?;
    app.wait_for_progress()?;
    for _ in 0..5 {
        kill_coordinator(&mut app)?;
        app.wait_for_progress()?;
        depose_transaction_coordinator(&mut app)?;
        app.wait_for_progress()?;
    }
    app.wait_until_balanced()?;
    join_while_the_assignment_waits(&mut app)?;
    let failures = app.thread_failures()?;
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(format!("1 timeout, 10 failovers and 1 join: {}", app.finish()?))
}

fn pause_until_a_transaction_times_out(app: &mut Application) -> Result<()> {
    let bootstrap = app.cluster.bootstrap();
    let state = || -> Result<String> {
        let (_, mut coordinator) = transactional::coordinator(&bootstrap, "any")?;
        let mut listed = coordinator
            .call(0, &ListTransactionsRequest::default())?
            .transaction_states;
        Ok(listed.pop().map(|txn| txn.transaction_state).unwrap_or_default())
    };
    wait::until("a pause within a transaction", TIMEOUT, || {
        app.instance(1)?.resume()?;
        wait::sleep(Duration::from_millis(300));
        app.instance(1)?.pause()?;
        // A commit may be in flight.
        wait::sleep(Duration::from_secs(1));
        ensure!(state()? == "Ongoing", "no transaction is open");
        Ok(())
    })?;
    wait::until_equal("the timeout", TIMEOUT, "CompleteAbort".to_owned(), state)?;
    app.instance(1)?.resume()
}

/// Pauses the coordinator until it is replaced, so that it wakes up with requests and an outdated state.
fn depose_transaction_coordinator(app: &mut Application) -> Result<()> {
    let bootstrap = app.cluster.bootstrap();
    queries::wait_for_full_isr(&bootstrap, TXN_STATE_TOPIC, TIMEOUT)?;
    let (old, _) = transactional::coordinator(&bootstrap, "any")?;
    let other = app.cluster.address(broker(old.0 % 3 + 1))?;
    app.cluster.pause(old)?;
    wait::until("another coordinator", TIMEOUT, || {
        let (named, _) = transactional::coordinator(&other, "any")?;
        ensure!(named != old, "broker {old} is still named");
        Ok(())
    })?;
    app.cluster.resume(old)?;
    queries::wait_for_full_isr(&bootstrap, "__consumer_offsets", TIMEOUT)
}

fn join_while_the_assignment_waits(app: &mut Application) -> Result<()> {
    let setting = format!("config set group:{GROUP} streams.assignment.interval.ms=120000");
    millrace(&app.cluster.bootstrap(), &setting)?;
    app.start_instance(2, "streams")?;
    // The new instance gets warm-up tasks at once. Their move to it waits for the interval.
    wait_for_listing(app, "Assigning")?;
    // Both instances have sent heartbeats by then.
    wait::sleep(Duration::from_secs(5));
    app.wait_for_progress()?;
    let group = app.describe()?;
    ensure!(
        group.group_state == "Assigning" && group.members.len() == 2,
        "the output has grown only after the next assignment: {group:?}"
    );
    Ok(())
}

pub fn migrate() -> Result<String> {
    let mut app = Application::start()?;
    for (step, protocol) in ["classic", "streams", "classic"].into_iter().enumerate() {
        if step > 0 {
            app.take_instance(1)?.terminate(TIMEOUT)?;
            wait_for_listing(&app, "Empty")?;
        }
        app.start_instance(1, protocol)?;
        wait_for_listing(&app, &format!("Stable  {protocol}"))?;
        app.wait_for_progress()?;
    }
    Ok(format!("from classic to streams and back: {}", app.finish()?))
}

fn kill_coordinator(app: &mut Application) -> Result<()> {
    let bootstrap = app.cluster.bootstrap();
    let (id, _) = queries::coordinator(&bootstrap, GROUP)?;
    app.cluster.kill(broker(id.try_into()?))?;
    wait::until("another coordinator", TIMEOUT, || {
        ensure!(
            queries::coordinator(&bootstrap, GROUP)?.0 != id,
            "broker {id} is still named"
        );
        Ok(())
    })?;
    app.cluster.start_all()?;
    queries::wait_for_full_isr(&bootstrap, "__consumer_offsets", TIMEOUT)
}

fn wait_for_listing(app: &Application, part: &str) -> Result<()> {
    wait::until(part, TIMEOUT, || {
        wait::sleep(Duration::from_millis(500));
        let listing = millrace(&app.cluster.bootstrap(), "group list")?;
        ensure!(listing.contains(part), "{listing}");
        Ok(())
    })
}
