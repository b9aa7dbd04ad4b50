//! Changes: each shows its dry run and its command first, and happens once.

use interop::browser::Browser;
use tests::console::{Console, hidden_field};
use tests::fixtures::console::{commit, millrace, small_cluster};

/// Submits a form, and returns the command that its dry run shows.
fn dry_run(browser: &Browser, fields: &[(&str, &str)], expected: &str) -> String {
    browser.submit(fields, "Show the dry run").unwrap();
    browser.wait_for("#dry-run", expected).unwrap();
    browser
        .evaluate("document.querySelector('#dry-run pre').textContent")
        .unwrap()
        .as_str()
        .unwrap()
        .to_owned()
}

fn confirm(browser: &Browser, link: &str) {
    browser.submit(&[], "Confirm").unwrap();
    browser.wait_for("#verdict", "Done").unwrap();
    browser.follow(link).unwrap();
}

#[test]
fn each_change_happens_only_after_its_dry_run_is_confirmed() {
    let cluster = small_cluster();
    let at = cluster.bootstrap();
    commit(&cluster, "billing", 0);
    let console = Console::start(&at, &[]).unwrap();
    let browser = Browser::open(&console.url).unwrap();

    create_topic(&browser, &at);
    change_config(&browser, &at);
    produce_record(&browser, &at);
    reset_offsets(&browser, &at);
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
    confirm(browser, "Open the topic");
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
    confirm(browser, "Open the configuration");
    assert!(
        !browser
            .wait_for("#overrides", "retention.bytes 2048")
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
    confirm(browser, "Open the record");
    browser.wait_for("#record-0-0", "it's $HOME `two` lines").unwrap();
    let program = tests::binaries::binary("millrace").unwrap().display().to_string();
    assert!(
        std::process::Command::new("sh")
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
    confirm(browser, "Open the group");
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
