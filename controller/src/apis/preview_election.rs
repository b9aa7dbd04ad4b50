//! Previews an unclean election.

use controller_core::command::{Candidate, Command, Reply};
use controller_core::refusal::PartitionName;
use grpc::v1;

use super::admin::AdminService;
use super::caller::client_origin;

impl AdminService {
    pub(super) async fn handle_preview_election(
        &self,
        request: v1::NamedPartition,
    ) -> v1::PreviewElectionReply {
        let command = Command::PreviewElection(PartitionName(request.topic, request.partition));
        let candidate = |candidate: &Candidate| v1::Candidate {
            broker: candidate.broker.0,
            can_lead: candidate.can_lead,
            has_everything: candidate.is_in_isr_or_elr,
            last_epoch: candidate
                .log_end
                .and_then(|log_end| log_end.last_epoch)
                .map(|epoch| epoch.0),
            log_end: candidate.log_end.map(|log_end| log_end.end_offset),
            committed_end: candidate.high_watermark,
        };
        let mut reply = v1::PreviewElectionReply::default();
        match self.execute(command, client_origin(None)).await.result {
            Ok(Reply::ElectionPreviewed(election)) => {
                reply.replicas = election.replicas.iter().map(candidate).collect();
                reply.chosen = election.chosen.map(|id| id.0);
                reply.given_up = election.records_lost();
                reply.verdict = election.to_string();
                reply.starting = election.starting.iter().map(|id| id.0).collect();
            }
            other => reply.refusal = self.encode_failure(other),
        }
        reply
    }
}
