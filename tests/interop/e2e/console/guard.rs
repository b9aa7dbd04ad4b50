//! Requests from a page of another origin.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;

use interop::browser::Browser;
use tests::fixtures::console::console_without_cluster;

#[test]
fn a_page_of_another_origin_cannot_use_the_browsers_session() {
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
