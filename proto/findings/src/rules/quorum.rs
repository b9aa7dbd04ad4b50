//! The rule for a quorum without an active controller.

use text::shell::shell_quote;

use super::foreign;
use crate::code::Code;
use crate::filter::Filter;
use crate::finding::{Finding, Reach};
use crate::hosts;
use crate::snapshot::{QuorumView, Reports, Role, Snapshot};

const EFFECT: &str = "so no leader is elected, no broker is fenced and no topic can be changed";

/// Finds that no controller is active, and why.
pub fn missing_leader(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let Some(quorum) = snapshot
        .reports
        .quorum
        .as_ref()
        .filter(|quorum| quorum.leader.is_none())
    else {
        return Vec::new();
    };
    let mut finding = if quorum.is_ambiguous {
        Finding::new(
            Code::ClusterAmbiguous,
            "the controllers belong to different clusters",
        )
        .step("specify the controllers of only one cluster, or one of its brokers with --bootstrap")
    } else if quorum.is_rejected {
        Finding::new(
            Code::ControllersDenyAccess,
            "a controller seems to be running, but rejects the connection; its log has the reason",
        )
        .step(
            "pass --command-config with the security protocol of its listener and a principal in super.users",
        )
    } else if foreign::is_restore_incomplete(quorum) {
        return Vec::new();
    } else {
        with_steps(
            Finding::new(
                Code::QuorumLeaderless,
                format!("{}, {EFFECT}", quorum.leader_text()),
            ),
            snapshot.reports,
            quorum,
        )
    };
    for controller in quorum
        .controllers
        .iter()
        .filter(|controller| controller.is_failed())
    {
        finding = finding.cause(format!("controller {}: {}", controller.name(), controller.state));
    }
    if quorum.is_ambiguous {
        finding = quorum
            .foreign
            .iter()
            .map(foreign::describe)
            .fold(finding, Finding::cause);
    }
    finding
        .subject
        .controllers
        .extend(quorum.controllers.iter().filter_map(|controller| controller.id));
    vec![finding.reaching(Reach::Everything)]
}

fn with_steps(finding: Finding, reports: &Reports, quorum: &QuorumView) -> Finding {
    if !quorum.any_responded() {
        let finding =
            finding.step("start the controllers with their original data, and check their addresses");
        return or_restore(finding, quorum);
    }
    let intact = quorum
        .voters()
        .filter(|voter| voter.answers && !voter.lost_data)
        .count();
    if quorum.voters().count() < 2 * intact {
        return finding.step(
            "a majority of the voters is running: wait for the election; if none succeeds, check the connections between \
             the controllers, their disks and their logs",
        );
    }
    let down = Vec::from_iter(
        quorum
            .voters()
            .filter(|voter| !voter.answers)
            .filter_map(|voter| voter.id),
    );
    let finding = match (down.is_empty(), intact) {
        (true, 0) => finding.step(
            "no controller has a metadata log. If the cluster is new, let all controllers reach each other; otherwise \
             check that their data directories are mounted, and restart them",
        ),
        (true, _) => finding.step(
            "a majority of the voters has lost its data. If it still exists, as on a disk that is not mounted, put it back \
             and restart those controllers",
        ),
        (false, _) => finding.step(hosts::start(reports, Role::Controller, &down)),
    };
    if intact == 0 {
        return or_restore(finding, quorum);
    }
    let first = if down.is_empty() {
        ""
    } else {
        "start those with empty directories, then "
    };
    finding.last_resort(
        format!(
            "if a majority of the voters has permanently lost its data, {first}run `millrace controller recover \
             --controllers {}` to preview the recovery, and add --execute to perform it",
            addresses(quorum)
        ),
        "the metadata changes that only the lost voters had",
    )
}

fn addresses(quorum: &QuorumView) -> String {
    let addresses = Vec::from_iter(quorum.voters().filter_map(|voter| voter.address.as_deref()));
    if addresses.is_empty() {
        "HOST:PORT".to_owned()
    } else {
        shell_quote(&addresses.join(","))
    }
}

fn or_restore(finding: Finding, quorum: &QuorumView) -> Finding {
    finding.last_resort(
        format!(
            "if all controllers have permanently lost their data, let them run on new directories and run `millrace \
             metadata restore FILE --controllers {}` with the latest metadata backup; without a backup, leave out FILE",
            addresses(quorum)
        ),
        "the users, ACLs and other changes since that backup, or all users and ACLs without one",
    )
}
