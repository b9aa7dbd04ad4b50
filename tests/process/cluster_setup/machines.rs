//! Machines with the package installed, each in a network namespace, and the operator's shell.
//!
//! The scripts `ssh` and `systemctl` stand in for those programs. They run the package's units as the package's user.
#![cfg(feature = "nightly")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use harness::binaries::binary;
use harness::clients;
use harness::cluster::node;

use crate::tls::network::lan::Lan;

/// The machines of the manual. The last one is added later.
pub const MACHINES: [&str; 4] = ["kafka-1", "kafka-2", "kafka-3", "kafka-4"];
const WORKSTATION: &str = "workstation";
/// The programs, where the package's user can run them.
const PROGRAMS_DIR: &str = "/run/millrace";
const SOURCE_DIR: &str = env!("CARGO_MANIFEST_DIR");
const SCRIPT_TIMEOUT: &str = "300s";

/// The machines, seen from the workstation.
pub struct Machines {
    /// The operator's working directory.
    pub dir: PathBuf,
}

impl Machines {
    /// Creates the machines, and moves this thread to the workstation.
    pub fn create() -> Result<Self> {
        let machines = Self {
            dir: std::env::temp_dir().join("production"),
        };
        fs::create_dir(&machines.dir)?;
        // The overlay keeps the package's user and directory out of the real /etc.
        machines.run(
            r#"mkdir etc-changes etc-work
            mount -t overlay overlay -o "lowerdir=/etc,upperdir=$PWD/etc-changes,workdir=$PWD/etc-work" /etc
            mkdir -p /etc/millrace
            systemd-sysusers "$UNITS_DIR/sysusers.conf""#,
        )?;
        let lan = Lan::create(&machines.dir, &[&MACHINES[..], &[WORKSTATION]].concat())?;
        let programs = binary("millrace")?.with_file_name("");
        machines.run(&format!(
            "mkdir {PROGRAMS_DIR} && mount --bind '{}' {PROGRAMS_DIR}",
            programs.display()
        ))?;
        for name in MACHINES {
            machines.install(name)?;
        }
        lan.enter(WORKSTATION)?;
        Ok(machines)
    }

    /// Runs a script as the operator, and returns its standard output. It fails at its first failing command.
    pub fn run(&self, script: &str) -> Result<String> {
        let source = Path::new(SOURCE_DIR);
        let path = format!(
            "{SOURCE_DIR}/cluster_setup:{PROGRAMS_DIR}:{}",
            std::env::var("PATH")?
        );
        let mut bash = Command::new("timeout");
        bash.args([SCRIPT_TIMEOUT, "bash", "-euo", "pipefail", "-c", script])
            .current_dir(&self.dir)
            .env("PATH", path)
            .env("XDG_CONFIG_HOME", self.dir.join("config"))
            .env("MACHINES_DIR", self.dir.join("machines"))
            .env("UNITS_DIR", source.join("../../deploy/package"))
            .env_remove("MILLRACE_PROFILE");
        Ok(String::from_utf8(clients::run(bash, &[])?)?)
    }

    /// Disconnects a machine and kills its processes, so that its peers get no reset.
    pub fn lose(&self, name: &str) -> Result<()> {
        self.run(&format!(
            "ip -n {name} link set eth0 down; ip netns pids {name} | xargs kill -9"
        ))?;
        Ok(())
    }

    /// Gives a machine empty disks, and connects it.
    pub fn install(&self, name: &str) -> Result<()> {
        self.run(&format!(
            "rm -rf machines/{name}/{{etc,lib}}; mkdir -p machines/{name}/{{etc,lib}}; ip -n {name} link set eth0 up"
        ))?;
        Ok(())
    }

    /// Fails if a node has logged an error.
    pub fn expect_no_errors(&self) -> Result<()> {
        let logs = self.run("cat machines/*/*.log")?;
        let errors: Vec<_> = logs.lines().filter(|line| node::is_error_line(line)).collect();
        ensure!(errors.is_empty(), "{}", errors.join("\n"));
        Ok(())
    }
}
