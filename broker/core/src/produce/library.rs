//! The client libraries, as far as they differ in how they number and retry batches.
//!
//! A client chooses its library's name freely, so nothing must be granted on its account.

/// The Produce versions of the two clients that send no name.
const KAFKAJS_VERSION: i16 = 7;
const AIOKAFKA_VERSION: i16 = 8;

/// The library of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProducerLibrary {
    /// Java, librdkafka, and all that are not known. Several first batches may be in flight, even to different leaders.
    Pipelining,
    /// It pipelines only after a success, and only to the same leader.
    FranzGo,
    /// Before version 1.48, it runs its interceptors again for a retry, and can fail a batch that it should retry.
    Sarama,
    /// It numbers each attempt anew, and cannot bump its epoch.
    KafkaJs,
    /// It skips the sequences of a failed batch, and cannot bump its epoch.
    Aiokafka,
}

impl ProducerLibrary {
    /// Identifies a library by its `client.software.name`, if it has sent one, and its version of Produce.
    #[must_use]
    pub fn identify(software_name: Option<&str>, produce_version: i16) -> ProducerLibrary {
        match (software_name, produce_version) {
            (Some("kgo"), _) => ProducerLibrary::FranzGo,
            // Sarama names itself only if it is configured for Kafka 2.4 or newer.
            (Some("sarama"), _) | (None, ..KAFKAJS_VERSION) => ProducerLibrary::Sarama,
            (None, KAFKAJS_VERSION) => ProducerLibrary::KafkaJs,
            (None, AIOKAFKA_VERSION) => ProducerLibrary::Aiokafka,
            _ => ProducerLibrary::Pipelining,
        }
    }
}
