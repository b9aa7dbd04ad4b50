//! The differences between client libraries that decide which error a producer can recover from.
//!
//! A client chooses its library's name freely, so this module must not grant anything.

use broker_core::produce::FirstBatches;
use local_log::SequenceReuse;
use wire::ErrorCode;

use crate::request::context::RequestContext;

/// The first Produce version of which KafkaJS and aiokafka know nothing. Neither names its library.
const FLEXIBLE_MIN_VERSION: i16 = 9;

/// The library of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProducerLibrary {
    Librdkafka,
    /// franz-go and Sarama.
    Go,
    /// KafkaJS, aiokafka, and other clients of old Produce versions that name no library.
    Unnamed,
    /// Java, and all that are not known.
    Other,
}

impl ProducerLibrary {
    /// Identifies the library that sent a Produce request.
    pub fn of(ctx: &RequestContext) -> ProducerLibrary {
        match ctx.session.software() {
            Some(_) if ctx.session.is_librdkafka() => ProducerLibrary::Librdkafka,
            Some(software) if ["kgo", "sarama"].contains(&software.name.as_str()) => ProducerLibrary::Go,
            None if ctx.version.0 < FLEXIBLE_MIN_VERSION => ProducerLibrary::Unnamed,
            _ => ProducerLibrary::Other,
        }
    }

    /// Returns the number of batches that the library sends before the first one is acknowledged.
    pub fn first_batches(self) -> FirstBatches {
        match self {
            ProducerLibrary::Librdkafka | ProducerLibrary::Other => FirstBatches::Pipelined,
            ProducerLibrary::Go | ProducerLibrary::Unnamed => FirstBatches::One,
        }
    }

    /// Returns the error for a batch whose sequences belong to another one.
    pub fn code_for_reuse(self, reuse: SequenceReuse) -> ErrorCode {
        match (self, reuse) {
            // librdkafka then aborts and bumps its epoch. A sequence error for its oldest batch would be fatal.
            (ProducerLibrary::Librdkafka, _) => ErrorCode::UNKNOWN_PRODUCER_ID,
            // KafkaJS never bumps its epoch. It numbers each attempt anew, so this batch gets the next sequence once the
            // original has been retried.
            (ProducerLibrary::Unnamed, SequenceReuse::OtherRecords) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
            _ => ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
        }
    }
}
