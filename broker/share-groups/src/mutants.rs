//! Mutants: deliberate bugs that prove that the checks can fail. None can be selected without the cargo feature `mutants`.

metadata::define_mutants! {
    /// The driver confirms acknowledgements without sending them to the share coordinator (breaks H-12).
    ShareAcknowledgementNotStored = "share_acknowledgement_not_stored",
}
