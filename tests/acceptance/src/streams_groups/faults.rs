//! Kafka Streams with `exactly_once_v2` stays exact while instances and coordinators fail, and through a migration.

use std::time::Duration;

use anyhow::{Result, ensure};
use tests::clients::millrace;
use tests::cluster::broker;
use tests::{queries, wait};

use super::application::{Application, GROUP};

const TIMEOUT: Duration = Duration::from_secs(90);

pub(super) fn run() -> Result<String> {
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

pub(super) fn migrate() -> Result<String> {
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
