//! Changes: each shows its dry run and its command first, and happens once.

use tests::console::{Console, hidden_field};
use tests::fixtures::console::{millrace, small_cluster};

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
            "arrive after this dry run",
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

    let dry_run = session.post("/change/delete-topic", "topic=orders").unwrap();
    for line in ["topic delete orders", "topic create orders", "topic create later"] {
        millrace(&at, line);
    }
    session.wait_for("/topics", "later").unwrap();
    let confirm = format!("preview={}", hidden_field(dry_run.body(), "preview").unwrap());
    assert_eq!(session.post("/confirm", &confirm).unwrap().status(), 409);
    millrace(&at, "topic describe orders");
}
