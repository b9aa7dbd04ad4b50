//! Browsing, searching and tailing records.
#![cfg(feature = "ci")]

use harness::cluster::Cluster;
use harness::console::{self, Console};
use harness::raw::admin::ConfigOp;
use harness::raw::consumer_groups::ConsumerMember;
use harness::raw::transactions::{TxnIdentity, TxnResult};
use harness::raw::{Batch, Connection, NewTopic, batch};
use harness::session::millrace_with_input;
use harness::tools::browser::Browser;
use harness::{needs, queries, wait};
use wire::ErrorCode;

use super::fixture::{append, commit, millrace, small_cluster, unreplicated};

#[test]
fn a_search_stops_at_its_limit_and_can_be_continued() {
    let cluster = small_cluster();
    let lines = "x".repeat(100_000) + "\n";
    let input = lines.repeat(2800) + "needle\n";
    millrace_with_input(
        &cluster.bootstrap(),
        &["produce", "orders", "--partition", "0", "--compression", "zstd"],
        input.as_bytes(),
    );
    let console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    let session = console.session().unwrap();
    session.wait_for("/topics", "orders").unwrap();

    let stopped = session
        .wait_for(
            "/records?topic=orders&from=beginning&value=needle",
            "The scan stopped at its limit",
        )
        .unwrap();

    assert!(
        stopped.contains("No record matches") && !stopped.contains("data-refresh"),
        "{stopped}"
    );
    let next = stopped
        .split_once("\">Next")
        .unwrap()
        .0
        .rsplit_once('"')
        .unwrap()
        .1
        .replace("&#38;", "&");
    session.wait_for(&next, "id=\"record-0-2800\"").unwrap();
    session
        .wait_for("/records?topic=orders&value=needle", "id=\"record-0-2800\"")
        .unwrap();
}

/// A response has a batch of this size only for its first partition, which once kept that place until the limit.
#[test]
fn a_backward_search_takes_the_partitions_in_turn() {
    let cluster = small_cluster();
    let filler = "x".repeat(3000);
    let mut batch = Batch::new(&[filler.as_bytes(); 100]);
    batch.base_timestamp -= 1000;
    batch.max_timestamp = batch.base_timestamp;
    append(&cluster, 1, &Batch::new(&[b"needle"]));
    append(&cluster, 1, &batch);
    append(&cluster, 1, &batch);
    for _ in 0..100 {
        append(&cluster, 0, &batch);
    }
    let console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    let html = console
        .session()
        .unwrap()
        .wait_for("/records?topic=orders&value=needle&count=1", "id=\"record-1-0\"")
        .unwrap();
    assert!(!html.contains("Scanned 10,"), "{html}");
}

/// Like `small_cluster`, but members stay in their groups without heartbeats, however slow the browser is.
fn cluster_with_long_sessions() -> Cluster {
    let cluster = unreplicated(Cluster::builder().brokers(1))
        .set("group.consumer.session.timeout.ms", 900_000)
        .set("group.consumer.max.session.timeout.ms", 900_000)
        .start()
        .unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 2, 1)).unwrap();
    cluster
}

fn values(browser: &Browser) -> String {
    browser.text(".records summary .value").unwrap()
}

/// Returns a batch of numbered records. Record 0 is an hour old, and the others follow one second apart.
fn numbered(first: i64, count: i64) -> Batch {
    let values: Vec<String> = (first..first + count)
        .map(|number| format!("n{number}"))
        .collect();
    let mut batch = Batch::new(&Vec::from_iter(values.iter().map(String::as_bytes)));
    batch.base_timestamp = batch::now_ms() - 3_600_000 + first * 1000;
    batch.max_timestamp = batch.base_timestamp + (count - 1) * 1000;
    batch
        .records
        .iter_mut()
        .for_each(|record| record.timestamp_delta = record.offset_delta * 1000);
    batch
}

#[test]
fn records_are_browsed_searched_and_tailed() {
    needs!(Chromium);
    let cluster = small_cluster();
    let at = cluster.bootstrap();
    let (first, second) = (numbered(0, 40), numbered(40, 40));
    append(&cluster, 1, &first);
    append(&cluster, 0, &second);
    millrace(
        &at,
        r#"produce orders --partition 0 --key k7 --value {"z":1,"a":[true]} --header trace=abc"#,
    );
    append(&cluster, 1, &Batch::new(&[b"\x00\xffAB"]));
    let console = Console::start(&at, &[]).unwrap();
    let browser = Browser::open(&console.url).unwrap();
    browser.follow("Topics").unwrap();
    browser.follow("orders").unwrap();

    browser.follow("Records").unwrap();
    browser
        .wait_for(
            ".records summary .value",
            r#"00 ff 41 42 {"z":1,"a":[true]} n79 n78"#,
        )
        .unwrap();
    browser.click("#record-0-40 summary").unwrap();
    assert_eq!(
        browser
            .evaluate("document.querySelectorAll('#record-0-40 pre')[1].innerText")
            .unwrap(),
        "{\n  \"z\": 1,\n  \"a\": [\n    true\n  ]\n}"
    );
    browser.wait_for("#record-0-40 dl", "trace abc").unwrap();

    browser.follow("Older").unwrap();
    browser.wait_for("#records h2", "32 records").unwrap();
    assert!(values(&browser).starts_with("n31 n30"));
    browser.follow("From the beginning").unwrap();
    browser.wait_for(".pager", "Next").unwrap();
    assert_eq!(
        values(&browser),
        Vec::from_iter((0..50).map(|number| format!("n{number}"))).join(" ")
    );
    browser.follow("Next").unwrap();
    browser.wait_for("#records h2", "32 records").unwrap();
    assert!(values(&browser).starts_with("n50 n51"));

    let time = (second.base_timestamp + 38_000).to_string();
    let searches: [(&[(&str, &str)], &str); 6] = [
        (&[("from", &time), ("partition", "0"), ("value", "n")], "n78 n79"),
        (&[("from", "38"), ("value", "n")], "n38 n39 n78 n79"),
        (&[("field", "a[0] = true")], r#"{"z":1,"a":[true]}"#),
        (&[("value", "n33")], "n33"),
        (&[("key", "k7")], r#"{"z":1,"a":[true]}"#),
        (&[("header", "trace=b")], r#"{"z":1,"a":[true]}"#),
    ];
    for (fields, expected) in searches {
        browser.visit("/records?topic=orders").unwrap();
        browser.submit(fields, "Show").unwrap();
        wait::until_equal("the search ends", console::TIMEOUT, expected.to_owned(), || {
            Ok(values(&browser))
        })
        .unwrap();
    }
    check_tail(&cluster, &browser);
    check_downloads(&cluster, &browser);
}

fn check_downloads(cluster: &Cluster, browser: &Browser) {
    browser
        .visit("/records?topic=orders&partition=1&from=40&count=1")
        .unwrap();
    assert_eq!(
        browser.download("Download value", "orders-1-40.bin").unwrap(),
        b"\x00\xffAB"
    );
    let record = browser.download("Download record", "orders-1-40.jsonl").unwrap();
    let consumed = millrace(
        &cluster.bootstrap(),
        "consume orders --partition 1 --offset 40 --max-messages 1 --json",
    );
    assert_eq!(record, consumed.as_bytes());

    let mut formula = Batch::new(&[b"=SUM(1,\"2\")\n"]);
    formula.base_timestamp = 1_593_561_600_000;
    formula.max_timestamp = formula.base_timestamp;
    append(cluster, 0, &formula);
    browser.follow("Records").unwrap();
    browser
        .submit(&[("value", "SUM"), ("zone", "america/new york")], "Show")
        .unwrap();
    browser.wait_for(".records", "2020-06-30 20:00:00.000").unwrap();
    browser.click("[data-copy]").unwrap();
    wait::until_equal(
        "the value is copied",
        console::TIMEOUT,
        "=SUM(1,\"2\")\n".into(),
        || browser.clipboard(),
    )
    .unwrap();
    let csv = String::from_utf8(browser.download("Export CSV", "orders.csv").unwrap()).unwrap();
    assert_eq!(
        csv.split_once("\r\n").unwrap().1,
        "0,42,\"2020-06-30T20:00:00.000-04:00\",\"\",\"'=SUM(1,\"\"2\"\")\n\",\"\",\"\"\r\n"
    );
    browser
        .visit("/records/export?topic=orders&partition=0&offset=43")
        .unwrap();
    browser.wait_for(".notice", "Offset 43 has no record").unwrap();
}

/// Starts at the results of a search by header.
fn check_tail(cluster: &Cluster, browser: &Browser) {
    browser
        .submit(&[("header", ""), ("mode", "tail")], "Show")
        .unwrap();
    browser.wait_for("#records", "Waiting for new records").unwrap();
    append(cluster, 0, &Batch::new(&[b"live-1"]));
    browser.wait_for(".records", "live-1").unwrap();
    append(cluster, 1, &numbered(-100, 1));
    browser
        .wait_for(".records summary .value", "n-100 live-1")
        .unwrap();
    assert_eq!(
        browser
            .evaluate("document.querySelector('details[open]').id")
            .unwrap(),
        "record-0-41",
        "an update closes no record"
    );
    assert_eq!(browser.script_errors().unwrap(), [""; 0]);
}

/// Writes one record to `orders-0` in a new transaction.
fn begin(broker: &mut Connection, bootstrap: &str, value: &str) -> TxnIdentity {
    let started = wait::until("the transaction starts", console::TIMEOUT, || {
        Connection::open(bootstrap)?.find_transaction_coordinator(value)?;
        let (code, identity) = broker.init_txn_producer(&TxnIdentity::named(value), 600_000)?;
        anyhow::ensure!(code == ErrorCode::NONE, "{code}");
        Ok(identity)
    });
    let identity = started.unwrap();
    assert_eq!(
        broker.add_partition(&identity, ("orders", 0)).unwrap(),
        ErrorCode::NONE
    );
    assert_eq!(
        broker
            .produce_txn(9, &identity, ("orders", 0), (0, &[value]))
            .unwrap(),
        ErrorCode::NONE
    );
    identity
}

#[test]
fn transactions_are_marked_in_the_records_and_listed_with_what_they_block() {
    needs!(Chromium);
    let cluster = cluster_with_long_sessions();
    let at = cluster.bootstrap();
    let mut broker = Connection::open(&at).unwrap();
    for (value, result, end) in [("kept", TxnResult::Commit, 2), ("dropped", TxnResult::Abort, 4)] {
        let identity = begin(&mut broker, &at, value);
        assert_eq!(broker.end_txn(3, &identity, result).unwrap().0, ErrorCode::NONE);
        wait::until_equal("the marker is written", console::TIMEOUT, end, || {
            Ok(broker.list_offset("orders", 0, -1)?.2)
        })
        .unwrap();
    }
    begin(&mut broker, &at, "undecided");
    append(&cluster, 0, &Batch::new(&[b"plain"]));
    commit(&cluster, "billing", 4);
    let console = Console::start(&at, &[]).unwrap();
    let browser = Browser::open(&console.url).unwrap();

    browser.follow("Transactions").unwrap();
    browser
        .wait_for("#transactions tbody", "undecided orders-0 4 2 ")
        .unwrap();
    browser
        .wait_for(
            "#transactions tbody",
            "billing by its producer, or by its timeout",
        )
        .unwrap();
    browser.follow("billing").unwrap();
    browser
        .wait_for("#why", "orders-0: read_committed consumers cannot pass offset 4")
        .unwrap();
    browser.visit("/records?topic=orders&from=0").unwrap();
    browser
        .wait_for(
            ".records summary .value",
            "committed kept aborted dropped pending undecided plain",
        )
        .unwrap();
    let exported = String::from_utf8(browser.download("Export JSON", "orders.jsonl").unwrap()).unwrap();
    assert!(
        exported.lines().count() == 2 && exported.contains("kept") && exported.contains("plain"),
        "{exported}"
    );
    check_group_problems(&cluster, &browser);
}

/// `orders-0` has a committed record at offset 0, an aborted one at 2, and an open transaction from 4.
fn check_group_problems(cluster: &Cluster, browser: &Browser) {
    commit(cluster, "at-marker", 1);
    commit(cluster, "ahead", 99);
    let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), "hung").unwrap();
    let mut members = ["hung", "new"].map(|group| ConsumerMember::new(group, "m1", &["orders"]));
    for member in &mut members {
        member.wait_for_partitions(&mut coordinator, 2).unwrap();
    }
    members[0].commit(&mut coordinator, "orders", 0).unwrap();
    browser.follow("Overview").unwrap();
    browser.wait_for("#verdict", "Some groups are stuck").unwrap();
    browser
        .wait_for(
            "#problems",
            "group hung is stuck client tests at 127.0.0.1 has committed nothing",
        )
        .unwrap();
    browser
        .wait_for(
            "#problems",
            "read_committed consumers of orders-0 wait at offset 4",
        )
        .unwrap();
    browser.follow("Groups").unwrap();
    for row in [
        "hung consumer Stable stuck",
        "new consumer Stable never committed 1 –",
        "ahead classic Empty beyond the log end",
        "at-marker classic Empty blocked by a transaction",
    ] {
        browser.wait_for("#groups", row).unwrap();
    }
}

#[test]
fn markup_in_a_record_a_group_and_a_client_id_stays_text() {
    needs!(Chromium);
    const MARKUP: &str = r#""><img/src=x/onerror=alert(1)><script>document.title='x'</script>"#;
    let cluster = cluster_with_long_sessions();
    let at = cluster.bootstrap();
    millrace_with_input(
        &at,
        &[
            "produce",
            "orders",
            "--key",
            MARKUP,
            "--value",
            MARKUP,
            "--header",
            &MARKUP.replace("src=", "src"),
        ],
        b"",
    );
    let mut coordinator = queries::loaded_coordinator(&at, MARKUP)
        .unwrap()
        .with_client_id(&format!("client{MARKUP}"));
    let mut member = ConsumerMember::new(MARKUP, "member<i>", &["orders"]);
    member.wait_for_partitions(&mut coordinator, 2).unwrap();
    let changes = [("retention.ms", ConfigOp::Set("1000000"))];
    assert_eq!(coordinator.alter_config(2, "orders", &changes).unwrap(), 0);
    let console = Console::start(&at, &[]).unwrap();
    let browser = Browser::open(&console.url).unwrap();
    let check = |selector: &str, expected: &str| {
        browser.wait_for(selector, expected).unwrap();
        assert_eq!(
            browser
                .evaluate("document.querySelectorAll('main img, main script, main i').length")
                .unwrap(),
            0
        );
    };

    browser.follow("Groups").unwrap();
    check("#groups", MARKUP);
    browser.click("#groups tbody a").unwrap();
    check("h1", MARKUP);
    check("#members", &format!("member<i> client{MARKUP}"));
    browser.follow("Reset offsets").unwrap();
    assert_eq!(
        browser
            .evaluate("document.querySelector('[name=group]').value")
            .unwrap(),
        MARKUP
    );
    browser.visit("/records?topic=orders").unwrap();
    check("details pre", &format!("{MARKUP} {MARKUP}"));
    browser.follow("Configuration").unwrap();
    check("#overrides", &format!("client{MARKUP}"));
    browser.visit("/history").unwrap();
    check("#timeline", &format!("client{MARKUP}"));
    assert_eq!(browser.script_errors().unwrap(), [""; 0]);
}
