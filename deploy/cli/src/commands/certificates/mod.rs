//! `millrace certificates`: an authority of one's own, and keys and certificates of nodes and clients, for whoever has none.
//!
//! Nobody is asked and nothing is sent: all of it is files in one directory, see [`folders`]. Where there is an authority
//! already, as in most companies, nothing here is needed: nodes and clients take what that one makes.

pub mod args;
pub(crate) mod ca;
pub(crate) mod certificate;
mod create;
mod exchange;
pub(crate) mod list;
mod output;
mod pattern;
pub(crate) mod pki_dir;
pub(crate) mod properties;
mod renew;
pub(crate) mod san;
pub(crate) mod subject;

use crate::error::CliError;
use crate::terminal::Style;

use args::CertificatesCommand;

/// Carries out a command on certificates.
///
/// # Errors
/// When files cannot be read or written, or something would be lost or broken.
pub fn run(command: &CertificatesCommand, style: Style) -> Result<(), CliError> {
    match command {
        CertificatesCommand::Create(args) => create::run(args, style),
        CertificatesCommand::List(args) => list::run(args, style),
        CertificatesCommand::Renew(args) => renew::run(args, style),
        CertificatesCommand::Exchange(args) => exchange::run(args, style),
    }
}
