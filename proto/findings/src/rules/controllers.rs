//! The rules for single controllers of a quorum that has a leader. An observer may be stopped at any time, so its state is
//! never a problem.

use crate::code::Code;
use crate::filter::Filter;
use crate::finding::Finding;
use crate::hosts;
use crate::snapshot::{ControllerView, QuorumView, Reports, Role, Snapshot};

/// Finds the voters that do not do their part, and what the controllers warn of.
pub fn problems(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let reports = snapshot.reports;
    let Some(quorum) = &reports.quorum else {
        return Vec::new();
    };
    let mut findings = Vec::from_iter(
        quorum
            .controllers
            .iter()
            .filter_map(|voter| read_only(reports, voter)),
    );
    // Without a leader, the voters that have failed are the causes of that finding.
    if quorum.leader.is_some() {
        findings.extend(
            quorum
                .controllers
                .iter()
                .filter_map(|voter| absence(reports, quorum, voter)),
        );
    }
    for warning in &quorum.warnings {
        let mut finding = match warning.rsplit_once("; ") {
            Some((summary, step)) => Finding::new(Code::ControllerWarning, summary).step(step),
            None => Finding::new(Code::ControllerWarning, warning)
                .step("remove that cause; the controller's log has the details"),
        };
        finding.subject.controllers.extend(quorum.leader);
        findings.push(finding);
    }
    findings
}

fn read_only(reports: &Reports, controller: &ControllerView) -> Option<Finding> {
    let (id, reason) = controller.id.zip(controller.quarantine.as_ref())?;
    let restart = hosts::restart(reports, Role::Controller, &[id]);
    let finding = Finding::new(
        Code::ControllerReadOnly,
        format!("controller {id} serves reads only: {reason}"),
    );
    Some(finding.controller(id).step(format!(
        "install the newest release that any controller has run, and {restart}"
    )))
}

fn absence(reports: &Reports, quorum: &QuorumView, controller: &ControllerView) -> Option<Finding> {
    let summary = format!("controller {}: {}", controller.name(), controller.state);
    let Some(id) = controller.id else {
        let step = format!(
            "no controller is known at {}; correct --controllers",
            controller.name()
        );
        return Some(Finding::new(Code::ControllerDown, summary).step(step));
    };
    let is_replaced =
        (quorum.foreign.iter()).any(|foreign| controller.address.as_ref() == Some(&foreign.address));
    let finding = if !controller.answers && is_replaced {
        return None;
    } else if !controller.answers && controller.learns {
        down(
            reports,
            quorum,
            id,
            format!("{summary}, and is not a voter until it has caught up"),
        )
    } else if !controller.answers {
        down(reports, quorum, id, summary)
    } else if controller.isolated {
        Finding::new(Code::ControllerIsolated, summary).step(format!(
            "restore the connection between controller {id} and the leader; {} shows the cause",
            hosts::log(reports, Role::Controller, id)
        ))
    } else if controller.lost_data || controller.learns {
        Finding::new(
            Code::ControllerCatchingUp,
            format!("controller {id} is not a voter until it has caught up"),
        )
        .cause(summary)
        .step("wait until it has replicated the metadata; do not stop another controller before then")
    } else {
        return None;
    };
    Some(finding.controller(id))
}

fn down(reports: &Reports, quorum: &QuorumView, id: i32, summary: String) -> Finding {
    let start = hosts::start(reports, Role::Controller, &[id]);
    let finding = Finding::new(Code::ControllerDown, summary).step(format!(
        "{start}, or restore its network. If its data is lost, it copies the metadata from the others"
    ));
    // A voter is removed only if a majority of the remaining ones responds to the leader.
    let remaining = || quorum.voters().filter(|voter| voter.id != Some(id));
    if remaining().count() < 2 * remaining().filter(|voter| !voter.is_failed()).count() {
        finding.step(format!(
            "if it is not coming back, run `millrace controller remove {id}`"
        ))
    } else {
        finding
    }
}
