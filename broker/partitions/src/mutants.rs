//! Mutants: deliberate bugs that prove that the checks can fail. None can be selected without the cargo feature `mutants`.

metadata::define_mutants! {
    /// With `flush.messages=1`, a batch is acknowledged while its sync is still running.
    AcknowledgedBeforeSync = "acknowledged_before_sync",
    /// A sync that ran out of a resource is not retried.
    FailedSyncNotRetried = "failed_sync_not_retried",
}
