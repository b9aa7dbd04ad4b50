//! Tells brokers and the CLI from applications, so that their successes do not hide that applications fail.
//!
//! Any client can behave like the CLI, so this module must not be used to authorize.

use broker_requests::sender::Sender;
use broker_requests::session::ClientSession;
use wire::ApiKey;

/// The kind of a request's sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientKind {
    Application,
    Broker,
    /// The client has asked for the private APIs, which no Kafka client does.
    Cli,
}

impl ClientKind {
    /// Returns the kind of a sender.
    pub fn of(sender: Sender, session: &ClientSession) -> Self {
        if sender.is_broker() {
            Self::Broker
        } else if session.wants_private_apis() {
            Self::Cli
        } else {
            Self::Application
        }
    }

    /// Returns true if the response says how applications fare. The fetches of followers and the probes of
    /// `millrace status` and the console would hide their failures, and some probes fail on purpose.
    pub fn stands_for_applications(self, api: ApiKey) -> bool {
        match self {
            Self::Application => true,
            Self::Broker => false,
            Self::Cli => matches!(
                api,
                ApiKey::Produce
                    | ApiKey::InitProducerId
                    | ApiKey::JoinGroup
                    | ApiKey::SyncGroup
                    | ApiKey::ConsumerGroupHeartbeat
                    | ApiKey::OffsetCommit
                    | ApiKey::CreateTopics
                    | ApiKey::CreatePartitions
            ),
        }
    }
}
