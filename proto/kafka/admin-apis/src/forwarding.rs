//! The commands that handlers pass to the active controller: over gRPC on a broker, and directly on a controller.

use grpc::Message;
use grpc::v1::admin_server::Admin;
use grpc::v1::{
    AllocateProducerIdsReply, AllocateProducerIdsRequest, AlterClientQuotasReply, AlterClientQuotasRequest,
    AlterConfigsReply, AlterConfigsRequest, AlterDelegationTokenReply, AlterDelegationTokenRequest,
    AlterMirrorReply, AlterMirrorRequest, AlterPartitionReply, AlterPartitionRequest, AlterPolicyReply,
    AlterPolicyRequest, AlterUserScramCredentialsReply, AlterUserScramCredentialsRequest,
    AssignDirectoriesReply, AssignDirectoriesRequest, ChangeVoterReply, ChangeVoterRequest,
    CommitRemoteReply, CommitRemoteRequest, CreateAclsReply, CreateAclsRequest, CreatePartitionsReply,
    CreatePartitionsRequest, CreateTopicsReply, CreateTopicsRequest, DeleteAclsReply, DeleteAclsRequest,
    DeleteTopicsReply, DeleteTopicsRequest, ElectLeadersReply, ElectLeadersRequest, ReassignReply,
    ReassignRequest, Refusal, ReportLoadReply, ReportLoadRequest, UnregisterBrokerReply,
    UnregisterBrokerRequest, UpdateFeaturesReply, UpdateFeaturesRequest,
};
use tonic::{Request, Response, Status};

/// The maximum size of a gRPC message between a broker and a controller. A metadata batch is at most 4 MiB.
pub const MESSAGE_BYTES_MAX: usize = 8 * 1024 * 1024;

/// No active controller responded in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("timed out waiting for the active controller")]
pub struct ControllerTimeout;

/// The reason a command has no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ForwardError {
    /// The command may still have been applied.
    #[error(transparent)]
    TimedOut(#[from] ControllerTimeout),
    /// The client sent its request to a standby controller, and must look up the active one.
    #[error("this controller is not the active controller")]
    NotActive,
    /// The command exceeds the controller's message limit and was not sent.
    #[error(
        "the request has {given} bytes, but the controller accepts at most {MESSAGE_BYTES_MAX} in one request"
    )]
    TooLarge {
        /// The command's size in bytes.
        given: usize,
    },
}

/// A controller command and its reply type.
pub trait ControllerRequest: Message + Send + 'static {
    /// The controller's reply.
    type Reply: Message + Default + Send;
    /// The name of the method in the `Admin` service.
    const METHOD: &str;

    /// Executes the command in this process.
    fn execute(
        self,
        service: &impl Admin,
    ) -> impl Future<Output = Result<Response<Self::Reply>, Status>> + Send;

    /// Returns the rejection of the whole command, if any.
    fn refusal(reply: &Self::Reply) -> Option<&Refusal>;
}

/// Each method is named like its request.
const fn without_request_suffix(name: &str) -> &str {
    name.split_at(name.len() - "Request".len()).0
}

macro_rules! command {
    ($request:ident, $reply:ident, $method:ident) => {
        impl ControllerRequest for $request {
            type Reply = $reply;
            const METHOD: &str = without_request_suffix(stringify!($request));

            async fn execute(self, service: &impl Admin) -> Result<Response<$reply>, Status> {
                service.$method(Request::new(self)).await
            }

            fn refusal(reply: &$reply) -> Option<&Refusal> {
                reply.refusal.as_ref()
            }
        }
    };
}

command!(CreateTopicsRequest, CreateTopicsReply, create_topics);
command!(DeleteTopicsRequest, DeleteTopicsReply, delete_topics);
command!(CreatePartitionsRequest, CreatePartitionsReply, create_partitions);
command!(AlterConfigsRequest, AlterConfigsReply, alter_configs);
command!(ElectLeadersRequest, ElectLeadersReply, elect_leaders);
command!(CreateAclsRequest, CreateAclsReply, create_acls);
command!(DeleteAclsRequest, DeleteAclsReply, delete_acls);
command!(
    AlterClientQuotasRequest,
    AlterClientQuotasReply,
    alter_client_quotas
);
command!(
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsReply,
    alter_user_scram_credentials
);
command!(ReassignRequest, ReassignReply, reassign);
command!(UnregisterBrokerRequest, UnregisterBrokerReply, unregister_broker);
command!(UpdateFeaturesRequest, UpdateFeaturesReply, update_features);
command!(ChangeVoterRequest, ChangeVoterReply, change_voter);
command!(
    AssignDirectoriesRequest,
    AssignDirectoriesReply,
    assign_directories
);
command!(AlterPartitionRequest, AlterPartitionReply, alter_partition);
command!(ReportLoadRequest, ReportLoadReply, report_load);
command!(AlterMirrorRequest, AlterMirrorReply, alter_mirror);
command!(AlterPolicyRequest, AlterPolicyReply, alter_policy);
command!(
    AlterDelegationTokenRequest,
    AlterDelegationTokenReply,
    alter_delegation_token
);
command!(CommitRemoteRequest, CommitRemoteReply, commit_remote);
command!(
    AllocateProducerIdsRequest,
    AllocateProducerIdsReply,
    allocate_producer_ids
);
