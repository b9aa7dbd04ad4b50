//! The certificates of a local cluster: created at the first secure start and renewed at later starts. No node is
//! running then, so no gradual rotation is needed.
//!
//! This module must not touch anything for a cluster that was never secure.

use std::time::Duration;

use cli_io::error::CliError;
use config::Role;
use host::{Clock, Disk as _, OsDisk, WallMs};

use super::plan::{ClusterPlan, OPERATOR};
use crate::certificates::list::expires_within;
use crate::certificates::pki_dir::PkiDir;
use crate::certificates::san::SubjectAltName;
use crate::certificates::subject::Subject;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The validity periods of certificates and of the CA.
const VALIDITY: Duration = DAY.saturating_mul(365);
const CA_VALIDITY: Duration = DAY.saturating_mul(3_650);

/// Certificates that expire within this time are renewed, because the cluster may run for a while before its next
/// start.
const RENEW_BEFORE: Duration = DAY.saturating_mul(90);

/// Larger than any file that this command writes.
const CONFIGURATION_BYTES_MAX: u64 = 1 << 20;

/// Creates and renews the certificates of a secure cluster, and returns messages for the operator.
///
/// # Errors
/// Returns a usage error (exit code 2) if certificates cannot be read or written.
pub fn prepare(plan: &ClusterPlan, clock: &impl Clock) -> Result<Vec<String>, CliError> {
    let was_tls = was_tls_enabled(plan);
    let Some(path) = plan.client_properties() else {
        let line = "warning: the last start was with --secure; the cluster now uses plaintext, so clients must \
         connect without TLS";
        return Ok((was_tls == Some(true))
            .then(|| line.to_owned())
            .into_iter()
            .collect());
    };
    let mut lines = ensure_certificates(plan, clock.wall()).map_err(|error| match error {
        CliError::Failed(line) => CliError::usage(line),
        other => other,
    })?;
    if was_tls == Some(false) {
        lines.push(format!(
            "warning: this cluster used plaintext until now; clients now need a certificate, as configured in {}",
            path.display()
        ));
    }
    Ok(lines)
}

/// Returns whether the brokers used TLS at the last start, or `None` if there was none.
fn was_tls_enabled(plan: &ClusterPlan) -> Option<bool> {
    let broker = plan.nodes.iter().find(|node| node.role == Role::Broker)?;
    let text = OsDisk
        .read_file(&broker.config_path(), CONFIGURATION_BYTES_MAX)
        .ok()?;
    let text = String::from_utf8_lossy(&text).into_owned();
    Some(text.lines().any(|line| line.starts_with("listeners=SSL:")))
}

fn ensure_certificates(plan: &ClusterPlan, now: WallMs) -> Result<Vec<String>, CliError> {
    let Some(dir) = &plan.certificates else {
        return Ok(Vec::new());
    };
    let mut pki = PkiDir::open_or_create(dir, now, CA_VALIDITY)?;
    let mut lines = Vec::new();
    if expires_within(pki.ca.certificate.not_after, now, RENEW_BEFORE) {
        if pki.next_ca.is_none() {
            pki.create_next_ca(now, CA_VALIDITY)?;
        }
        for issued in pki.issued.clone() {
            pki.issue_by_next_ca(&issued, now, VALIDITY)?;
        }
        pki.promote_next_ca()?;
        lines.push(format!(
            "the CA in {} was about to expire and has been replaced; copy the client folders to remote \
             clients again",
            dir.display()
        ));
    }
    let nodes = plan.nodes.iter().map(|node| node.subject());
    let operator: Subject = OPERATOR.parse().map_err(CliError::Failed)?;
    let mut created = 0_usize;
    for subject in nodes.chain([operator]) {
        if pki.find(&subject).is_none() {
            let sans = match subject.role() {
                Some(_) => SubjectAltName::expand("localhost").map_err(CliError::Failed)?,
                None => Vec::new(),
            };
            pki.issue(&subject, &sans, now, VALIDITY)?;
            created += 1;
        }
    }
    if created > 0 {
        lines.push(format!("created {created} certificates in {}", dir.display()));
    }
    let mut renewed = Vec::new();
    for issued in pki.issued.clone() {
        if expires_within(issued.certificate.not_after, now, RENEW_BEFORE)
            && pki.has_signed(&issued.certificate)
        {
            pki.issue(&issued.subject, &issued.certificate.sans, now, VALIDITY)?;
            renewed.push(issued.subject.to_string());
        }
    }
    if !renewed.is_empty() {
        lines.push(format!(
            "renewed the certificates of {}, which were about to expire",
            renewed.join(", ")
        ));
    }
    // The directory may have been moved. Leave additional clients alone, since their folders may be installed anywhere.
    let dir = pki.dir().to_owned();
    let is_own = |subject: &Subject| subject.role().is_some() || subject.name() == OPERATOR;
    for issued in pki.issued.iter_mut().filter(|issued| is_own(&issued.subject)) {
        issued.install_dir = dir.join(issued.subject.name());
    }
    pki.sync_derived_files()?;
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::up::plan::test_plan as plan;
    use host::{SimClock, replace_file};
    use std::path::Path;

    /// Simulates a start: writes the node configurations and returns the messages.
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
    fn certificates_are_created_once_and_renewed_before_expiry() {
        let dir = tempfile::tempdir().unwrap();
        let clock = SimClock::new(WallMs(1_800_000_000_000));
        let certificates = dir.path().join("certificates");
        let created = start(dir.path(), true, &clock);
        assert_eq!(
            created,
            [format!("created 4 certificates in {}", certificates.display())]
        );
        let authority = PkiDir::open_read_only(&certificates).unwrap().ca.certificate;

        clock.advance(DAY * 200);
        assert_eq!(start(dir.path(), true, &clock), [""; 0]);
        clock.advance(DAY * 100);
        assert_eq!(
            start(dir.path(), true, &clock),
            [
                "renewed the certificates of broker-1, broker-2, controller-101, operator, which were \
                 about to expire"
            ]
        );
        assert_eq!(
            PkiDir::open_read_only(&certificates).unwrap().ca.certificate,
            authority
        );

        clock.advance(CA_VALIDITY);
        let exchanged = start(dir.path(), true, &clock);
        assert!(exchanged[0].starts_with("the CA in "), "{exchanged:?}");
        let pki = PkiDir::open_read_only(&certificates).unwrap();
        assert_ne!(pki.ca.certificate, authority);
        assert!(
            pki.issued
                .iter()
                .all(|issued| pki.has_signed(&issued.certificate))
        );
    }

    #[test]
    fn switching_between_tls_and_plaintext_warns_once() {
        let dir = tempfile::tempdir().unwrap();
        let clock = SimClock::new(WallMs(1_800_000_000_000));
        assert_eq!(start(dir.path(), false, &clock), [""; 0]);
        assert!(!dir.path().join("certificates").exists());

        let secure = start(dir.path(), true, &clock);
        assert!(
            secure[1].starts_with("warning: this cluster used plaintext until now"),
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

    /// After a move, the nodes must not look for their keys at the old path.
    #[test]
    fn cluster_directory_can_be_moved() {
        let dir = tempfile::tempdir().unwrap();
        let clock = SimClock::new(WallMs(1_800_000_000_000));
        let (before, after) = (dir.path().join("before"), dir.path().join("after"));
        start(&before, true, &clock);
        OsDisk.rename(&before, &after).unwrap();
        start(&after, true, &clock);
        let properties = plan(&after, true).client_properties().unwrap();
        let properties = String::from_utf8(OsDisk.read_file(&properties, 1 << 16).unwrap()).unwrap();
        assert!(!properties.contains(&*before.to_string_lossy()), "{properties}");
    }
}
