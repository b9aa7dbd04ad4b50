//! How a command ends when it does not end well. Scripts read the exit code: 0 is done, 1 is refused or failed,
//! 2 is a command that could not be understood or begun, 3 is "no" to a question, 141 is an answer that its reader did not wait for.

use wire::ApiKey;

use crate::address::Address;

/// Why a question has no answer.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// No broker could be reached; each with its reason.
    #[error("no broker answers: {}", .0.join("; "))]
    Unreachable(Vec<String>),
    /// A broker refuses the login.
    #[error("{address} does not let this command in: {reason}")]
    AuthFailed {
        address: Address,
        /// Why, with the next step.
        reason: String,
    },
    /// The connection broke or stayed silent.
    #[error("{address} did not answer {api}: {reason}{}{}", write_hint(*.api), wait_hint(*.api))]
    NoResponse {
        /// Who was asked.
        address: Address,
        api: ApiKey,
        /// What happened.
        reason: String,
    },
    /// The protocol has no room for it, as for a name that is too long.
    #[error("this cannot be sent: {0}")]
    Encode(String),
    /// The broker has no version of this API that we speak.
    #[error("{address} does not serve {api} in a version that this command speaks")]
    UnsupportedApi {
        /// Who was asked.
        address: Address,
        api: ApiKey,
    },
}

/// What must be said of a change that got no answer in time.
pub const MAY_STILL_APPLY: &str =
    "; the change may be made all the same, also later: look before you repeat it";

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
            "; the controllers have to do with it: `millrace status` shows whether one leads"
        }
        ApiKey::JoinGroup => "; a group waits until those who were in it have joined again, at most a minute",
        ApiKey::SyncGroup => "; the group waits for the member that shares the partitions out",
        ApiKey::Produce => {
            "; all in-sync replicas must have the records: `millrace status` shows who is missing"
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
    #[error("nobody reads the answer")]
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
