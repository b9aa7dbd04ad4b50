//! Words the steps that act on a node's process, for whatever supervises it. A node that is down cannot say what that is, so
//! one of the same role stands in for it.

use text::amounts::format_ids;
use text::shell::shell_quote;

use crate::snapshot::{Reports, Role};

/// Names one or more nodes: `broker 1` or `brokers 1,2`.
pub fn named(role: Role, ids: &[i32]) -> String {
    let plural = if ids.len() == 1 { "" } else { "s" };
    format!("{role}{plural} {}", format_ids(ids))
}

/// Returns the step that starts these nodes.
pub fn start(reports: &Reports, role: Role, ids: &[i32]) -> String {
    let how = match Supervisor::of(reports, role, ids) {
        Supervisor::Systemd => format!(
            " with `sudo systemctl start millrace-{role}` on {}",
            machines(ids)
        ),
        Supervisor::Pods(pods) => format!(" (`kubectl describe pod {pods}` shows what keeps a pod down)"),
        Supervisor::Up => " with the command that \"millrace up\" has printed".to_owned(),
        Supervisor::Unknown => String::new(),
    };
    format!("start {}{how}", named(role, ids))
}

/// Returns the step that restarts these nodes.
pub fn restart(reports: &Reports, role: Role, ids: &[i32]) -> String {
    let how = match Supervisor::of(reports, role, ids) {
        Supervisor::Systemd => format!(
            " with `sudo systemctl restart millrace-{role}` on {}",
            machines(ids)
        ),
        Supervisor::Pods(pods) => format!(" with `kubectl delete pod {pods}`"),
        Supervisor::Up | Supervisor::Unknown => String::new(),
    };
    format!("restart {}{how}", named(role, ids))
}

/// Names a node's log, with the command that shows it.
pub fn log(reports: &Reports, role: Role, id: i32) -> String {
    let how = match Supervisor::of(reports, role, &[id]) {
        Supervisor::Systemd => format!(" (`sudo journalctl -u millrace-{role} -n 100` on its machine)"),
        Supervisor::Pods(pod) => format!(" (`kubectl logs {pod} --tail 100`, after a crash with --previous)"),
        Supervisor::Up | Supervisor::Unknown => String::new(),
    };
    format!("the log of {role} {id}{how}")
}

const fn machines(ids: &[i32]) -> &'static str {
    if ids.len() == 1 {
        "its machine"
    } else {
        "their machines"
    }
}

enum Supervisor {
    Systemd,
    /// The arguments of `kubectl` that name the pods.
    Pods(String),
    Up,
    Unknown,
}

impl Supervisor {
    fn of(reports: &Reports, role: Role, ids: &[i32]) -> Self {
        let peers = reports.nodes().filter(|node| !node.report.supervisor.is_empty());
        let Some(peer) = peers.min_by_key(|node| (node.role != role, !ids.contains(&node.id))) else {
            return Self::Unknown;
        };
        match peer.report.supervisor.as_str() {
            "systemd" => Self::Systemd,
            "up" => Self::Up,
            other if peer.role == role => pods(other, peer.id, ids).map_or(Self::Unknown, Self::Pods),
            _ => Self::Unknown,
        }
    }
}

/// In a StatefulSet, a node's ID is its ordinal plus a constant.
fn pods(supervisor: &str, peer: i32, ids: &[i32]) -> Option<String> {
    let (namespace, pod) = supervisor.strip_prefix("kubernetes:")?.split_once('/')?;
    let (set, ordinal) = pod.rsplit_once('-')?;
    let first_id = peer.checked_sub(ordinal.parse().ok()?)?;
    let name = |id: &i32| {
        let ordinal = u32::try_from(id.checked_sub(first_id)?).ok()?;
        Some(shell_quote(&format!("{set}-{ordinal}")))
    };
    let names: Vec<String> = ids.iter().map(name).collect::<Option<_>>()?;
    Some(format!(
        "{} --namespace {}",
        names.join(" "),
        shell_quote(namespace)
    ))
}
