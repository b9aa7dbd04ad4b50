//! Mutants: deliberate bugs that prove that the checks can fail. None can be selected without the cargo feature `mutants`.

metadata::define_mutants! {
    /// The report has only leaders that have not begun to serve, and none whose requests fail.
    FailedRequestsNotReported = "failed_requests_not_reported",
}
