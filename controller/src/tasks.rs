//! Starts and stops the controller's long-running tasks.

use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// Spawns a task that must never end, and reports if it does.
pub fn spawn_critical(
    name: &'static str,
    exit_tx: mpsc::UnboundedSender<String>,
    task: impl Future<Output = ()> + Send + 'static,
) -> JoinHandle<()> {
    struct ExitGuard(&'static str, mpsc::UnboundedSender<String>);
    impl Drop for ExitGuard {
        fn drop(&mut self) {
            // The receiver is gone during a graceful shutdown.
            let _ = self.1.send(format!("{} exited", self.0));
        }
    }
    task::spawn(async move {
        let _guard = ExitGuard(name, exit_tx);
        task.await;
    })
}

/// Aborts the tasks and waits until they have ended. The runtime's shutdown does not wait for a task in
/// `block_in_place`, and such a task panics at its next timer if the runtime is gone.
pub async fn abort_and_join(tasks: Vec<JoinHandle<()>>) {
    tasks.iter().for_each(JoinHandle::abort);
    futures::future::join_all(tasks).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: a controller that stopped while its driver was in a step panicked after a graceful shutdown.
    #[tokio::test(flavor = "multi_thread")]
    async fn abort_waits_for_a_task_that_is_in_a_blocking_step() {
        let (entered_tx, entered_rx) = tokio::sync::oneshot::channel();
        let (release_tx, release_rx) = std::sync::mpsc::channel();
        let (exit_tx, mut exit_rx) = mpsc::unbounded_channel();
        let task = spawn_critical("the driver", exit_tx, async move {
            tokio::task::block_in_place(|| {
                entered_tx.send(()).unwrap();
                release_rx.recv().unwrap()
            });
            std::future::pending().await
        });
        entered_rx.await.unwrap();

        let mut aborting = std::pin::pin!(abort_and_join(vec![task]));
        assert!(futures::poll!(&mut aborting).is_pending());
        release_tx.send(()).unwrap();
        aborting.await;

        assert_eq!(exit_rx.try_recv().unwrap(), "the driver exited");
    }
}
