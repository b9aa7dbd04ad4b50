//! The console while brokers and controllers fail.
#![cfg(feature = "ci")]

use std::time::Duration;

use harness::cluster::{Cluster, broker};
use harness::console::{Console, names_a_cause};
use harness::raw::requests::NewTopic;
use harness::tools::browser::Browser;
use harness::{needs, queries, quorum, wait};

use super::browser_watch::kill_broker_under_overview;
use super::fixture::small_cluster;

#[test]
fn the_console_stays_useful_without_a_quorum_and_without_brokers() {
    let mut cluster = Cluster::builder().controllers(3).brokers(1).start().unwrap();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("orders", 1, 1).with("retention.ms", "123456789"),
    )
    .unwrap();
    let console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    let session = console.session().unwrap();
    session.wait_for("/history", "topic orders created").unwrap();
    session.wait_for("/", "<h2>Healthy</h2>").unwrap();

    let active = quorum::active(&cluster).unwrap();
    cluster.kill(active).unwrap();
    session
        .wait_for("/history", &format!("took over from controller {active}"))
        .unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("later", 1, 1)).unwrap();
    session.wait_for("/history", "topic later created").unwrap();

    let others: Vec<_> = cluster
        .controllers()
        .into_iter()
        .filter(|id| *id != active)
        .collect();
    cluster.kill_all(&others).unwrap();
    session.wait_for("/", "<h2>No controller is active</h2>").unwrap();
    assert!(
        session
            .wait_for("/history", "last known state")
            .unwrap()
            .contains("topic later created")
    );
    session
        .wait_for("/records?topic=orders", "There are no records here")
        .unwrap();

    cluster.kill(broker(1)).unwrap();
    session.wait_for("/", "<h2>No broker responds</h2>").unwrap();
    session.wait_for("/topics", "orders").unwrap();
    session
        .wait_for("/config?target=topic:orders", "123456789")
        .unwrap();

    cluster.start_all().unwrap();
    session.wait_for("/", "<h2>Healthy</h2>").unwrap();
}

/// The console never samples again during this test, so only the metadata that it follows can bring the news. That is
/// what makes it fast; `cargo acceptance console` measures the time.
#[test]
fn the_open_overview_names_the_cause_when_a_broker_is_killed() {
    needs!(Chromium);
    let mut cluster = Cluster::builder().controllers(1).brokers(3).start().unwrap();
    // The console is given only the broker that dies.
    let console = Console::start(&cluster.address(broker(3)).unwrap(), &["--interval", "300"]).unwrap();
    let browser = Browser::open(&console.url).unwrap();

    kill_broker_under_overview(&mut cluster, &browser).unwrap();

    browser.wait_for("#problems", "Next step start broker 3").unwrap();
    browser
        .wait_for("#verdict", "Degraded 6 partitions: 6 under-replicated")
        .unwrap();
    browser.wait_for("#brokers", "Broker 3 fenced").unwrap();
    browser.visit("/topic?name=orders").unwrap();
    browser.wait_for("#problems", "are under-replicated").unwrap();
    browser.visit("/history").unwrap();
    let phases = browser
        .wait_for("#failovers", "new leaders are elected for 2 partitions")
        .unwrap();
    assert!(
        phases.contains("not recovered yet")
            && phases.contains("0.00 s the controller fences the broker: ")
            && names_a_cause(&phases),
        "{phases}"
    );
    cluster.start(broker(3)).unwrap();
    let phases = browser
        .wait_for("#failovers", "the broker is back in every ISR")
        .unwrap();
    assert!(
        phases.contains("registers again")
            && phases.contains("is unfenced")
            && !phases.contains("not recovered"),
        "{phases}"
    );
    browser.follow("Overview").unwrap();
    browser.wait_for("#verdict", "Healthy").unwrap();
    drop(console);
    browser
        .wait_for("#offline:not([hidden])", "The console does not respond")
        .unwrap();
}

/// Regression: on a busy machine, the console took its own delays for a broker that does not respond within 5 s.
#[test]
fn a_stalled_console_does_not_blame_the_broker() {
    let mut cluster = small_cluster();
    let mut console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    let session = console.session().unwrap();
    session.wait_for("/topics", "orders").unwrap();

    // The paused broker holds the page in its first round trip until the console is paused too.
    cluster.pause(broker(1)).unwrap();
    let page = std::thread::spawn(move || session.get("/config?target=topic:orders"));
    wait::sleep(Duration::from_millis(500));
    console.process.pause().unwrap();
    cluster.resume(broker(1)).unwrap();
    wait::sleep(Duration::from_secs(6));
    console.process.resume().unwrap();

    let html = page.join().unwrap().unwrap().into_body();
    assert!(
        html.contains("retention.ms") && !html.contains("within 5 s"),
        "{html}"
    );
}

/// Pages once failed with "no broker responds" on a busy machine.
#[test]
fn a_page_waits_for_a_broker_on_which_a_command_gives_up() -> anyhow::Result<()> {
    let mut cluster = Cluster::builder()
        .set("broker.session.timeout.ms", 60_000)
        .start()?;
    let console = Console::start(&cluster.bootstrap(), &[])?;
    let session = console.session()?;
    session.wait_for("/", "Brokers serving")?;

    cluster.pause(broker(1))?;
    let page = std::thread::scope(|scope| {
        let request = scope.spawn(|| session.get("/clients"));
        // The stall lasts until a command has given up.
        harness::session::run(&cluster, "topic list").expect_exit(1, "no response within 5 s");
        cluster.resume(broker(1))?;
        request.join().unwrap()
    })?;

    assert!(
        page.status().is_success() && !page.body().contains("no broker responds"),
        "{page:?}"
    );
    Ok(())
}
