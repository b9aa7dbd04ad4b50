//! `millrace certificates`: an authority of one's own, and keys and certificates of nodes and clients, for whoever has none.
//!
//! Nobody is asked and nothing is sent: all of it is files in one directory, see [`folders`]. Where there is an authority
//! already, as in most companies, nothing here is needed: nodes and clients take what that one makes.

mod answer;
pub mod args;
pub(crate) mod authority;
pub(crate) mod certificate;
mod create;
mod exchange;
pub(crate) mod folders;
pub(crate) mod holder;
pub(crate) mod list;
pub(crate) mod machine;
mod pattern;
mod renew;
pub(crate) mod texts;

use crate::outcome::CliError;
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
