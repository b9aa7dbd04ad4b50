//! The certificates of a cluster on this machine: made at its first protected start, renewed at a later one. No node runs
//! then, so nobody has to be spared.
//!
//! Must not: touch anything for a cluster that was never protected.

use std::time::Duration;

use host::{Clock, Disk as _, OsDisk, WallMs};

use super::plan::{OPERATOR, Plan, Role};
use crate::commands::certificates::folders::Folders;
use crate::commands::certificates::holder::Holder;
use crate::commands::certificates::list::is_soon;
use crate::commands::certificates::machine::Machine;
use crate::outcome::Failure;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// For how long certificates hold, and the authority that signs them.
const VALID: Duration = DAY.saturating_mul(365);
const AUTHORITY_VALID: Duration = DAY.saturating_mul(3_650);

/// What ends so soon is renewed: a cluster may run for a while until its next start.
const SOON: Duration = DAY.saturating_mul(90);

/// Larger than any that this command writes.
const CONFIGURATION_BYTES_MAX: u64 = 1 << 20;

/// Makes and renews what a protected cluster needs; gives what a person should know, one line for each thing.
///
/// # Errors
/// With exit code 2, when certificates cannot be read or written.
pub fn prepare(plan: &Plan, clock: &impl Clock) -> Result<Vec<String>, Failure> {
    let was = was_protected(plan);
    let Some(path) = plan.client_properties() else {
        let line = "warning: the last start was with --secure; now everything is in plain text, and clients must not use \
                    their certificates";
        return Ok((was == Some(true)).then(|| line.to_owned()).into_iter().collect());
    };
    let mut lines = certificates(plan, clock.wall()).map_err(|failure| match failure {
        Failure::Refused(line) => Failure::Usage(vec![line]),
        other => other,
    })?;
    if was == Some(false) {
        lines.push(format!(
            "warning: until now this cluster was in plain text; clients need a certificate from now on, as in {}",
            path.display()
        ));
    }
    Ok(lines)
}

/// How the brokers spoke at the last start, if there was one.
fn was_protected(plan: &Plan) -> Option<bool> {
    let broker = plan.nodes.iter().find(|node| node.role == Role::Broker)?;
    let text = OsDisk
        .read_file(&broker.config_path(), CONFIGURATION_BYTES_MAX)
        .ok()?;
    let text = String::from_utf8_lossy(&text).into_owned();
    Some(text.lines().any(|line| line.starts_with("listeners=SSL:")))
}

fn certificates(plan: &Plan, now: WallMs) -> Result<Vec<String>, Failure> {
    let Some(dir) = &plan.certificates else {
        return Ok(Vec::new());
    };
    let mut folders = Folders::found(dir, now, AUTHORITY_VALID)?;
    let mut lines = Vec::new();
    if is_soon(folders.authority.certificate.ends, now, SOON) {
        if folders.next.is_none() {
            folders.add_next(now, AUTHORITY_VALID)?;
        }
        for held in folders.held.clone() {
            folders.issue_by_next(&held, now, VALID)?;
        }
        folders.forget_former()?;
        lines.push(format!(
            "the authority in {} would have ended soon and was exchanged; clients elsewhere need their folders again",
            dir.display()
        ));
    }
    let nodes = plan.nodes.iter().map(|node| node.holder());
    let operator: Holder = OPERATOR.parse().map_err(Failure::Refused)?;
    let mut made = 0_usize;
    for holder in nodes.chain([operator]) {
        if folders.find(&holder).is_none() {
            let machines = match holder.role() {
                Some(_) => Machine::read("localhost").map_err(Failure::Refused)?,
                None => Vec::new(),
            };
            folders.issue(&holder, &machines, now, VALID)?;
            made += 1;
        }
    }
    if 0 < made {
        lines.push(format!("made {made} certificates in {}", dir.display()));
    }
    let mut renewed = Vec::new();
    for held in folders.held.clone() {
        if is_soon(held.certificate.ends, now, SOON) && folders.has_signed(&held.certificate) {
            folders.issue(&held.holder, &held.certificate.machines, now, VALID)?;
            renewed.push(held.holder.to_string());
        }
    }
    if !renewed.is_empty() {
        lines.push(format!(
            "renewed the certificates of {}, which would have ended soon",
            renewed.join(", ")
        ));
    }
    // The directory may have been moved since; clients that were added may have theirs anywhere.
    let dir = folders.dir().to_owned();
    let is_own = |holder: &Holder| holder.role().is_some() || holder.name() == OPERATOR;
    for held in folders.held.iter_mut().filter(|held| is_own(&held.holder)) {
        held.place = dir.join(held.holder.name());
    }
    folders.settle()?;
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::up::plan::planned as plan;
    use host::{SimClock, replace_file};
    use std::path::Path;

    /// What a start says, and leaves behind for the next one.
    fn start(dir: &Path, secure: bool, clock: &SimClock) -> Vec<String> {
        let plan = plan(dir, secure);
        let lines = prepare(&plan, clock).unwrap();
        for node in &plan.nodes {
            OsDisk.create_dir_all(&node.dir).unwrap();
            replace_file(&OsDisk, &node.config_path(), plan.properties(node).as_bytes()).unwrap();
        }
        lines
    }

    #[test]
    fn certificates_are_made_once_and_renewed_when_they_end_soon() {
        let dir = tempfile::tempdir().unwrap();
        let clock = SimClock::new(WallMs(1_800_000_000_000));
        let certificates = dir.path().join("certificates");
        let made = start(dir.path(), true, &clock);
        assert_eq!(
            made,
            [format!("made 4 certificates in {}", certificates.display())]
        );
        let authority = Folders::look(&certificates).unwrap().authority.certificate;

        clock.advance(DAY * 200);
        assert_eq!(start(dir.path(), true, &clock), [""; 0]);
        clock.advance(DAY * 100);
        assert_eq!(
            start(dir.path(), true, &clock),
            [
                "renewed the certificates of broker-1, broker-2, controller-101, operator, which would have ended soon"
            ]
        );
        assert_eq!(
            Folders::look(&certificates).unwrap().authority.certificate,
            authority
        );

        clock.advance(AUTHORITY_VALID);
        let exchanged = start(dir.path(), true, &clock);
        assert!(exchanged[0].starts_with("the authority in "), "{exchanged:?}");
        let folders = Folders::look(&certificates).unwrap();
        assert_ne!(folders.authority.certificate, authority);
        assert!(
            folders
                .held
                .iter()
                .all(|held| folders.has_signed(&held.certificate))
        );
    }

    #[test]
    fn a_start_that_speaks_otherwise_than_the_last_one_says_so_once() {
        let dir = tempfile::tempdir().unwrap();
        let clock = SimClock::new(WallMs(1_800_000_000_000));
        assert_eq!(start(dir.path(), false, &clock), [""; 0]);
        assert!(!dir.path().join("certificates").exists());

        let secure = start(dir.path(), true, &clock);
        assert!(
            secure[1].starts_with("warning: until now this cluster was in plain text"),
            "{secure:?}"
        );
        assert_eq!(start(dir.path(), true, &clock), [""; 0]);

        let plain = start(dir.path(), false, &clock);
        assert!(
            plain[0].starts_with("warning: the last start was with --secure"),
            "{plain:?}"
        );
        assert_eq!(start(dir.path(), false, &clock), [""; 0]);
    }

    /// The directory was moved, and the nodes looked for their keys where it had been.
    #[test]
    fn a_directory_may_be_moved() {
        let dir = tempfile::tempdir().unwrap();
        let clock = SimClock::new(WallMs(1_800_000_000_000));
        let (before, after) = (dir.path().join("before"), dir.path().join("after"));
        start(&before, true, &clock);
        OsDisk.rename(&before, &after).unwrap();
        start(&after, true, &clock);
        let told = plan(&after, true).client_properties().unwrap();
        let told = String::from_utf8(OsDisk.read_file(&told, 1 << 16).unwrap()).unwrap();
        assert!(!told.contains(&*before.to_string_lossy()), "{told}");
    }
}
