//! Groups: their lag over time, and why they are stuck.

use interop::browser::Browser;
use tests::console::{Console, TIMEOUT};
use tests::fixtures::console::{append, commit, small_cluster};
use tests::raw::batch::{Batch, now_ms};
use tests::wait;

/// Returns the heights of the first and the last point of the chart as it is drawn, from 0 to 100.
fn chart_ends(browser: &Browser) -> [f64; 2] {
    let script = "(line => [0, line.getTotalLength()].map(at => 100 - line.getPointAtLength(at).y))(document.querySelector('.chart .stroke'))";
    serde_json::from_value(browser.evaluate(script).unwrap()).unwrap()
}

#[test]
fn the_chart_of_a_lagging_group_rises_and_its_time_behind_is_the_age_of_the_next_record() {
    let cluster = small_cluster();
    let mut old = Batch::new(&[b"read", b"unread"]);
    let two_hours_ago = now_ms() - 7_200_000;
    old.base_timestamp = two_hours_ago;
    old.max_timestamp = two_hours_ago;
    append(&cluster, 0, &old);
    commit(&cluster, "billing", 1);
    let console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    let browser = Browser::open(&console.url).unwrap();
    browser.follow("Groups").unwrap();
    browser
        .wait_for("#groups tbody", "billing classic Empty 0 1 2 h ")
        .unwrap();
    browser.follow("billing").unwrap();
    browser
        .wait_for(
            "#why",
            "the group has no members, so nothing is being consumed Next step start a consumer",
        )
        .unwrap();
    wait::until_equal("the chart has a line", TIMEOUT, true, || {
        Ok(browser.evaluate("document.querySelector('.chart rect') !== null")? == true)
    })
    .unwrap();

    append(&cluster, 0, &Batch::new(&[b"new".as_slice(); 99]));

    browser.wait_for(".chart .legend", "records 100").unwrap();
    let [first, last] = chart_ends(&browser);
    assert!(first < 2.0 && last > 99.0, "{first} to {last}");
    commit(&cluster, "billing", 101);
    browser.wait_for(".stats", "Lag 0 Time behind 0 s").unwrap();
    assert!(chart_ends(&browser)[1] < 1.0);
}
