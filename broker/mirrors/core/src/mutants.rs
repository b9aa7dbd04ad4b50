//! Mutants: deliberate bugs that prove that the checks can fail. None can be selected without the cargo feature `mutants`.

metadata::define_mutants! {
    /// A new leader continues at its log end offset without comparing its last batch with the source's.
    MirrorSkipsComparison = "mirror_skips_comparison",
    /// Fetches carry no epoch, so the source cannot report that it has truncated.
    MirrorSendsNoEpoch = "mirror_sends_no_epoch",
    /// A partition stops when a deposed leader of the source reports a shorter log.
    MirrorTrustsStaleLeader = "mirror_trusts_stale_leader",
    /// A partition continues after a gap, however long it has not followed the source.
    MirrorIgnoresTombstoneExpiry = "mirror_ignores_tombstone_expiry",
    /// A topic that the source has created again is taken for the old one.
    MirrorIgnoresTopicId = "mirror_ignores_topic_id",
}
