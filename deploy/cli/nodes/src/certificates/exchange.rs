//! `certificates exchange`: rotates the CA without interrupting connections.
//!
//! ```text
//! trust-both   create a new CA; all truststores contain the old and the new CA
//! use-new      reissue all certificates with the new CA
//! forget-old   remove the old CA from all truststores
//! ```
//!
//! The folders must be distributed to their hosts between steps. A step that would break connections is rejected, and
//! repeating a step is harmless.

use cli_io::error::CliError;
use cli_io::terminal::{Style, shell_path};
use host::{Clock as _, OsClock};

use super::args::{ExchangeArgs, RotationStep};
use super::output::CommandOutput;
use super::pki_dir::{IssuedCertificate, PkiDir};
use super::renew::copy_instructions;

/// The progress of a CA rotation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RotationStage {
    /// There is one CA.
    Idle,
    /// There are two CAs, and the old one signs.
    BothTrusted,
    /// Some certificates are signed by the new CA.
    Reissuing,
    /// No certificate is signed by the old CA.
    Reissued,
}

impl RotationStage {
    fn from_dir(pki: &PkiDir) -> Self {
        if pki.next_ca.is_none() {
            return Self::Idle;
        }
        let new = pki
            .issued
            .iter()
            .filter(|issued| pki.is_signed_by_next_ca(&issued.certificate));
        match (issued_by_old_ca(pki).len(), new.count()) {
            (0, _) => Self::Reissued,
            (_, 0) => Self::BothTrusted,
            _ => Self::Reissuing,
        }
    }

    /// The step that comes next.
    const fn next_step(self) -> RotationStep {
        match self {
            Self::Idle => RotationStep::TrustBoth,
            Self::BothTrusted | Self::Reissuing => RotationStep::UseNew,
            Self::Reissued => RotationStep::ForgetOld,
        }
    }

    /// Returns the reason if `step` is not allowed yet.
    const fn rejection_reason(self, step: RotationStep) -> Option<&'static str> {
        match (step, self) {
            (RotationStep::UseNew, Self::Idle) => Some(
                "there is no new CA yet, so its certificates would not be trusted; run the trust-both \
                 step first",
            ),
            (RotationStep::ForgetOld, Self::BothTrusted | Self::Reissuing) => Some(
                "some certificates are still signed by the old CA and would no longer be trusted; run \
                 the use-new step first",
            ),
            _ => None,
        }
    }
}

/// Returns the certificates that become invalid when the old CA is no longer trusted.
fn issued_by_old_ca(pki: &PkiDir) -> Vec<IssuedCertificate> {
    let is_old = |issued: &&IssuedCertificate| issued.certificate.issuer == pki.ca.certificate.subject;
    pki.issued.iter().filter(is_old).cloned().collect()
}

/// Performs a step, or shows which step is next.
///
/// # Errors
/// Fails without changing anything if the step would break connections.
pub fn run(args: &ExchangeArgs, style: Style) -> Result<(), CliError> {
    let mut pki = if args.dry_run {
        PkiDir::open_read_only(&args.dir)?
    } else {
        PkiDir::open(&args.dir)?
    };
    let now = OsClock::new().wall();
    let stage = RotationStage::from_dir(&pki);
    let mut output = CommandOutput::new(&pki);
    if let Some(reason) = args.step.and_then(|step| stage.rejection_reason(step)) {
        return Err(CliError::Failed(reason.to_owned()));
    }
    match args.step {
        Some(RotationStep::TrustBoth) if stage == RotationStage::Idle => {
            pki.create_next_ca(now, args.authority_valid)?
        }
        Some(RotationStep::UseNew) => {
            for issued in issued_by_old_ca(&pki) {
                pki.issue_by_next_ca(&issued, now, args.valid)?;
                output.record_created(&pki, &issued.subject);
            }
        }
        Some(RotationStep::ForgetOld) => pki.promote_next_ca()?,
        Some(RotationStep::TrustBoth) | None => {}
    }
    output.record_synced(&pki.sync_derived_files()?);
    add_next_steps(args, &pki, &mut output);
    output.print(style);
    Ok(())
}

fn add_next_steps(args: &ExchangeArgs, pki: &PkiDir, output: &mut CommandOutput) {
    let stage = RotationStage::from_dir(pki);
    if stage != RotationStage::Idle || args.step == Some(RotationStep::ForgetOld) {
        output.add_next_step(copy_instructions(
            &args.dir,
            pki.issued.iter().map(|issued| &issued.subject),
        ));
    }
    let (when, step) = match (stage, stage.next_step()) {
        (RotationStage::Idle, _) if args.step == Some(RotationStep::ForgetOld) => return,
        (RotationStage::Idle, _) => ("To start the CA rotation, run", "trust-both"),
        (_, RotationStep::UseNew) => (
            "Only after every node and client has the new files, run",
            "use-new",
        ),
        (..) => (
            "Only after every node and client has the new files, run",
            "forget-old",
        ),
    };
    output.add_next_step(format!(
        "{when}: `millrace certificates exchange {} {step}`.",
        shell_path(&args.dir)
    ));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each row gives a stage, the steps allowed in it, and the next step.
    #[test]
    fn rotation_steps_are_rejected_out_of_order() {
        let steps = [
            RotationStep::TrustBoth,
            RotationStep::UseNew,
            RotationStep::ForgetOld,
        ];
        for (stage, may, next) in [
            (RotationStage::Idle, [true, false, true], RotationStep::TrustBoth),
            (
                RotationStage::BothTrusted,
                [true, true, false],
                RotationStep::UseNew,
            ),
            (
                RotationStage::Reissuing,
                [true, true, false],
                RotationStep::UseNew,
            ),
            (
                RotationStage::Reissued,
                [true, true, true],
                RotationStep::ForgetOld,
            ),
        ] {
            assert_eq!(
                steps.map(|step| stage.rejection_reason(step).is_none()),
                may,
                "{stage:?}"
            );
            assert_eq!(stage.next_step(), next);
        }
    }
}
