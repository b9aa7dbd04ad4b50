//! Mutants in production code, which prove that the checkers catch bugs. They exist only with the cargo feature
//! `mutants`.

/// Enables the named mutant for the life of the process. Returns false if this build has no such mutant.
#[must_use]
pub fn select(name: &str) -> bool {
    #[cfg(feature = "mutants")]
    return [
        controller_core::mutants::select(name),
        broker_core::mutants::select(name),
        coordinator_core::mutants::select(name),
        groups_core::mutants::select(name),
        transactions_core::mutants::select(name),
        share_groups_core::mutants::select(name),
        broker_partitions::mutants::select(name),
        broker_status::outages::mutants::select(name),
        broker_share_groups::mutants::select(name),
        local_log::mutants::select(name),
        remote_log::mutants::select(name),
        mirror::mutants::select(name),
    ]
    .contains(&true);
    #[cfg(not(feature = "mutants"))]
    {
        let _ = name;
        false
    }
}
