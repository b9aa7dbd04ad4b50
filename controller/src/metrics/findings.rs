//! The gauge of the findings that a controller knows of, and that of the last backup's age.

use findings::snapshot::{
    CertificateInventory, ControllerView, Metadata, QuorumView, Reports, unresponsive_state,
};
use findings::{Exporter, Filter, Snapshot, metric, rules};
use grpc::v1;
use metadata::image::Image;
use metadata_history::events::EventIndex;
use observe::Collected;

use crate::apis::{ServiceContext, follow};

/// Applies the rules of `millrace status` to this controller's own status. Only the active controller counts the findings of
/// brokers and partitions, so that a sum over all controllers is right.
pub fn collect(context: &ServiceContext, image: &Image, collected: &mut Collected) {
    let status = follow::status(context);
    if let Some(age_ms) = status.node.as_ref().and_then(|node| node.backup_age_ms) {
        collected.gauge(
            "millrace_controller_backup_age_seconds",
            "Time since the last metadata backup of which this controller was notified. Absent before the first.",
            age_ms as f64 / 1000.0,
        );
    }
    let now_ms = context.clock.wall().0;
    let mut reports = Reports {
        quorum: Some(quorum(&status)),
        ..Reports::default()
    };
    reports.certificates = CertificateInventory::default().into_views(&reports, now_ms);
    let events = EventIndex::default();
    let mut metadata = None;
    if status.active {
        reports.losses = grpc::convert::losses(image).map(Into::into).collect();
        metadata = Some(Metadata {
            image,
            events: &events,
        });
    }
    let snapshot = Snapshot {
        reports: &reports,
        metadata,
        now_ms,
    };
    for (labels, count) in metric::series(&rules::current(&snapshot, &Filter::ALL), Exporter::Controller) {
        collected.gauge_with_labels(metric::NAME, metric::HELP, &labels, count as f64);
    }
}

fn quorum(status: &v1::StatusReply) -> QuorumView {
    let mut view = QuorumView {
        leader: status.leader.as_ref().map(|leader| leader.id),
        controllers: vec![status.controller_view(None)],
        ..status.quorum_view()
    };
    if !status.active {
        // A standby does not learn that a broker was accepted.
        view.rejected_brokers.clear();
        return view;
    }
    let voters = status.voters.iter().map(|voter| (voter, false));
    let members = voters.chain(status.learners.iter().map(|learner| (learner, true)));
    let other = |(member, learns): (&v1::VoterStatus, bool)| ControllerView {
        id: Some(member.id),
        answers: unresponsive_state(member.last_fetch_ms).is_none(),
        learns,
        ..ControllerView::default()
    };
    view.controllers
        .extend(members.filter(|(member, _)| member.id != status.id).map(other));
    view.leader = Some(status.id);
    view
}
