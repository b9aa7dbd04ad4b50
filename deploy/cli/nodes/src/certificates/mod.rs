//! `millrace certificates`: a private CA and certificates for nodes and clients, for operators without a PKI.
//!
//! It uses no network: everything is files in one directory, see [`pki_dir`]. With an existing CA, as in most
//! companies, this command is not needed, because nodes and clients accept that CA's certificates.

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

use cli_io::error::CliError;
use cli_io::terminal::Style;

use args::CertificatesCommand;

/// Runs a `certificates` subcommand.
///
/// # Errors
/// Fails if files cannot be read or written, or the command would lose a key or break connections.
pub fn run(command: &CertificatesCommand, style: Style) -> Result<(), CliError> {
    match command {
        CertificatesCommand::Create(args) => create::run(args, style),
        CertificatesCommand::List(args) => list::run(args, style),
        CertificatesCommand::Renew(args) => renew::run(args, style),
        CertificatesCommand::Exchange(args) => exchange::run(args, style),
    }
}
