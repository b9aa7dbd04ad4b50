//! What an unclean election would do.

use controller_core::command::{Candidate, Command, Reply};
use controller_core::refusal::PartitionName;
use millrace_proto::v1;

use super::admin::{Admin, out_of_place};
use super::caller::on_behalf_of;

impl Admin {
    pub(super) async fn preview(&self, request: v1::NamedPartition) -> v1::PreviewElectionReply {
        let command = Command::PreviewElection(PartitionName(request.topic, request.partition));
        let candidate = |it: &Candidate| v1::Candidate {
            broker: it.broker.0,
            can_lead: it.can_lead,
            has_everything: it.is_in_isr_or_elr,
            last_epoch: it.log_end.and_then(|reach| reach.last_epoch).map(|epoch| epoch.0),
            log_end: it.log_end.map(|reach| reach.end_offset),
            committed_end: it.high_watermark,
        };
        let mut reply = v1::PreviewElectionReply::default();
        match self.ask(command, on_behalf_of(None)).await.result {
            Ok(Reply::ElectionPreviewed(survey)) => {
                reply.replicas = survey.replicas.iter().map(candidate).collect();
                reply.chosen = survey.chosen.map(|id| id.0);
                reply.given_up = survey.records_lost();
                reply.verdict = survey.to_string();
            }
            Ok(other) => reply.refusal = self.refused(&out_of_place(&other)),
            Err(refusal) => reply.refusal = self.refused(&refusal),
        }
        reply
    }
}
