//! Applies the rules for the sequences of each client library: first batches that may overtake, and reused sequences.
//!
//! This module must not decide them. [`broker_core::produce`] does.

use broker_core::produce::{FirstBatch, ProduceRefusal, ProducerLibrary};
use ids::LeaderEpoch;
use local_log::{AppendError, AppendRefusal, RetryRules};
use wire::batch::BatchHeader;

use super::LocalPartition;
use crate::convert;
use crate::event::AppendOptions;
use crate::partition_handle::Retry;
use crate::shared::LaneContext;

impl LocalPartition {
    /// Checks that the first batch of a producer without state overtakes no other.
    pub(super) fn check_first_batch(
        &self,
        shared: &LaneContext,
        header: &BatchHeader,
        library: ProducerLibrary,
        leader_epoch: LeaderEpoch,
    ) -> Result<(), ProduceRefusal> {
        let batch = convert::batch_sequence(header);
        if batch.producer.0 < 0 || batch.sequence < 0 || self.log.has_producer(batch.producer) {
            return Ok(());
        }
        let admitted = self.handle.unknown_producers.lock().admit(FirstBatch {
            batch,
            library,
            expected_sequence: self.log.sequence_after_expiry(header),
            leader_epoch,
            leader_age: self.replica.leader_age(shared.now()),
        });
        admitted.map_err(|reason| ProduceRefusal::UnknownProducer {
            sequence: batch.sequence,
            reason,
        })
    }

    pub(super) fn retry_rules(
        &self,
        shared: &LaneContext,
        header: &BatchHeader,
        options: AppendOptions,
    ) -> RetryRules {
        let Some(client) = options.client else {
            return RetryRules::Strict;
        };
        // After an error, KafkaJS would reuse the sequences of the request's other batches too.
        let may_wait = || {
            client.batch_count == 1
                && !self
                    .reused_sequences
                    .is_overdue(convert::batch_sequence(header), shared.now())
        };
        match client.library {
            ProducerLibrary::Sarama => RetryRules::IgnoreHeaders,
            ProducerLibrary::KafkaJs if may_wait() => RetryRules::DelayReused,
            ProducerLibrary::KafkaJs => RetryRules::AppendReused,
            _ => RetryRules::Strict,
        }
    }

    /// Records a batch that did not reach the log.
    pub(super) fn record_refused_batch(
        &self,
        shared: &LaneContext,
        header: &BatchHeader,
        refusal: ProduceRefusal,
    ) {
        let retry = match refusal {
            ProduceRefusal::MirrorTopic | ProduceRefusal::ProducerOfSource => Retry::Never,
            _ => Retry::Expected,
        };
        self.handle.on_batch_rejected(header, retry, shared.now());
    }

    /// Records a batch that the log did not append.
    pub(super) fn record_failed_batch(
        &mut self,
        shared: &LaneContext,
        header: &BatchHeader,
        options: AppendOptions,
        error: &AppendError,
    ) {
        if let AppendError::Rejected(AppendRefusal::RetryAwaited { .. }) = error {
            self.reused_sequences
                .on_rejected(convert::batch_sequence(header), shared.now());
        }
        self.handle
            .on_batch_rejected(header, retry_after(error, header, options), shared.now());
    }
}

fn retry_after(error: &AppendError, header: &BatchHeader, options: AppendOptions) -> Retry {
    let AppendError::Rejected(refusal) = error else {
        return Retry::Expected;
    };
    // Java splits a batch that is too large.
    let may_be_split = header.record_count > 1
        && options
            .client
            .is_some_and(|client| client.library == ProducerLibrary::Pipelining);
    match refusal {
        AppendRefusal::BatchTooLarge { .. } if may_be_split => Retry::Expected,
        AppendRefusal::Corrupt { .. }
        | AppendRefusal::RetryAwaited { .. }
        | AppendRefusal::StaleGuard
        | AppendRefusal::OutOfOrderSequence { .. } => Retry::Expected,
        _ => Retry::Never,
    }
}
