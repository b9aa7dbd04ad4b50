//! The CLI's errors and exit codes. Scripts rely on the codes: 0 is success, 1 is a rejection or failure, 2 is an
//! invalid command or failed precondition, 3 is a negative result, and 141 means that standard output was closed.

use std::fmt::Display;
use std::path::Path;

use wire::ApiKey;

use crate::address::Address;

/// The reason why a request got no response.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// No broker could be reached. Holds one reason per address.
    #[error("no broker responds: {}", .0.join("; "))]
    Unreachable(Vec<String>),
    /// A broker rejected the authentication.
    #[error("authentication with {address} failed: {reason}")]
    AuthFailed {
        address: Address,
        /// The reason and the next step.
        reason: String,
        /// True if the broker checked the credentials and rejected them.
        has_wrong_credentials: bool,
    },
    /// The connection failed or timed out.
    #[error("{address} did not respond to {api}: {reason}{}{}", write_hint(*.api), wait_hint(*.api))]
    NoResponse {
        address: Address,
        api: ApiKey,
        reason: String,
    },
    /// The request cannot be encoded, for example because a name is too long.
    #[error("cannot encode the request: {0}")]
    Encode(String),
    /// The command needs a broker, but the address is a controller's.
    #[error("{0} is a controller; pass a broker's address to --bootstrap")]
    NotABroker(Address),
    /// The broker supports no version of the API that this command can use.
    #[error("{address} does not support any version of {api} that this command can use")]
    UnsupportedApi { address: Address, api: ApiKey },
}

/// The suffix for the message about a change that timed out.
pub const MAY_STILL_APPLY: &str = "; the change may still be applied, even later, so check before you retry";

const fn write_hint(api: ApiKey) -> &'static str {
    match api {
        ApiKey::CreateTopics
        | ApiKey::CreatePartitions
        | ApiKey::DeleteTopics
        | ApiKey::IncrementalAlterConfigs
        | ApiKey::AlterMirror
        | ApiKey::AlterPolicy
        | ApiKey::AlterRepairs
        | ApiKey::AlterPartitionReassignments
        | ApiKey::ElectLeaders
        | ApiKey::UnregisterBroker
        | ApiKey::AddRaftVoter
        | ApiKey::RemoveRaftVoter
        | ApiKey::CreateAcls
        | ApiKey::DeleteAcls
        | ApiKey::AlterClientQuotas
        | ApiKey::AlterUserScramCredentials
        | ApiKey::DeleteGroups
        | ApiKey::DeleteRecords
        | ApiKey::OffsetCommit
        | ApiKey::OffsetDelete
        | ApiKey::WriteTxnMarkers => MAY_STILL_APPLY,
        _ => "",
    }
}

/// Returns a hint about what a slow request depends on, and how to learn more.
pub const fn wait_hint(api: ApiKey) -> &'static str {
    match api {
        ApiKey::CreateTopics
        | ApiKey::CreatePartitions
        | ApiKey::DeleteTopics
        | ApiKey::IncrementalAlterConfigs
        | ApiKey::AlterMirror
        | ApiKey::AlterPolicy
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

/// The reason why a command failed.
#[derive(Debug, thiserror::Error)]
pub enum CliError {
    /// The cluster rejected the request, or an operation failed. Exit code 1.
    #[error("{0}")]
    Failed(String),
    /// The command or a configuration is invalid, and nothing was started. One line per problem. Exit code 2.
    #[error("{}", .0.join("\n"))]
    Usage(Vec<String>),
    /// The cluster could not be reached. Exit code 1.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The broker has no schema registry. Exit code 1.
    #[error("the broker has no schema registry; set schema.registry.listener on every broker")]
    NoSchemaRegistry,
    /// The result is negative, and has already been printed. Exit code 3.
    #[error("no")]
    Negative,
    /// Standard output was closed. Exit code 141 (128 plus SIGPIPE), as a shell reports for other commands. No message
    /// is printed.
    #[error("standard output was closed")]
    StdoutClosed,
}

impl CliError {
    /// Returns the process exit code.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::Failed(_) | Self::Client(_) | Self::NoSchemaRegistry => 1,
            Self::Usage(_) => 2,
            Self::Negative => 3,
            Self::StdoutClosed => 141,
        }
    }

    /// Returns true if a broker is unreachable or unresponsive, which may be temporary.
    pub const fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::Client(ClientError::Unreachable(_) | ClientError::NoResponse { .. })
        )
    }

    /// Returns a usage error with one problem.
    pub fn usage(problem: impl Into<String>) -> Self {
        Self::Usage(vec![problem.into()])
    }

    /// Returns a usage error about a file that the command names.
    pub fn invalid_file(path: &Path, problem: impl Display) -> Self {
        Self::usage(format!("{}: {problem}", path.display()))
    }

    /// Wraps an I/O error with its context.
    pub fn io(what: &str, error: &std::io::Error) -> Self {
        Self::Failed(format!("{what}: {error}"))
    }

    /// Wraps an I/O error with the path that it concerns.
    pub fn at_path(path: &Path, error: &std::io::Error) -> Self {
        Self::Failed(format!("{}: {error}", path.display()))
    }
}
