//! A controller keeps working and shuts down gracefully when its log output cannot be written.
#![cfg(feature = "ci")]

use std::fs::File;
use std::io::{Read as _, Write as _, pipe};
use std::process::Stdio;

use harness::controllers::Controllers;
use rustix::pipe::fcntl_getpipe_size;

/// Runs a controller through election, commits and shutdown. `break_log` disrupts its log output on the way.
async fn run_with_log(log: impl Into<Stdio>, break_log: impl FnOnce()) {
    let mut controllers = Controllers::configured(1);
    controllers.run_logging_to(0, log);
    controllers.active().await;
    break_log();
    for broker in 1..20 {
        controllers.register(broker).await;
    }
    controllers.terminate(0);
}

#[tokio::test]
async fn controller_survives_a_closed_log_pipe() {
    let (reader, writer) = pipe().unwrap();
    run_with_log(writer, || drop(reader)).await;
}

#[tokio::test]
async fn controller_survives_a_full_log_disk() {
    let full = File::options().write(true).open("/dev/full").unwrap();
    run_with_log(full, || ()).await;
}

/// Regression: the controller blocked on the pipe and served no requests.
#[tokio::test]
async fn controller_survives_a_blocked_log_pipe() {
    let (mut reader, mut writer) = pipe().unwrap();
    let size = fcntl_getpipe_size(&writer).unwrap();
    writer.write_all(&vec![b'\n'; size]).unwrap();
    run_with_log(writer, || ()).await;
    let mut output_text = String::new();
    reader.read_to_string(&mut output_text).unwrap();
    assert!(
        output_text.ends_with("stopped\n"),
        "a reader that resumes later sees the exit: {output_text}"
    );
}
