//! Mutants: deliberate defects that show that the checks can fail. Each important check also runs once against a broker
//! that breaks the rule it guards. Without the cargo feature `mutants`, nothing can be selected and the queries are
//! constants.

metadata::define_mutants! {
    /// A follower truncates committed records without a copy.
    TruncatedRecordsNotKept = "truncated_records_not_kept",
    /// The high watermark advances although the ISR is below its minimum size (breaks F-35).
    WatermarkIgnoresMinIsr = "watermark_ignores_min_isr",
    /// A diverging follower keeps one record too many (breaks F-23).
    TruncateOneTooFew = "truncate_one_too_few",
    /// A follower below the high watermark joins the ISR (breaks F-31).
    IsrExpandedBelowWatermark = "isr_expanded_below_watermark",
    /// A request that follows a Produce starts before the Produce response is sent (breaks A-12).
    BarrierMissingInPipeline = "barrier_missing_in_pipeline",
    /// A new process applies images from before its registration (breaks R1.10).
    PublishedBeforeRegistration = "published_before_registration",
    /// The fastest lane's offset is reported as applied (breaks R1.11).
    AppliedReportedEarly = "applied_reported_early",
    /// The first half of a batch is published before the rest of it (breaks R5.50).
    ImagePublishedMidBatch = "image_published_mid_batch",
    /// A diverging follower truncates to the end of the leader's epoch, even if its own log has another epoch there
    /// (breaks F-23).
    TruncateToWrongEpoch = "truncate_to_wrong_epoch",
    /// A Produce with acks=all is acknowledged as soon as the leader has appended it (breaks F-41).
    AcknowledgedBeforeReplicated = "acknowledged_before_replicated",
    /// Consumers can read uncommitted records (breaks F-7).
    ReadPastWatermark = "read_past_watermark",
    /// The leader of a promoted mirror topic does not abort the source's open transactions.
    MirroredTransactionsStayOpen = "mirrored_transactions_stay_open",
    /// A producer can write to the topic of a running mirror.
    MirrorTopicWritable = "mirror_topic_writable",
    /// A producer without state in the log starts with any batch, even behind one that was rejected.
    UnknownProducerOvertakes = "unknown_producer_overtakes",
    /// A replica does not tell the controller that its log ends below its checkpointed high watermark.
    ShortLogNotReported = "short_log_not_reported",
    /// A follower does not tell the controller that it has truncated committed records.
    TruncationNotReported = "truncation_not_reported",
    /// A log that did not count in an election does so after a graceful restart.
    RestartRestoresTrust = "restart_restores_trust",
    /// A repair replaces a damaged segment although no replica has supplied its records.
    IncompleteCopyAccepted = "incomplete_copy_accepted",
}
