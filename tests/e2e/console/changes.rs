//! Changes: each shows its dry run and its command first, and happens once.

use tests::console::{Console, HttpSession, hidden_field};
use tests::fixtures::console::{commit, millrace, millrace_with_input, small_cluster};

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
