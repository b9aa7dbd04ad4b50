//! The main path through the overview, the topics, the security page and the history, and the look of every page.
#![cfg(feature = "ci")]

use harness::cluster::ports;
use harness::console::{Console, HttpSession, TIMEOUT};
use harness::process::Process;
use harness::raw::{Batch, Connection};
use harness::session::millrace_with_input;
use harness::tools::browser::{Browser, ENTER, TAB};
use harness::{binaries, needs, wait};

use super::fixture::{append, commit, millrace, small_cluster};

#[test]
fn up_starts_a_console_even_if_its_port_is_taken() {
    let (dir, port) = (tempfile::tempdir().unwrap(), ports::consecutive(4).unwrap());
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let taken_port = taken.local_addr().unwrap().port();
    let mut command = std::process::Command::new(binaries::binary("millrace").unwrap());
    command
        .args(
            format!("up --controllers 1 --brokers 1 --port {port} --console-port {taken_port} --dir")
                .split(' '),
        )
        .arg(dir.path().join("up"));
    let mut up = Process::start(command, &dir.path().join("log")).unwrap();

    let url = wait::until("up prints the address", TIMEOUT, || {
        let log = std::fs::read_to_string(dir.path().join("log"))?;
        let url = log
            .split_once("The console is at ")
            .and_then(|(_, rest)| rest.split_once('\n'));
        url.map(|(url, _)| url.to_owned())
            .ok_or_else(|| anyhow::anyhow!("{log}"))
    });

    let session = HttpSession::open(&url.unwrap()).unwrap();
    assert_ne!(session.port, taken_port);
    session.wait_for("/", "<h2>Healthy</h2>").unwrap();
    assert!(up.interrupt(TIMEOUT).unwrap().success());
}

const PAGES: [&str; 24] = [
    "/topic/traffic?name=orders",
    "/records?topic=orders&mode=summary",
    "/group/history?name=billing",
    "/change/schema",
    "/",
    "/topics",
    "/topic?name=orders",
    "/records?topic=orders",
    "/config?target=topic:orders",
    "/config?target=broker:1",
    "/groups",
    "/group?name=billing",
    "/transactions",
    "/mirrors",
    "/clients?show=all",
    "/change/acl",
    "/change/record",
    "/security",
    "/security/explain",
    "/history",
    "/history/diff?from=now",
    "/change/topic",
    "/change/offsets?group=billing",
    "/missing",
];

#[test]
fn a_user_finds_a_topic_its_configuration_and_its_history() {
    needs!(Chromium);
    let cluster = small_cluster();
    let at = cluster.bootstrap();
    millrace(&at, "topic create refunds --config cleanup.policy=compact");
    millrace(&at, "config set topic:orders retention.ms=86400000");
    millrace_with_input(
        &at,
        &["user", "set", "alice", "--password-file", "/dev/stdin"],
        b"correct-horse",
    );
    millrace(&at, "quota set --user alice producer_byte_rate=1048576");
    append(&cluster, 0, &Batch::new(&[b"a", b"b", b"c"]));
    commit(&cluster, "billing", 1);
    let console = Console::start(&at, &["--cluster-name", "staging"]).unwrap();
    let browser = Browser::open(&console.url).unwrap();

    check_overview(&browser);
    wait::until("the overview shows traffic", TIMEOUT, || {
        append(&cluster, 1, &Batch::new(&[b"more"]));
        let legends = browser.text(".legend")?;
        anyhow::ensure!(legends.contains(" ms") && !legends.contains("in 0"), "{legends}");
        Ok(())
    })
    .unwrap();
    check_topics(&browser);
    check_history(&browser);
    check_clients(&browser, &at);
    browser.follow("Security").unwrap();
    browser.wait_for("#users", "alice SCRAM-SHA-").unwrap();
    browser
        .wait_for("#quotas", "user alice producer_byte_rate 1,048,576")
        .unwrap();
    browser.wait_for("#acls", "has no authorizer").unwrap();
    check_keyboard_and_theme(&browser);
    browser.use_narrow_screen().unwrap();
    for path in PAGES {
        browser.visit(path).unwrap();
        assert_eq!(
            browser
                .evaluate("document.documentElement.scrollWidth <= innerWidth")
                .unwrap(),
            true,
            "{path} is too wide"
        );
        let foreign =
            "performance.getEntriesByType('resource').filter(it => !it.name.startsWith(origin)).length";
        assert_eq!(browser.evaluate(foreign).unwrap(), 0, "{path}");
    }
    assert_eq!(browser.script_errors().unwrap(), [""; 0]);
}

fn check_clients(browser: &Browser, bootstrap: &str) {
    let mut producer = Connection::open(bootstrap).unwrap().with_client_id("<b>shop");
    producer
        .produce("orders", 1, 1, &Batch::new(&[b"x"]).bytes())
        .unwrap();
    browser.follow("Clients").unwrap();
    browser.submit(&[("search", "SHOP")], "Search").unwrap();
    let clients = browser
        .wait_for("#clients", "<b>shop producer 127.0.0.1 User:ANONYMOUS")
        .unwrap();
    assert!(clients.starts_with("1 client "), "{clients}");
}

fn check_overview(browser: &Browser) {
    assert_eq!(browser.text("#cluster").unwrap(), "staging");
    browser.wait_for("#verdict", "Healthy").unwrap();
    assert_eq!(
        browser.evaluate("location.search").unwrap(),
        "",
        "the token leaves the address bar"
    );
    let brokers = browser.wait_for("#brokers", " free").unwrap();
    assert!(brokers.contains("Broker 1 serving"), "{brokers}");
    browser.wait_for("#quorum", "Controller 101 active").unwrap();
    browser.wait_for("#features", "metadata.version 4.4").unwrap();
    let empty_cards = browser.evaluate("document.querySelectorAll('#restarts, #reassignments').length");
    assert_eq!(empty_cards.unwrap(), 0);
}

fn check_topics(browser: &Browser) {
    browser.follow("Topics").unwrap();
    browser
        .wait_for("#topics", "refunds in sync classic compacted")
        .unwrap();
    browser.submit(&[("search", " ORD")], "Search").unwrap();
    let list = browser.wait_for("#topics", "billing").unwrap();
    assert!(
        list.contains("orders in sync classic 2 ") && !list.contains("refunds"),
        "{list}"
    );
    wait::until("the topic has a size", TIMEOUT, || {
        let size = browser.text("#topics td:nth-child(5)")?;
        anyhow::ensure!(size.ends_with('B') && size != "0 B", "{size}");
        Ok(())
    })
    .unwrap();
    assert_eq!(browser.text("#topics td:nth-child(8)").unwrap(), "2");
    browser.follow("orders").unwrap();
    browser
        .wait_for("#partitions tbody", "0 1 1 1 – – 0 0 3 3 85 B")
        .unwrap();
    browser.follow("Configuration").unwrap();
    browser
        .wait_for(
            "#overrides",
            "1 day 86400000 User:ANONYMOUS (millrace from 127.0.0.1) 20",
        )
        .unwrap();
    browser.wait_for("#inherited", "delete default").unwrap();
    browser.submit(&[("search", " Retention ")], "Search").unwrap();
    let inherited = browser.wait_for("#inherited", "unlimited -1 default").unwrap();
    assert!(
        inherited.contains("retention.bytes The ") && !inherited.contains("compression.type"),
        "{inherited}"
    );
}

/// Starts at the configuration of `orders`.
fn check_history(browser: &Browser) {
    browser.click("#overrides td:last-child a").unwrap();
    let entry = browser
        .wait_for("details[open]", "+ /topics/orders/config/retention.ms 86400000")
        .unwrap();
    assert!(
        entry.contains("retention.ms set for topic orders by User:ANONYMOUS"),
        "{entry}"
    );
    browser.wait_for("#timeline", "topic refunds created").unwrap();
    browser.follow("From here until now").unwrap();
    let diff = browser.wait_for("#diff", "/users/alice/").unwrap();
    assert!(
        diff.contains("retention.ms") && diff.contains("(secret") && !diff.contains("refunds"),
        "{diff}"
    );
    browser.submit(&[("from", "soon")], "Compare").unwrap();
    browser
        .wait_for(".notice", "is not a metadata log offset")
        .unwrap();
}

fn check_keyboard_and_theme(browser: &Browser) {
    browser.visit("/topics").unwrap();
    browser.press(&[TAB]).unwrap();
    assert_eq!(browser.text(":focus").unwrap(), "Skip to the content");
    browser.press(&["/", "r", "e", "f", ENTER]).unwrap();
    browser.wait_for("#topics h2", "1 topic").unwrap();
    let background = || {
        browser
            .evaluate("getComputedStyle(document.body).backgroundColor")
            .unwrap()
    };
    let light = background();
    browser.click("#theme").unwrap();
    browser.visit("/groups").unwrap();
    assert_ne!(background(), light);
}
