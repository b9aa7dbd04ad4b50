//! The development image in podman's store.
#![cfg(feature = "nightly")]

use std::process::Command;

use anyhow::Result;
use harness::binaries::{binary, workspace};
use harness::clients;

/// Removed on drop, with its containers.
pub struct Image {
    pub name: String,
}

impl Image {
    pub fn build() -> Result<(Image, String)> {
        let name = format!("localhost/millrace-dev:0.0.{}", std::process::id());
        let archive = tempfile::NamedTempFile::new()?;
        let mut make = Command::new(workspace().join("deploy/image/make"));
        make.args(["--dev", "--name", &name, "--to"]).arg(archive.path());
        for program in ["millrace", "millrace-broker", "millrace-controller"] {
            make.arg("--program").arg(binary(program)?);
        }
        clients::run(make, b"")?;
        podman(&["load", "--input", &archive.path().to_string_lossy()])?;
        let megabytes = archive.path().metadata()?.len() as f64 / 1e6;
        Ok((Image { name }, format!("{megabytes:.1} MB compressed")))
    }
}

impl Drop for Image {
    fn drop(&mut self) {
        // A leftover image harms no later run.
        let _ = podman(&["rmi", "--force", &self.name]);
    }
}

pub fn podman(arguments: &[&str]) -> Result<String> {
    let mut command = Command::new("podman");
    command.args(arguments);
    Ok(String::from_utf8(clients::run(command, b"")?)?.trim().to_owned())
}
