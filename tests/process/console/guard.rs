//! Requests without the token, from other origins, and for other hosts.
#![cfg(feature = "ci")]

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::Command;

use harness::binaries::binary;
use harness::cluster::ports;
use harness::console::HttpSession;
use harness::needs;
use harness::tools::browser::Browser;
use net::http::Method;

use super::fixture::console_without_cluster;

#[test]
fn every_page_needs_the_token() {
    let console = console_without_cluster(&[]);
    let stranger = HttpSession {
        port: console.port,
        cookie: format!("millrace-session-{}=guess", console.port),
    };

    let paths = [
        "/",
        "/?token=wrong",
        "/topics",
        "/topic",
        "/records",
        "/config",
        "/groups",
        "/group",
        "/transactions",
        "/security",
    ];
    for path in paths.into_iter().chain([
        "/security/explain",
        "/history",
        "/history/diff",
        "/change/topic",
        "/missing",
    ]) {
        let response = stranger.get(path).unwrap();
        assert!(
            response.status() == 401 && !response.headers().contains_key("set-cookie"),
            "{path}: {response:?}"
        );
    }
    for path in ["/confirm", "/change/topic", "/sign-in", "/sign-out"] {
        assert_eq!(stranger.post(path, "token=").unwrap().status(), 401, "{path}");
    }

    let token = console.url.split_once("token=").unwrap().1;
    for (next, location) in [
        ("/topics", "/topics"),
        ("//example.com", "/"),
        ("/%5Cexample.com", "/"),
        ("https://example.com", "/"),
    ] {
        let response = stranger
            .post("/sign-in", &format!("token={token}&next={next}"))
            .unwrap();
        assert_eq!(response.headers()["location"], location);
        assert!(
            response.headers()["set-cookie"]
                .to_str()
                .unwrap()
                .contains("HttpOnly; SameSite=Lax")
        );
    }
    console
        .session()
        .unwrap()
        .wait_for("/", "No broker responds")
        .unwrap();
}

#[test]
fn other_origins_other_hosts_and_forms_without_the_csrf_token_are_rejected() {
    let console = console_without_cluster(&["--allowed-host", "https://Console.example:8443/"]);
    let session = HttpSession::open(&console.url.replace("console.example", "127.0.0.1")).unwrap();
    let status = |method, headers: &[(&str, &str)]| {
        session
            .send(method, "/change/topic", headers, "name=t")
            .unwrap()
            .status()
            .as_u16()
    };
    let named = |host: &str| {
        status(
            Method::GET,
            &[("host", &format!("{host}:{}", console.port)), ("origin", "")],
        )
    };

    assert_eq!(["localhost", "[::1]", "console.example"].map(named), [200; 3]);
    assert_eq!(
        ["rebound.example", "127.0.0.1.example", "localhost.example"].map(named),
        [421; 3]
    );
    for origin in ["http://127.0.0.1:1", "http://other.example", "null"] {
        assert_eq!(
            [Method::GET, Method::POST].map(|method| status(method, &[("origin", origin)])),
            [403; 2],
            "{origin}"
        );
    }
    let from_other_site = |kind| {
        status(
            Method::GET,
            &[
                ("origin", ""),
                ("sec-fetch-site", "cross-site"),
                ("sec-fetch-dest", kind),
            ],
        )
    };
    assert_eq!(
        ["document", "iframe", "script", "empty"].map(from_other_site),
        [200, 403, 403, 403]
    );
    assert_eq!(status(Method::POST, &[]), 403, "no CSRF token");
    assert_eq!(
        session.post("/change/topic", "name=t").unwrap().status(),
        502,
        "it reaches the cluster"
    );
    let policy = session.get("/").unwrap().headers()["content-security-policy"]
        .to_str()
        .unwrap()
        .to_owned();
    assert!(
        policy.starts_with("default-src 'none'") && !policy.contains("unsafe"),
        "{policy}"
    );
}

#[test]
fn a_supplied_token_is_not_printed_and_unsafe_options_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("token").display().to_string();
    std::fs::write(&file, "\u{feff}0123456789abcdef\r\n").unwrap();
    let console = console_without_cluster(&["--token-file", &file]);
    assert!(!console.output().unwrap().contains("0123456789abcdef"));
    HttpSession::open(&format!("{}?token=0123456789abcdef", console.url)).unwrap();

    std::fs::write(&file, "short").unwrap();
    let refused = |host: &str| {
        let (listen, bootstrap) = (
            format!("{host}:{}", ports::free().unwrap()),
            format!("127.0.0.1:{}", ports::free().unwrap()),
        );
        let options = [
            "console",
            "--bootstrap",
            &bootstrap,
            "--listen",
            &listen,
            "--token-file",
            &file,
        ];
        let output = Command::new(binary("millrace").unwrap())
            .args(options)
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(refused("127.0.0.1").contains("at least 16 characters"));
    let message = refused("0.0.0.0");
    assert!(
        ["--tls-keystore", "users must sign in", "--allowed-host"]
            .iter()
            .all(|part| message.contains(part)),
        "{message}"
    );
}

#[test]
fn a_page_of_another_origin_cannot_use_the_browsers_session() {
    needs!(Chromium);
    let console = console_without_cluster(&[]);
    let browser = Browser::open(&console.url).unwrap();
    browser.wait_for("#verdict", "No broker responds").unwrap();
    browser.visit("/change/topic").unwrap();
    let csrf = browser
        .evaluate("document.querySelector('[name=csrf]').value")
        .unwrap();
    // Another port is the same site, so the browser does send the cookie. This page even knows the CSRF token.
    let other = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, target) = (
        other.local_addr().unwrap(),
        format!("http://127.0.0.1:{}", console.port),
    );
    let html = format!(
        "<form method=post action={target}/change/topic><input name=csrf value={csrf}><button>Go</button></form>"
    );
    std::thread::spawn(move || {
        for mut stream in other.incoming().flatten() {
            let response = format!(
                "HTTP/1.1 200 OK\r\ncontent-type: text/html\r\ncontent-length: {}\r\n\r\n{html}",
                html.len()
            );
            std::thread::spawn(move || {
                stream
                    .read(&mut [0; 8192])
                    .and_then(|_| stream.write_all(response.as_bytes()))
            });
        }
    });

    browser.visit(&format!("http://{address}/")).unwrap();
    let read =
        format!("fetch('{target}/topics', {{credentials: 'include'}}).then(() => 'read', () => 'blocked')");
    assert_eq!(browser.evaluate(&read).unwrap(), "blocked");
    browser.submit(&[], "Go").unwrap();
    browser
        .wait_for("body", "rejects requests from other origins")
        .unwrap();

    browser.visit("/").unwrap();
    browser.wait_for("#verdict", "No broker responds").unwrap();
}
