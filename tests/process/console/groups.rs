//! Groups: their lag over time, and why they are stuck.
#![cfg(feature = "ci")]

use harness::console::{Console, TIMEOUT};
use harness::raw::Batch;
use harness::raw::batch::now_ms;
use harness::raw::consumer_groups::ConsumerMember;
use harness::tools::browser::Browser;
use harness::{needs, queries, wait};

use super::fixture::{append, commit, millrace, small_cluster};
use crate::share_groups::member::ShareMember;

#[test]
fn groups_of_every_type_show_their_members_and_what_holds_them_up() {
    let cluster = small_cluster();
    let at = cluster.bootstrap();
    let mut coordinator = queries::loaded_coordinator(&at, "modern").unwrap();
    let mut slow = ConsumerMember::new("modern", "slow", &["orders"]);
    slow.wait_for_partitions(&mut coordinator, 2).unwrap();
    let mut waiting = ConsumerMember::new("modern", "waiting", &["orders"]);
    wait::until("the first member must revoke", TIMEOUT, || {
        waiting.heartbeat(&mut coordinator)?;
        slow.heartbeat(&mut coordinator)?;
        anyhow::ensure!(slow.partition_count() == 1);
        Ok(())
    })
    .unwrap();
    queries::loaded_coordinator(&at, "old")
        .unwrap()
        .join_alone("old", 300_000)
        .unwrap();
    millrace(
        &at,
        "config set group:queue share.auto.offset.reset=earliest share.record.lock.duration.ms=60000",
    );
    append(&cluster, 0, &Batch::new(&[b"a", b"b"]));
    let mut worker = ShareMember::join(&at, "queue", "worker", "orders").unwrap();
    worker.wait_for_records().unwrap();
    let console = Console::start(&at, &[]).unwrap();
    let session = console.session().unwrap();

    let modern = session
        .wait_for("/group?name=modern", "has not revoked orders:")
        .unwrap();
    assert!(
        modern.contains("which client tests at 127.0.0.1 still owns") && modern.contains("does not poll"),
        "{modern}"
    );
    let queue = session
        .wait_for("/group?name=queue", "2 acquired, 0 available")
        .unwrap();
    assert!(
        queue.contains("is acquired by client tests at 127.0.0.1"),
        "{queue}"
    );
    let list = session.wait_for("/groups", ">classic</td>").unwrap();
    assert!(
        list.contains(">consumer</td>") && list.contains(">share</td>"),
        "{list}"
    );
}

/// Returns the heights of the first and the last point of the chart as it is drawn, from 0 to 100.
fn chart_ends(browser: &Browser) -> [f64; 2] {
    let script = "(line => [0, line.getTotalLength()].map(at => 100 - line.getPointAtLength(at).y))(document.querySelector('.chart .stroke'))";
    serde_json::from_value(browser.evaluate(script).unwrap()).unwrap()
}

#[test]
fn the_chart_of_a_lagging_group_rises_and_its_time_behind_is_the_age_of_the_next_record() {
    needs!(Chromium);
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
