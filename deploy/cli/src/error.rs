//! How a command ends when it does not end well. Scripts read the exit code: 0 is done, 1 is refused or failed,
//! 2 is a command that could not be understood or begun, 3 is "no" to a question, 141 is an answer that its reader did not wait for.

use wire::ApiKey;

use crate::address::Address;

/// Why a question has no answer.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// No broker could be reached; each with its reason.
    #[error("no broker responds: {}", .0.join("; "))]
    Unreachable(Vec<String>),
    /// A broker refuses the login.
    #[error("authentication with {address} failed: {reason}")]
    AuthFailed {
        address: Address,
        /// Why, with the next step.
        reason: String,
    },
    /// The connection broke or stayed silent.
    #[error("{address} did not respond to {api}: {reason}{}{}", write_hint(*.api), wait_hint(*.api))]
    NoResponse {
        /// Who was asked.
        address: Address,
        api: ApiKey,
        /// What happened.
        reason: String,
    },
    /// The protocol has no room for it, as for a name that is too long.
    #[error("cannot encode the request: {0}")]
    Encode(String),
    /// The broker has no version of this API that we speak.
    #[error("{address} does not support any version of {api} that this command can use")]
    UnsupportedApi {
        /// Who was asked.
        address: Address,
        api: ApiKey,
    },
}

/// What must be said of a change that got no answer in time.
pub const MAY_STILL_APPLY: &str = "; the change may still be applied, even later, so check before you retry";

const fn write_hint(api: ApiKey) -> &'static str {
    match api {
        ApiKey::CreateTopics
        | ApiKey::CreatePartitions
        | ApiKey::DeleteTopics
        | ApiKey::IncrementalAlterConfigs
        | ApiKey::AlterPartitionReassignments
        | ApiKey::ElectLeaders
        | ApiKey::UnregisterBroker
        | ApiKey::AddRaftVoter
        | ApiKey::RemoveRaftVoter
        | ApiKey::CreateAcls
        | ApiKey::DeleteAcls
        | ApiKey::DeleteGroups
        | ApiKey::OffsetCommit
        | ApiKey::OffsetDelete
        | ApiKey::WriteTxnMarkers => MAY_STILL_APPLY,
        _ => "",
    }
}

/// Who else has to do with an answer that does not come, and who knows more.
pub const fn wait_hint(api: ApiKey) -> &'static str {
    match api {
        ApiKey::CreateTopics
        | ApiKey::CreatePartitions
        | ApiKey::DeleteTopics
        | ApiKey::IncrementalAlterConfigs
        | ApiKey::AlterPartitionReassignments
        | ApiKey::ListPartitionReassignments
        | ApiKey::CreateAcls
        | ApiKey::DeleteAcls
        | ApiKey::InitProducerId => {
            "; this request needs an active controller: run `millrace status` to check that there is one"
        }
        ApiKey::JoinGroup => "; a group waits up to a minute for its previous members to rejoin",
        ApiKey::SyncGroup => "; the group is waiting for its leader to assign the partitions",
        ApiKey::Produce => {
            "; all in-sync replicas must acknowledge the records: run `millrace status` to see which \
             brokers are down"
        }
        _ => "",
    }
}

/// Why a command did not do what it was asked to.
#[derive(Debug, thiserror::Error)]
pub enum CliError {
    /// The cluster refused, or something broke on the way. Exit code 1.
    #[error("{0}")]
    Failed(String),
    /// The command, or a configuration, is wrong; nothing was begun. One line for each thing. Exit code 2.
    #[error("{}", .0.join("\n"))]
    Usage(Vec<String>),
    /// The cluster could not be asked. Exit code 1.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// What was asked is not so. Exit code 3; the answer has said it.
    #[error("no")]
    Negative,
    /// Whoever read the answer has gone away. Exit code 141, as a shell gives it for other commands that end so: 128 and
    /// the number of SIGPIPE. Nothing is said about it.
    #[error("standard output was closed")]
    StdoutClosed,
}

impl CliError {
    /// The exit code of this ending.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::Failed(_) | Self::Client(_) => 1,
            Self::Usage(_) => 2,
            Self::Negative => 3,
            Self::StdoutClosed => 141,
        }
    }

    /// Whether a broker is away or silent, which may pass.
    pub const fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::Client(ClientError::Unreachable(_) | ClientError::NoResponse { .. })
        )
    }

    /// A failure of the machine that a person can do something about.
    pub fn io(what: &str, error: &std::io::Error) -> Self {
        Self::Failed(format!("{what}: {error}"))
    }
}
