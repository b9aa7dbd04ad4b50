//! What a panic does to the process. Each case runs in a child process, which is this test program again.

use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use super::*;

const CASE_VARIABLE: &str = "MILLRACE_TEST_PANIC_CASE";
const SIGABRT: i32 = 6;

fn fail() {
    panic!("on purpose");
}

async fn run_case(case: &str) {
    match case {
        "task" => {
            let _ = spawn(async { fail() }).await;
        }
        "thread" => {
            let _ = spawn_thread("test", fail).unwrap().join();
        }
        "blocking" => {
            spawn_blocking(fail);
            std::future::pending().await
        }
        "awaited blocking" => {
            let _ = spawn(run_blocking(fail)).await;
        }
        "call" => {
            let _ = spawn_isolated(async { call(fail) }).await;
        }
        "isolated" => assert_eq!(join(spawn_isolated(async { fail() })).await, None),
        "isolated blocking" => assert_eq!(join(spawn_isolated(run_blocking(fail))).await, None),
        other => panic!("unknown case {other}"),
    }
}

fn exit_status(case: &str) -> ExitStatus {
    // The shell turns core dumps off.
    let mut child = Command::new("sh");
    child.args(["-c", r#"ulimit -c 0; exec "$0" only_an_isolated_task"#]);
    child.arg(std::env::current_exe().unwrap());
    child.env(CASE_VARIABLE, case).output().unwrap().status
}

#[tokio::test]
async fn only_an_isolated_task_panics_without_aborting_the_process() {
    if let Ok(case) = std::env::var(CASE_VARIABLE) {
        abort_on_panic(|| ());
        return run_case(&case).await;
    }
    for case in ["task", "thread", "blocking", "awaited blocking", "call"] {
        assert_eq!(exit_status(case).signal(), Some(SIGABRT), "{case}");
    }
    for case in ["isolated", "isolated blocking"] {
        assert!(exit_status(case).success(), "{case}");
    }
}

#[tokio::test]
async fn dropping_an_owned_task_cancels_it() {
    let (sender, receiver) = tokio::sync::oneshot::channel::<()>();
    let task = OwnedTask(spawn(async move {
        let _sender = sender;
        std::future::pending::<()>().await;
    }));

    drop(task);

    assert!(receiver.await.is_err());
}

#[tokio::test]
async fn work_that_always_uses_up_its_budget_times_out() {
    let busy = async {
        loop {
            tokio::task::coop::consume_budget().await;
        }
    };

    let result: Result<(), Elapsed> = timeout(Duration::from_millis(1), busy).await;

    assert_eq!(result, Err(Elapsed));
}

#[tokio::test]
async fn a_ready_result_wins_against_an_expired_timeout() {
    assert_eq!(timeout(Duration::ZERO, async { 7 }).await, Ok(7));
}
