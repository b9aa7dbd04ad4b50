//! Changes: each shows its dry run and its command first, and happens once.
#![cfg(feature = "ci")]

use harness::console::{Console, HttpSession, hidden_field};
use harness::session::millrace_with_input;
use harness::tools::browser::Browser;
use harness::{binaries, needs};

use super::fixture::{commit, millrace, small_cluster};

#[test]
fn a_dry_run_names_what_would_fail_and_a_read_only_console_offers_no_change() {
    let cluster = small_cluster();
    let at = cluster.bootstrap();
    let console = Console::start(&at, &[]).unwrap();
    let session = console.session().unwrap();
    millrace(
        &at,
        "topic create small --config cleanup.policy=compact --config max.message.bytes=100",
    );
    let rejected = [
        ("/change/record", "topic=small&value=v".to_owned(), "needs a key"),
        (
            "/change/record",
            format!("topic=small&key=k&value={}", "v".repeat(100)),
            "max.message.bytes is 100",
        ),
        (
            "/change/record",
            "topic=orders&partition=9&value=v".to_owned(),
            "has no partition 9",
        ),
        (
            "/change/topic",
            "name=t&partitions=many".to_owned(),
            "--partitions",
        ),
        (
            "/change/offsets",
            "group=g&target=to-latest&value=5".to_owned(),
            "takes no value",
        ),
        (
            "/change/config",
            "target=broker:1&set=ssl.key.password%3Dhunter2".to_owned(),
            "shows no secrets",
        ),
    ];
    for (path, form, reason) in rejected {
        let response = session.post(path, &form).unwrap();
        let html = response.body();
        assert!(
            response.status().is_client_error() && html.contains(reason),
            "{form}: {html}"
        );
        assert!(
            !html.contains("/confirm") && !html.contains("hunter2"),
            "{form}: {html}"
        );
    }

    let read_only = Console::start(&at, &["--read-only"]).unwrap();
    let session = read_only.session().unwrap();
    for path in ["/topics", "/topic?name=small", "/config?target=topic:small"] {
        assert!(
            !session.wait_for(path, "small").unwrap().contains("/change/"),
            "{path}"
        );
    }
    assert_eq!(session.get("/change/topic").unwrap().status(), 403);
}

#[test]
fn the_commands_have_the_same_dry_runs() {
    let cluster = small_cluster();
    let at = cluster.bootstrap();

    assert!(
        millrace(&at, "topic create refunds --partitions 3 --dry-run")
            .contains("would create refunds: 3 partitions")
    );
    assert!(millrace(&at, "produce orders --partition 1 --value x --dry-run").contains("to orders-1"));

    assert!(!millrace(&at, "topic list").contains("refunds"));
    assert_eq!(millrace(&at, "consume orders --from-beginning --exit-at-end"), "");
}

#[test]
fn a_deletion_hits_only_what_its_dry_run_has_named() {
    let cluster = small_cluster();
    let at = cluster.bootstrap();
    let console = Console::start(&at, &[]).unwrap();
    let session = console.session().unwrap();
    session.wait_for("/topics", "orders").unwrap();
    for (path, form, expected) in [
        (
            "/change/delete-topic",
            "topic=__consumer_offsets",
            "does not delete it",
        ),
        (
            "/change/delete-records",
            "topic=orders&before=end",
            "Confirm the deletion",
        ),
        (
            "/change/delete-records",
            "topic=orders&before=2020-01-01",
            "2020-01-01T00:00:00Z (UTC)",
        ),
        (
            "/change/delete-records",
            "topic=orders&before=1700000000000",
            "@MILLISECONDS",
        ),
    ] {
        let html = session.post(path, form).unwrap().into_body();
        assert!(html.contains(expected), "{form}: {html}");
    }

    commit(&cluster, "billing", 0);
    let dry_runs = [
        session.post("/change/delete-topic", "topic=orders").unwrap(),
        session
            .post("/change/offsets", "group=billing&target=to-latest")
            .unwrap(),
    ];
    for line in ["topic delete orders", "topic create orders", "topic create later"] {
        millrace(&at, line);
    }
    session.wait_for("/topics", "later").unwrap();
    for dry_run in dry_runs {
        assert!(confirm(&session, dry_run.body()).contains("orders of this dry run has been deleted since"));
    }
    millrace(&at, "topic describe orders");
}

fn confirm(session: &HttpSession, dry_run: &str) -> String {
    let form = format!("preview={}", hidden_field(dry_run, "preview").unwrap());
    session.post("/confirm", &form).unwrap().into_body()
}

#[test]
fn a_confirmation_does_no_more_than_its_dry_run_showed() {
    let cluster = small_cluster();
    let at = cluster.bootstrap();
    let produce = |lines: &[u8]| millrace_with_input(&at, &["produce", "orders", "--partition", "0"], lines);
    produce(b"a\nb\nc\n");
    commit(&cluster, "billing", 1);
    commit(&cluster, "shipping", 3);
    let console = Console::start(&at, &[]).unwrap();
    let session = console.session().unwrap();
    session.wait_for("/topics", "orders").unwrap();
    let dry_run = |path, form| session.post(path, form).unwrap().into_body();
    let records = dry_run("/change/delete-records", "topic=orders&before=end");
    let topic = dry_run("/change/delete-topic", "topic=orders");
    let skip = dry_run("/change/offsets", "group=billing&target=to-latest");
    let rewind = dry_run("/change/offsets", "group=shipping&target=to-earliest");
    let group = dry_run("/change/delete-group", "group=shipping");
    for page in [&records, &topic] {
        assert!(
            page.contains("would lose unread records: billing (2 records)<"),
            "{page}"
        );
        assert!(page.contains("class=\"post deletion\""), "{page}");
    }
    assert!(!skip.contains("deletion"), "{skip}");

    let repeated = session
        .post("/change/delete-records", "topic=orders&before=end")
        .unwrap();
    commit(&cluster, "late", 2);
    assert!(confirm(&session, repeated.body()).contains("showed: the unread records of late"));
    millrace(&at, "group delete late");
    produce(b"d\n");
    millrace(&at, "topic delete-records orders --partition 0 --before 1");
    commit(&cluster, "shipping", 4);

    assert!(confirm(&session, &topic).contains("more than its dry run showed: the records of orders"));
    assert!(
        confirm(&session, &group)
            .contains("more than its dry run showed: the offset of shipping in orders-0")
    );
    assert!(confirm(&session, &rewind).contains("has changed since the dry run"));
    assert!(confirm(&session, &skip).contains("skips 2"));
    assert!(confirm(&session, &records).contains("deleted 2 records"));
    assert_eq!(
        millrace(&at, "consume orders --from-beginning --exit-at-end"),
        "d\n"
    );
}

#[test]
fn a_file_is_one_record_whose_bytes_the_console_marks_as_hex() {
    let cluster = small_cluster();
    let at = cluster.bootstrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, b"\x01\r\n\n").unwrap();

    millrace_with_input(
        &at,
        &["produce", "orders", "--value-file", file.path().to_str().unwrap()],
        b"",
    );

    assert_eq!(
        millrace(&at, "consume orders -e -o beginning -f %v"),
        "\x01\r\n\n"
    );
    let console = Console::start(&at, &[]).unwrap();
    console
        .session()
        .unwrap()
        .wait_for("/records?topic=orders", "hex</span> <code>01 0d 0a 0a")
        .unwrap();
}

/// Submits a form, and returns the command that its dry run shows.
pub fn dry_run(browser: &Browser, fields: &[(&str, &str)], expected: &str) -> String {
    browser.submit(fields, "Show the dry run").unwrap();
    browser.wait_for("#dry-run", expected).unwrap();
    browser
        .evaluate("document.querySelector('#dry-run pre').textContent")
        .unwrap()
        .as_str()
        .unwrap()
        .to_owned()
}

/// Confirms a dry run, and follows a link of the result.
pub fn confirm_in_browser(browser: &Browser, link: &str) {
    browser.submit(&[], "Confirm").unwrap();
    browser.wait_for("#verdict", "Done").unwrap();
    browser.follow(link).unwrap();
}

#[test]
fn each_change_happens_only_after_its_dry_run_is_confirmed() {
    needs!(Chromium);
    let cluster = small_cluster();
    let at = cluster.bootstrap();
    commit(&cluster, "billing", 0);
    let console = Console::start(&at, &[]).unwrap();
    let browser = Browser::open(&console.url).unwrap();

    create_topic(&browser, &at);
    change_config(&browser, &at);
    produce_record(&browser, &at);
    reset_offsets(&browser, &at);
    add_partitions_after_an_edit(&browser, &at);
    resend_and_delete_records(&browser, &at);
    replay_dead_letter(&browser, &at);
    commit(&cluster, "billing\r\n\x15", 0);
    delete_group_and_topic(&browser, &at);
}

fn add_partitions_after_an_edit(browser: &Browser, at: &str) {
    browser.visit("/topic?name=refunds").unwrap();
    browser.follow("Add partitions").unwrap();
    dry_run(browser, &[("partitions", "9")], "9 partitions instead of 3");
    let editable = browser.evaluate("document.querySelectorAll('main input:not([type=hidden])').length");
    assert_eq!(editable.unwrap(), 0, "Confirm would ignore an edit");
    browser.submit(&[], "Edit").unwrap();
    dry_run(browser, &[("partitions", "4")], "4 partitions instead of 3");
    confirm_in_browser(browser, "Open the topic");
    browser.wait_for(".stats", "Partitions 4 ").unwrap();
    browser.back().unwrap();
    browser
        .wait_for(
            "#result",
            &format!("millrace topic alter refunds --partitions 4 --bootstrap {at}"),
        )
        .unwrap();
    browser.back().unwrap();
    browser.wait_for(".notice", "already confirmed").unwrap();
}

fn resend_and_delete_records(browser: &Browser, at: &str) {
    let offsets = || millrace(at, "consume orders --from-beginning --exit-at-end --format %o");
    browser.visit("/records?topic=orders&count=1").unwrap();
    browser.follow("Resend").unwrap();
    dry_run(browser, &[], "--copy-of orders:0:1");
    assert_eq!(offsets(), "01");
    confirm_in_browser(browser, "Open the record");
    browser.wait_for("#record-0-2", "it's $HOME `two` lines").unwrap();

    browser.follow("Write a tombstone").unwrap();
    dry_run(browser, &[], "--partition 0 --key=-k --tombstone");
    confirm_in_browser(browser, "Open the record");
    browser.wait_for("#record-0-3 .badge", "tombstone").unwrap();

    browser.follow("Partitions").unwrap();
    browser.follow("Delete records").unwrap();
    dry_run(
        browser,
        &[("partition", "0"), ("before", "2")],
        "would delete 2 records of orders-0",
    );
    assert_eq!(offsets(), "0123");
    confirm_in_browser(browser, "Open the topic");
    assert_eq!(offsets(), "23");
    browser.wait_for(".stats", "Records 2 ").unwrap();
    browser
        .wait_for("#groups", "billing classic Empty before the log start")
        .unwrap();
}

fn replay_dead_letter(browser: &Browser, at: &str) {
    millrace(
        at,
        "topic create dlq.orders --config errors.deadletterqueue.group.enable=true",
    );
    millrace(at, "produce orders --partition 1 --value job");
    let headers = ["topic=orders", "partition=1", "offset=0", "group=workers"]
        .map(|header| format!("--header=__dlq.errors.{header}"));
    millrace(
        at,
        &format!("produce dlq.orders --value job {}", headers.join(" ")),
    );
    let values = || millrace(at, "consume orders --partition 1 --from-beginning --exit-at-end");
    browser.visit("/topic?name=dlq.orders").unwrap();
    browser.follow("Replay dead letters").unwrap();
    dry_run(
        browser,
        &[("to", "orders")],
        "would write 1 record from dlq.orders to orders",
    );
    assert_eq!(values(), "job\n");
    confirm_in_browser(browser, "Open the groups");
    assert_eq!(values(), "job\njob\n");
}

fn delete_group_and_topic(browser: &Browser, at: &str) {
    browser.follow(r"billing\r\n\u{15}").unwrap();
    browser.follow("Delete group").unwrap();
    let command = dry_run(browser, &[], "orders-0 at 0");
    assert!(
        command.contains("$'billing") && !command.contains(char::is_control),
        "{command}"
    );
    confirm_in_browser(browser, "Open the groups");
    browser.wait_for("#groups h2", "1 group").unwrap();
    assert_eq!(browser.text("#groups tbody a").unwrap(), "billing");

    browser.visit("/topic?name=orders").unwrap();
    browser.follow("Delete topic").unwrap();
    dry_run(browser, &[], "would delete orders: 2 partitions, 4 records");
    millrace(at, "topic describe orders");
    confirm_in_browser(browser, "Open the topics");
    browser.wait_for("#topics h2", "3 topics").unwrap();
}

fn create_topic(browser: &Browser, at: &str) {
    browser.follow("Topics").unwrap();
    browser.follow("Create topic").unwrap();
    browser
        .submit(&[("name", "refunds "), ("replicas", "3")], "Show the dry run")
        .unwrap();
    browser.wait_for(".notice", "INVALID_REPLICATION_FACTOR").unwrap();
    let fields = [
        ("partitions", "3"),
        ("replicas", ""),
        ("configs", "retention.bytes=1KiB\n\nsegment.ms=60000"),
    ];
    let command = dry_run(browser, &fields, "would create refunds: 3 partitions");
    assert_eq!(
        command,
        format!(
            "millrace topic create refunds --partitions 3 --config retention.bytes=1KiB --config segment.ms=60000 --bootstrap {at}"
        )
    );
    assert!(!millrace(at, "topic list").contains("refunds"));
    confirm_in_browser(browser, "Open the topic");
}

/// Starts at the page of `refunds`.
fn change_config(browser: &Browser, at: &str) {
    browser.follow("Configuration").unwrap();
    browser.follow("retention.bytes").unwrap();
    dry_run(
        browser,
        &[("set", "retention.bytes=2KiB"), ("delete", "segment.ms")],
        "2 changes would be accepted",
    );
    assert!(millrace(at, "config get topic:refunds").contains("1024"));
    confirm_in_browser(browser, "Open the configuration");
    assert!(
        !browser
            .wait_for("#overrides", "2.0 KiB 2048")
            .unwrap()
            .contains("segment.ms")
    );
}

fn produce_record(browser: &Browser, at: &str) {
    browser.visit("/topic?name=orders").unwrap();
    browser.follow("Produce a record").unwrap();
    let fields = [
        ("partition", "0"),
        ("key", "-k"),
        ("value", "it's $HOME\n`two` lines"),
        ("headers", "a=1"),
    ];
    let command = dry_run(browser, &fields, "would write 1 record of 24 bytes to orders-0");
    confirm_in_browser(browser, "Open the record");
    browser.wait_for("#record-0-0", "it's $HOME `two` lines").unwrap();
    let program = binaries::binary("millrace").unwrap().display().to_string();
    assert!(
        std::process::Command::new("bash")
            .args(["-c", &command.replacen("millrace", &program, 1)])
            .output()
            .unwrap()
            .status
            .success()
    );
    let records = millrace(
        at,
        "consume orders --from-beginning --exit-at-end --format %k|%h|%v;",
    );
    let (from_console, from_command) = records.split_at(records.len() / 2);
    assert!(
        from_console == from_command && from_console.ends_with("|it's $HOME\n`two` lines;"),
        "{records}"
    );
}

fn reset_offsets(browser: &Browser, at: &str) {
    browser.visit("/group?name=billing").unwrap();
    browser.follow("Reset offsets").unwrap();
    let command = dry_run(
        browser,
        &[("target", "to-offset"), ("value", "1")],
        "orders 0 0 1 2 skips 1",
    );
    assert!(
        command.starts_with("millrace group reset-offsets billing --to-offset 1 --execute"),
        "{command}"
    );
    assert!(millrace(at, "group describe billing").contains("lag 2"));
    confirm_in_browser(browser, "Open the group");
    browser.wait_for(".stats", "Lag 1 ").unwrap();
}

#[test]
fn a_confirmation_works_once_and_only_in_its_session() {
    let cluster = small_cluster();
    let at = cluster.bootstrap();
    let console = Console::start(&at, &[]).unwrap();
    let session = console.session().unwrap();
    let preview = hidden_field(
        session
            .post("/change/record", "topic=orders&value=once")
            .unwrap()
            .body(),
        "preview",
    )
    .unwrap();
    let confirm = format!("preview={preview}");

    assert_eq!(
        console
            .session()
            .unwrap()
            .post("/confirm", &confirm)
            .unwrap()
            .status(),
        409,
        "another session"
    );
    assert_eq!(session.post("/confirm", &confirm).unwrap().status(), 200);
    assert_eq!(session.post("/confirm", &confirm).unwrap().status(), 409);
    assert_eq!(
        millrace(&at, "consume orders --from-beginning --exit-at-end"),
        "once\n"
    );
}
