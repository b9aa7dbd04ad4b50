//! Changes: each shows its dry run and its command first, and happens once.

use tests::console::Console;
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
