//! The rules for controllers of another cluster at this cluster's addresses.
//!
//! Which side counts as foreign depends on the broker that was asked, or on a majority. Neither shows which side has the real
//! metadata: servers that boot without their disks found an empty cluster together. So the steps rest on what each side has.

use text::amounts::pluralize;
use text::shell::shell_quote;

use crate::code::Code;
use crate::filter::Filter;
use crate::finding::{Finding, Reach};
use crate::snapshot::{ForeignController, MetadataSummary, QuorumView, Snapshot};

const REJOIN: &str = "list this cluster's controllers in its controller.quorum.voters or \
                      controller.quorum.bootstrap.servers, and start it again";

/// Finds the foreign controllers.
pub fn controllers(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    match &snapshot.reports.quorum {
        Some(quorum) if is_restore_incomplete(quorum) => vec![incomplete_restore(quorum)],
        Some(quorum) if !quorum.is_ambiguous => Vec::from_iter(
            quorum
                .foreign
                .iter()
                .map(|foreign| one_controller(quorum, foreign)),
        ),
        _ => Vec::new(),
    }
}

/// Returns true if all controllers have another history than the brokers, with this cluster's ID and with topics. A restore
/// leaves them so until it is accepted, and so do brokers that have started without their disks.
pub(super) fn is_restore_incomplete(quorum: &QuorumView) -> bool {
    // An older release does not say what it has, nor does a controller that has yet to apply its log.
    let may_have_topics =
        |foreign: &ForeignController| foreign.metadata.is_none_or(|metadata| metadata.topics > 0);
    !quorum.is_ambiguous
        && !quorum.any_responded()
        && quorum.foreign.iter().all(|foreign| foreign.same_cluster_id)
        && quorum.foreign.iter().any(may_have_topics)
}

/// Names a controller, and what it has.
pub(super) fn describe(foreign: &ForeignController) -> String {
    format!(
        "controller {} at {} {}",
        foreign.id,
        foreign.address,
        contents(foreign.metadata)
    )
}

fn contents(metadata: Option<MetadataSummary>) -> String {
    match metadata {
        Some(metadata) => format!(
            "has {} in {}",
            pluralize(metadata.topics, "topic"),
            pluralize(metadata.end_offset, "metadata record")
        ),
        None => "cannot tell what it has".to_owned(),
    }
}

fn incomplete_restore(quorum: &QuorumView) -> Finding {
    let addresses = Vec::from_iter(quorum.foreign.iter().map(|foreign| foreign.address.as_str()));
    let command = format!(
        "millrace metadata restore --controllers {}",
        shell_quote(&addresses.join(","))
    );
    let summary = "the brokers cannot follow the controllers, because those have another history, as during a restore that is not finished";
    let mut finding = Finding::new(Code::RestoreIncomplete, summary)
        .reaching(Reach::Everything)
        .step(format!(
            "keep the controllers' data, and start every broker on its original disks, which may not be mounted. If you are \
             restoring the metadata, `{command}` then shows what is left to do"
        ))
        .last_resort(
            format!("finish the restore with `{command} --execute`"),
            "the metadata changes that neither the controllers nor the brokers have",
        )
        .last_resort(
            format!("if a broker never returns, run `{command} --execute --without-missing-brokers`"),
            "the records that only that broker has",
        );
    for foreign in &quorum.foreign {
        finding = finding.controller(foreign.id).cause(describe(foreign));
    }
    finding
}

fn one_controller(quorum: &QuorumView, foreign: &ForeignController) -> Finding {
    let mut finding = Finding::new(Code::ControllerForeign, foreign.problem())
        .controller(foreign.id)
        .cause(describe(foreign));
    if quorum.any_responded() {
        finding = finding.cause(format!(
            "the quorum that it does not belong to {}",
            contents(quorum.metadata)
        ));
    }
    if quorum.leader.is_none() {
        finding = finding.reaching(Reach::Everything);
    }
    let it = format!("controller {} at {}", foreign.id, foreign.address);
    let topics = |metadata: Option<MetadataSummary>| metadata.map(|metadata| metadata.topics);
    match (topics(foreign.metadata), topics(quorum.metadata)) {
        (Some(0), _) if quorum.leader.is_some() => finding
            .step(format!(
                "stop {it}, which has no topics. Mount its original data directory, then {REJOIN}. If it is not meant to be \
                 in this cluster, remove its address from the configuration instead"
            ))
            .last_resort(
                format!("if that directory is lost, stop it, rename its present one, {REJOIN}"),
                "its users, ACLs and settings, which stay in the renamed directory",
            ),
        (Some(0), _) => finding.step(format!(
            "stop {it}, which has no topics. If its original data directory exists, as on a disk that is not mounted, \
             put that back, and start it again"
        )),
        (_, Some(0)) => finding.disruptive_step(format!(
            "keep the data of {it}. The other nodes have no topics, and have probably started without their disks: \
             stop them, mount their original data directories, and start them again"
        )),
        _ => compare_first(finding, &it),
    }
}

/// Either side may have the only copy of something.
fn compare_first(finding: Finding, it: &str) -> Finding {
    finding
        .step(format!(
            "check that {it} is the one that you mean, and that every node runs on its original data directory; put that \
             back where it is not mounted, and restart that node"
        ))
        .last_resort(
            format!(
                "if this cluster has all your topics, and that controller is meant to be in it, stop it, rename its data \
                 directory, {REJOIN}"
            ),
            "its metadata, which stays in the renamed directory",
        )
}
