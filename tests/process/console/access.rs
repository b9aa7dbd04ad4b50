//! Users who sign in over TLS see only what their ACLs allow.
#![cfg(feature = "ci")]

use harness::client_config::SaslCredentials;
use harness::cluster::{Cluster, broker};
use harness::console::Console;
use harness::needs;
use harness::session::millrace_with_input;
use harness::tools::browser::Browser;

use super::changes::{confirm_in_browser, dry_run};
use super::fixture::unreplicated;

const HIDDEN: [&str; 3] = ["salaries", "payroll", "top-secret"];

/// A cluster in which alice may use `orders` and the group `billing`, and nothing of `salaries` and the group `payroll`.
struct SecureCluster {
    cluster: Cluster,
    bootstrap: String,
    properties: String,
}

impl SecureCluster {
    fn start() -> Self {
        let builder = unreplicated(Cluster::builder().brokers(2))
            .tls()
            .sasl()
            .set("sasl.enabled.mechanisms", "SCRAM-SHA-512");
        let builder = builder.authorizer();
        let cluster = builder
            .set("super.users", "User:CN=node;User:admin")
            .start()
            .unwrap();
        let config = cluster
            .tls_config()
            .with_keystore(&cluster.dir().join("keystore.pem"));
        let properties = cluster.dir().join("client.properties").display().to_string();
        std::fs::write(&properties, config.properties()).unwrap();
        let secure = Self {
            cluster,
            bootstrap: config.bootstrap,
            properties,
        };
        for line in [
            "user set alice --password-file /dev/stdin",
            "user set admin --password-file /dev/stdin",
            "topic create orders --partitions 2 --replication-factor 2",
            "topic create salaries --partitions 2 --replication-factor 1 --config retention.ms=987654321",
            "produce orders --partition 0 --value public",
            "produce salaries --partition 0 --value top-secret",
            "group reset-offsets billing --topic orders --topic salaries --to-earliest --execute",
            "group reset-offsets payroll --topic orders --topic salaries --to-earliest --execute",
            "acl add --allow User:alice --to read --topic orders",
            "acl add --allow User:alice --to read --group billing",
        ] {
            secure.run(line);
        }
        secure
    }

    fn run(&self, line: &str) -> String {
        let args: Vec<&str> = line
            .split(' ')
            .chain(["--command-config", &self.properties])
            .collect();
        millrace_with_input(
            &self.bootstrap,
            &args,
            if line.starts_with("user set") {
                b"correct-horse"
            } else {
                b""
            },
        )
    }

    /// Returns the nodes' key and certificate as Kubernetes mounts them.
    fn secret_directory(&self) -> std::path::PathBuf {
        let dir = self.cluster.dir().join("secret");
        let pem = std::fs::read_to_string(self.cluster.dir().join("keystore.pem")).unwrap();
        let (key, chain) = pem.split_at(pem.find("-----BEGIN CERTIFICATE").unwrap());
        std::fs::create_dir(&dir).unwrap();
        std::fs::write(dir.join("tls.key"), key).unwrap();
        std::fs::write(dir.join("tls.crt"), chain).unwrap();
        dir
    }

    fn console(&self) -> Console {
        let anybody = SaslCredentials::Password {
            mechanism: "SCRAM-SHA-512",
            user: String::new(),
            password: String::new(),
        };
        let [_, sasl] = self.cluster.sasl_configs(&anybody);
        let keystore = self.secret_directory().display().to_string();
        let options = [
            "--command-config",
            &self.properties,
            "--sign-in-bootstrap",
            // The test kills this broker.
            sasl.bootstrap.rsplit(',').next().unwrap(),
            "--tls-keystore",
            &keystore,
            // In a debug build, the TLS handshakes of each sample keep the console busy.
            "--interval",
            "5",
        ];
        Console::start(&self.bootstrap, &options).unwrap()
    }
}

fn sign_in(browser: &Browser, user: &str) {
    browser
        .submit(&[("user", user), ("password", "correct-horse")], "Sign in")
        .unwrap();
    browser.wait_for(".tools", &format!("Sign out {user}")).unwrap();
}

/// Opens a page, waits for `expected`, and checks all of its HTML.
fn assert_nothing_hidden(browser: &Browser, path: &str, expected: &str) {
    browser.visit(path).unwrap();
    browser.wait_for("main", expected).unwrap();
    let html = browser
        .evaluate("document.documentElement.outerHTML")
        .unwrap()
        .to_string();
    let leaked: Vec<_> = HIDDEN.iter().filter(|word| html.contains(**word)).collect();
    assert!(
        leaked.is_empty() && !html.contains("987654321") && !html.contains("correct-horse"),
        "{path} shows {leaked:?}: {html}"
    );
}

#[test]
fn a_user_sees_nothing_of_a_hidden_topic_on_any_page() {
    needs!(Chromium);
    let mut secure = SecureCluster::start();
    let console = secure.console();
    assert!(console.url.starts_with("https://") && !console.url.contains("token"));
    let browser = Browser::open(&console.url).unwrap();
    browser
        .submit(&[("user", "alice"), ("password", "wrong")], "Sign in")
        .unwrap();
    browser
        .wait_for(".notice", "The user name or the password is wrong")
        .unwrap();
    sign_in(&browser, "admin");
    check_as_super_user(&browser);
    edit_acls(&secure, &browser);
    browser.submit(&[], "Sign out").unwrap();
    sign_in(&browser, "alice");

    let pages = [
        ("/", "2 partitions: all in sync"),
        ("/topics?sort=lag", "1 topic"),
        ("/topic?name=orders", "billing"),
        ("/records?topic=orders", "public"),
        ("/groups", "billing classic Empty 0 1 "),
        ("/group?name=billing", "Lag 1 "),
        ("/group/history?name=billing", "remembers no join"),
        ("/topic/traffic?name=orders", "Producers"),
        ("/transactions", "No transaction"),
        ("/clients", "needs the Describe permission"),
        ("/risks", "Risks need the Describe"),
        ("/security", "This needs the describe permission"),
        ("/history", "topic orders created"),
        ("/history/diff?from=12", "/topics/orders/id"),
        ("/config?target=topic:orders", "TOPIC_AUTHORIZATION_FAILED"),
    ];
    pages
        .iter()
        .for_each(|(path, expected)| assert_nothing_hidden(&browser, path, expected));
    for path in [
        "/topic?name=salaries",
        "/records/export?topic=salaries",
        "/records?topic=salaries",
        "/config?target=topic:salaries",
        "/group?name=payroll",
        "/group/history?name=payroll",
        "/topic/traffic?name=salaries",
        "/records?topic=salaries&mode=summary",
    ] {
        assert_nothing_hidden(&browser, path, "does not exist, or you may not describe it");
    }
    browser.visit("/history?path=/topics/salaries").unwrap();
    browser
        .wait_for("#timeline", "There are no changes here")
        .unwrap();
    check_changes_are_denied(&browser);

    // With these rights, alice sees the failure of a broker, but not that it takes a hidden partition offline.
    secure.run("acl add --allow User:alice --to describe --cluster");
    secure.cluster.kill(broker(2)).unwrap();
    assert_nothing_hidden(&browser, "/", "broker 2 is fenced");
    browser.wait_for("#verdict", "Degraded").unwrap();
    assert_nothing_hidden(&browser, "/history", "broker 2 fenced");
    check_revocations(&secure, &browser);
    assert!(!console.output().unwrap().contains("correct-horse"));
}

/// Shows that the console does know what it hides from others.
fn check_as_super_user(browser: &Browser) {
    for (path, expected) in [
        ("/topics", "salaries"),
        ("/groups", "billing classic Empty 0 2 "),
        ("/records?topic=salaries", "top-secret"),
        ("/history", "salaries created"),
    ] {
        browser.visit(path).unwrap();
        browser.wait_for("main", expected).unwrap();
    }
    browser.follow("Security").unwrap();
    browser
        .wait_for("#acls", "topic orders User:alice allow read")
        .unwrap();
    browser.follow("alice").unwrap();
    browser
        .submit(&[("operation", "read"), ("name", "orders")], "Explain")
        .unwrap();
    browser
        .wait_for(
            "#verdict",
            "Allowed User:alice may read topic orders: matched by the ACL",
        )
        .unwrap();
    browser.submit(&[("name", "salaries")], "Explain").unwrap();
    browser
        .wait_for(
            "main",
            "millrace acl create --allow User:alice --to read --topic salaries",
        )
        .unwrap();
}

fn check_revocations(secure: &SecureCluster, browser: &Browser) {
    // The only broker of --sign-in-bootstrap is down.
    browser.submit(&[], "Sign out").unwrap();
    sign_in(browser, "alice");
    secure.run("acl remove --allow User:alice --to read --topic orders");
    browser.visit("/topics").unwrap();
    browser.wait_for("#topics", "0 topics").unwrap();
    secure.run("user delete alice");
    browser.wait_for("h1", "Sign in").unwrap();
}

fn edit_acls(secure: &SecureCluster, browser: &Browser) {
    browser.follow("Security").unwrap();
    browser.follow("Create an ACL").unwrap();
    let fields = [
        ("principal", "User:bob "),
        ("operations", "read, write"),
        ("name", "shop-*"),
    ];
    let command = dry_run(
        browser,
        &fields,
        "would be added: allow User:bob read,write on topic shop-*",
    );
    assert_eq!(
        command.matches("127.0.0.1:").count(),
        2,
        "both brokers: {command}"
    );
    assert!(!secure.run("acl list").contains("bob"));
    confirm_in_browser(browser, "Open the ACLs");
    browser.submit(&[("search", "bob")], "Search").unwrap();
    browser.follow("Delete").unwrap();
    dry_run(
        browser,
        &[("operations", "write")],
        "would be removed: allow User:bob write on topic shop-*",
    );
    confirm_in_browser(browser, "Open the ACLs");
    browser
        .wait_for("#acls", "topic shop-* User:bob allow read *")
        .unwrap();
    browser.visit("/history?path=/acls").unwrap();
    browser.wait_for("#timeline", "ACL added by User:admin").unwrap();
    browser
        .wait_for("#timeline", "ACL removed by User:admin")
        .unwrap();
    browser.visit("/history/diff?from=1&path=/acls").unwrap();
    browser.wait_for("#diff", "bob").unwrap();
}

/// Alice may only read.
fn check_changes_are_denied(browser: &Browser) {
    browser.visit("/records?topic=orders").unwrap();
    assert_eq!(
        browser.download("Download value", "orders-0-0.bin").unwrap(),
        b"public"
    );
    for form in [
        "record?topic=orders",
        "record?topic=orders&key=k&kind=tombstone",
        "resend?topic=orders&partition=0&offset=0",
        "replay?topic=salaries",
        "partitions?topic=orders&partitions=3",
        "delete-records?topic=orders&before=end",
        "delete-topic?topic=orders",
        "delete-group?group=billing",
        "acl?principal=User:alice&operations=all&name=orders",
        "delete-acl?principal=User:alice&operations=read&name=orders",
    ] {
        browser.visit(&format!("/change/{form}")).unwrap();
        browser.submit(&[], "Show the dry run").unwrap();
        let page = browser.text("main").unwrap();
        assert!(
            page.contains("AUTHORIZATION_FAILED") && !page.contains("Confirm"),
            "{form}: {page}"
        );
    }
}
