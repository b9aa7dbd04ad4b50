//! The gRPC services for brokers, tools and the CLI, and Kafka's admin APIs on top of them.
//!
//! Protobuf types end here: requests become commands, and replies become messages. This module must not decide.

mod acceptor;
mod admin;
mod balancer;
mod caller;
mod context;
mod convert;
mod delegation_tokens;
mod denials;
mod features;
pub(crate) mod follow;
mod inventories;
mod kafka;
mod last_backup;
mod lineage;
mod membership;
mod mirror;
mod node_report;
mod observers;
mod policies;
mod preview_election;
mod refusal;
mod restart;
mod rollback;
mod security;
mod session;
#[cfg(test)]
pub mod testing;

use std::sync::Arc;

use grpc::v1;
use grpc::v1::admin_server::AdminServer;
use grpc::v1::backups_server::BackupsServer;
use grpc::v1::metadata_server::MetadataServer;
use grpc::v1::restart_server::RestartServer;
use grpc::v1::rollback_server::RollbackServer;
use grpc::v1::session_server::SessionServer;
use server::forwarding::MESSAGE_BYTES_MAX;
use tonic::Request;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;

pub use acceptor::{ControllerAcceptor, accept_connections};
pub use caller::DirectCaller;
pub use context::ServiceContext;
pub use kafka::KafkaSettings;
pub use last_backup::LastBackup;
pub use observers::Observers;
pub use restart::{LeaseAction, decide_lease};

/// The maximum size of a reply to a command. It has a result for every item, and an applied command must not appear to
/// have gone unanswered.
const REPLY_BYTES_MAX: usize = 32 * MESSAGE_BYTES_MAX;
/// The maximum size of a message that lists logs. The inventories of all brokers together must fit.
const INVENTORY_BYTES_MAX: usize = 128 * MESSAGE_BYTES_MAX;

/// Wraps a service so that it rejects the calls of brokers that belong to another cluster.
pub fn for_own_cluster<S>(
    context: &ServiceContext,
    service: S,
) -> InterceptedService<S, impl Interceptor + Clone + use<S>> {
    let peers = context.quorum.peers().clone();
    InterceptedService::new(service, move |request: Request<()>| {
        peers
            .identity()
            .check_request(request.metadata())
            .map(|()| request)
    })
}

/// The server of [`v1::metadata_server::Metadata`].
pub fn metadata(context: Arc<ServiceContext>) -> MetadataServer<impl v1::metadata_server::Metadata> {
    MetadataServer::new(follow::MetadataService(context))
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

/// The server of [`v1::session_server::Session`].
pub fn session(context: Arc<ServiceContext>) -> SessionServer<impl v1::session_server::Session> {
    SessionServer::new(session::SessionService(context)).max_decoding_message_size(INVENTORY_BYTES_MAX)
}

/// The server of [`v1::admin_server::Admin`].
pub fn admin(context: Arc<ServiceContext>) -> AdminServer<impl v1::admin_server::Admin> {
    AdminServer::new(admin::AdminService(context))
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(REPLY_BYTES_MAX)
}

/// The server of [`v1::rollback_server::Rollback`].
pub fn rollback(context: Arc<ServiceContext>) -> RollbackServer<impl v1::rollback_server::Rollback> {
    RollbackServer::new(rollback::RollbackService(context)).max_decoding_message_size(INVENTORY_BYTES_MAX)
}

/// The server of [`v1::restart_server::Restart`].
pub fn restart(context: Arc<ServiceContext>) -> RestartServer<impl v1::restart_server::Restart> {
    RestartServer::new(restart::RestartService(context))
}

/// The server of [`v1::backups_server::Backups`].
pub fn backups(context: Arc<ServiceContext>) -> BackupsServer<impl v1::backups_server::Backups> {
    BackupsServer::new(node_report::BackupsService(context))
}
