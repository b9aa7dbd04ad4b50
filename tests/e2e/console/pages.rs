//! The main path through the overview, the topics, the security page and the history, and the look of every page.

use tests::console::{HttpSession, TIMEOUT};
use tests::wait;

#[test]
fn up_starts_a_console_even_if_its_port_is_taken() {
    let (dir, port) = (
        tempfile::tempdir().unwrap(),
        tests::cluster::ports::consecutive(4).unwrap(),
    );
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let taken_port = taken.local_addr().unwrap().port();
    let mut command = std::process::Command::new(tests::binaries::binary("millrace").unwrap());
    command
        .args(
            format!("up --controllers 1 --brokers 1 --port {port} --console-port {taken_port} --dir")
                .split(' '),
        )
        .arg(dir.path().join("up"));
    let mut up = tests::process::Process::start(command, &dir.path().join("log")).unwrap();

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
