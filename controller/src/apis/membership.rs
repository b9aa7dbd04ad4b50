//! Handles reassignments, broker unregistration and voter changes.

use controller_core::command::{AlterPartitionReassignments, Command, Reassignment, Reply};
use controller_core::refusal::Refusal;
use controller_core::voters::requests::{VoterChange, VoterRequest};
use grpc::v1;
use ids::{BrokerId, ControllerId};

use super::admin::AdminService;
use super::caller::client_origin;

impl AdminService {
    pub(super) async fn handle_reassign(&self, request: v1::ReassignRequest) -> v1::ReassignReply {
        let change = |one: v1::Reassignment| Reassignment {
            topic: one.topic,
            partition: one.partition,
            target: one
                .target
                .map(|target| target.brokers.into_iter().map(BrokerId).collect()),
        };
        let command = Command::AlterPartitionReassignments(AlterPartitionReassignments {
            partitions: request.partitions.into_iter().map(change).collect(),
            keep_replication_factor: request.keep_replication_factor,
            timeout_ms: request.timeout_ms,
        });
        let response = self.execute(command, client_origin(request.caller)).await;
        let mut reply = v1::ReassignReply {
            visible_at: response.visible_at.0,
            ..Default::default()
        };
        let result = |refusal: Option<Refusal>| v1::ReassignmentResult {
            refused: refusal.map(|refusal| self.0.encode_refusal(&refusal)),
        };
        match response.result {
            Ok(Reply::Reassigned(refusals)) => reply.partitions = refusals.into_iter().map(result).collect(),
            other => reply.refusal = self.encode_failure(other),
        }
        reply
    }

    pub(super) async fn handle_unregister_broker(
        &self,
        request: v1::UnregisterBrokerRequest,
    ) -> v1::UnregisterBrokerReply {
        let command = Command::UnregisterBroker(BrokerId(request.broker));
        let result = self.execute(command, client_origin(request.caller)).await;
        v1::UnregisterBrokerReply {
            refusal: result.result.err().map(|refusal| self.0.encode_refusal(&refusal)),
            visible_at: result.visible_at.0,
        }
    }

    pub(super) async fn handle_change_voter(&self, request: v1::ChangeVoterRequest) -> v1::ChangeVoterReply {
        let voter_request = VoterRequest {
            change: match request.change() {
                v1::VoterChange::Add => VoterChange::Add,
                v1::VoterChange::Remove => VoterChange::Remove,
                v1::VoterChange::Unregister => VoterChange::Unregister,
            },
            controller: ControllerId(request.controller),
            directory: request.directory,
        };
        let done = self
            .0
            .quorum
            .change_voter(&voter_request, request.validate_only)
            .await;
        if !request.validate_only && done != Err(Refusal::NotActive) {
            let refused = done.as_ref().err().map(ToString::to_string);
            tracing::info!(change = ?voter_request.change, controller = request.controller, by = request.principal, refused,
                "voter change requested");
        }
        v1::ChangeVoterReply {
            refusal: done.err().map(|refusal| self.0.encode_refusal(&refusal)),
        }
    }
}
