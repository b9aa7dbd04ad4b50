//! A PostgreSQL server on loopback, with logical replication.
#![cfg(feature = "nightly")]

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use harness::cluster::ports;
use harness::process::Process;
use harness::{clients, wait};
use tempfile::TempDir;

const NOBODY: u32 = 65534;

pub struct Postgres {
    process: Process,
    pub port: u16,
    _dir: TempDir,
}

impl Postgres {
    pub fn start() -> Result<Postgres> {
        let dir = TempDir::with_prefix("millrace-postgres-")?;
        std::fs::set_permissions(&dir, Permissions::from_mode(0o777))?;
        let port = ports::free()?;
        let mut init = server_command("initdb", dir.path())?;
        init.args(["--auth=trust", "--username=postgres", "--no-sync"]);
        clients::run(init, b"")?;
        let mut server = server_command("postgres", dir.path())?;
        server.args([
            "-p",
            &port.to_string(),
            "-h",
            "127.0.0.1",
            "-k",
            "",
            "-c",
            "wal_level=logical",
        ]);
        let postgres = Postgres {
            process: Process::start(server, &dir.path().join("log"))?,
            port,
            _dir: dir,
        };
        wait::until("PostgreSQL is up", Duration::from_secs(60), || {
            postgres.query("postgres", "select 1")
        })?;
        Ok(postgres)
    }

    pub fn command(&self, database: &str, sql: &str) -> Command {
        let mut psql = Command::new("psql");
        psql.args([
            "-XAtq",
            "-h",
            "127.0.0.1",
            "-U",
            "postgres",
            "-p",
            &self.port.to_string(),
        ]);
        psql.args(["-d", database, "-c", sql]);
        psql
    }

    /// Returns one line for each row.
    pub fn query(&self, database: &str, sql: &str) -> Result<String> {
        let output = clients::run(self.command(database, sql), b"")?;
        Ok(String::from_utf8(output)?.trim().to_owned())
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // SIGKILL would leave the server's other processes behind.
        let _ = self.process.interrupt(Duration::from_secs(10));
    }
}

/// The server refuses to run as root.
fn server_command(program: &str, dir: &Path) -> Result<Command> {
    let mut command = Command::new(programs_dir()?.join(program));
    command.current_dir(dir).arg("-D").arg(dir.join("data"));
    if rustix::process::geteuid().is_root() {
        command.uid(NOBODY).gid(NOBODY);
    }
    Ok(command)
}

fn programs_dir() -> Result<PathBuf> {
    let versions = std::fs::read_dir("/usr/lib/postgresql")
        .into_iter()
        .flatten()
        .flatten();
    let newest = versions.map(|version| version.path().join("bin")).max();
    newest.context("Debian's package postgresql is needed")
}
