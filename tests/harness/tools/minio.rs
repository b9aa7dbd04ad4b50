//! A MinIO server on loopback with one bucket. The tests run MinIO; the project never ships it.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;
use tempfile::TempDir;

use super::declared::Tool;
use crate::cluster::ports;
use crate::process::Process;
use crate::tiered::{ACCESS_KEY_ID, BUCKET, Bucket, SECRET_ACCESS_KEY};
use crate::{apache_kafka, clients, http_probe, wait};

/// The variables of a server that contacts no other host.
pub const ENVIRONMENT: [(&str, &str); 6] = [
    ("AWS_EC2_METADATA_DISABLED", "true"),
    ("MINIO_ROOT_USER", ACCESS_KEY_ID),
    ("MINIO_ROOT_PASSWORD", SECRET_ACCESS_KEY),
    ("MINIO_BROWSER", "off"),
    ("MINIO_UPDATE", "off"),
    ("MINIO_CALLHOME_ENABLE", "off"),
];

/// The conda-forge package. `.ci/run` reads this line.
const PACKAGE: &str = "minio-server=2025.01.20.14.49.07";

/// Keeps parallel tests from installing MinIO at the same time.
static INSTALLING: Mutex<()> = Mutex::new(());

/// Starts a server with an empty bucket, and waits until it accepts writes.
pub fn bucket() -> Result<Bucket> {
    let (process, port, dir) = start()?;
    Bucket::s3(process, port, dir)
}

/// Like [`bucket`], and returns the process, its port and its directory.
pub fn start() -> Result<(Process, u16, TempDir)> {
    let temp_dir = TempDir::with_prefix("millrace-minio-")?;
    let dir = temp_dir.path();
    let port = ports::free()?;
    let log = dir.join("minio.log");
    let address = format!("127.0.0.1:{port}");
    // MinIO serves every folder of its data directory as a bucket.
    std::fs::create_dir_all(dir.join("data").join(BUCKET))?;
    let mut command = Command::new(program()?);
    command.env_clear().env("HOME", dir).envs(ENVIRONMENT);
    command.args(["server", "--quiet", "--address", &address, "--certs-dir"]);
    command.args([dir.join("certs"), dir.join("data")]);
    let process = Process::start(command, &log)?;
    wait::until("MinIO is ready", Duration::from_secs(60), || {
        let status = http_probe::get(&address, "/minio/health/cluster")?.status;
        ensure!(status == 200, "status {status}");
        Ok(())
    })
    .with_context(|| std::fs::read_to_string(&log).unwrap_or_default())?;
    Ok((process, port, temp_dir))
}

/// Returns the path of MinIO in the cache, installing it if needed.
pub fn program() -> Result<PathBuf> {
    Tool::Minio.assert_declared();
    let _guard = INSTALLING.lock();
    let home = apache_kafka::cache()?.join("minio");
    let program = home.join("bin/minio");
    if !program.exists() {
        let mut install = Command::new("micromamba");
        install
            .args(["create", "-yq", "-c", "conda-forge", "-p"])
            .arg(&home)
            .arg(PACKAGE);
        clients::run(install, &[]).with_context(|| {
            format!(
                "MinIO is needed at {}, or micromamba to fetch it",
                program.display()
            )
        })?;
    }
    Ok(program)
}
