//! Certificates created as an operator would, with `millrace certificates` and one directory per node.
#![cfg(feature = "nightly")]

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use harness::binaries::binary;
use harness::certificates::CertificateAuthority;
use harness::clients;

use super::lan;

/// The client that has a certificate.
const CLIENT: &str = "orders";

/// The directory with all certificates.
pub struct Pki(PathBuf);

impl Pki {
    /// Creates certificates for all hosts of the cluster and for a client.
    pub fn create(dir: PathBuf) -> Result<Pki> {
        let named = |pattern: &str| format!("{pattern}={}", lan::fqdn(pattern));
        let pki = Pki(dir);
        let nodes = [named("controller-{101..103}"), named("broker-{1..3}")];
        pki.run("create", &[&nodes[0], &nodes[1], "--client", CLIENT])?;
        Ok(pki)
    }

    /// Runs one step of a CA rotation. It has no effect until the files are distributed.
    pub fn exchange(&self, step: &str) -> Result<()> {
        self.run("exchange", &[step])
    }

    fn run(&self, command: &str, arguments: &[&str]) -> Result<()> {
        let mut millrace = Command::new(binary("millrace")?);
        millrace
            .args(["certificates", command])
            .arg(&self.0)
            .args(arguments);
        clients::run(millrace, &[]).map(drop)
    }

    /// The files of a node.
    pub fn node(&self, machine: &str) -> PathBuf {
        self.0.join(machine)
    }

    /// The files of the client.
    pub fn client(&self) -> PathBuf {
        self.0.join(CLIENT)
    }

    /// Returns the current CA.
    pub fn ca(&self) -> Result<CertificateAuthority> {
        self.read("authority.pem")
    }

    /// Returns the next CA during a rotation.
    pub fn next_ca(&self) -> Result<CertificateAuthority> {
        self.read("next.pem")
    }

    fn read(&self, name: &str) -> Result<CertificateAuthority> {
        let file = Path::new("authority").join(name);
        CertificateAuthority::from_pem(&std::fs::read_to_string(self.0.join(file))?)
    }
}
