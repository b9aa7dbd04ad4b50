//! A MinIO server on loopback with one bucket. The tests run MinIO; the project never ships it.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;

use crate::cluster::ports;
use crate::process::Process;
use crate::{clients, http_probe, kafka, wait};

pub const BUCKET: &str = "millrace";
pub const ACCESS_KEY_ID: &str = "millracetest";
pub const SECRET_ACCESS_KEY: &str = "millracetestsecret";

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

/// A running server, which is killed when this is dropped.
pub struct Minio {
    pub port: u16,
    _process: Process,
}

impl Minio {
    /// Starts a server that keeps its files in `dir`, and waits until it accepts writes.
    pub fn start(dir: &Path) -> Result<Minio> {
        let (port, log) = (ports::free()?, dir.join("minio.log"));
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
        Ok(Minio {
            port,
            _process: process,
        })
    }
}

/// Returns the path of MinIO in the cache, installing it if needed.
pub fn program() -> Result<PathBuf> {
    let _guard = INSTALLING.lock();
    let home = kafka::cache()?.join("minio");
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
