//! The console while brokers and controllers fail.

use interop::browser::Browser;
use interop::console::kill_broker_under_overview;
use tests::cluster::{Cluster, broker};
use tests::console::{Console, names_a_cause};

/// The console never samples again during this test, so only the metadata that it follows can bring the news. That is
/// what makes it fast; `cargo acceptance console` measures the time.
#[test]
fn the_open_overview_names_the_cause_when_a_broker_is_killed() {
    let mut cluster = Cluster::builder().controllers(1).brokers(3).start().unwrap();
    // The console is given only the broker that dies.
    let console = Console::start(&cluster.address(broker(3)).unwrap(), &["--interval", "300"]).unwrap();
    let browser = Browser::open(&console.url).unwrap();

    kill_broker_under_overview(&mut cluster, &browser).unwrap();

    browser
        .wait_for("#problems", "Next step start the broker")
        .unwrap();
    browser
        .wait_for("#verdict", "Degraded 6 partitions: 6 under-replicated")
        .unwrap();
    browser.wait_for("#brokers", "Broker 3 fenced").unwrap();
    browser.visit("/topic?name=orders").unwrap();
    browser.wait_for("#problems", "is under-replicated").unwrap();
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
