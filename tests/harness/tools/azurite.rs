//! Azurite, Microsoft's emulator of Azure Blob Storage, on loopback with one container.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hmac::{Hmac, KeyInit as _, Mac as _};
use parking_lot::Mutex;
use sha2::Sha256;
use tempfile::TempDir;

use super::declared::Tool;
use crate::cluster::ports;
use crate::process::Process;
use crate::tiered::{BUCKET, Bucket, SECRET_ACCESS_KEY};
use crate::{apache_kafka, clients, wait};

const ACCOUNT: &str = "millracetest";
/// The npm package. `.ci/run` reads this line.
const PACKAGE: &str = "azurite@3.38.0";

/// Keeps parallel tests from installing Azurite at the same time.
static INSTALLING: Mutex<()> = Mutex::new(());

/// Starts a server with an empty container, which verifies the signature of every request.
pub fn container() -> Result<Bucket> {
    Tool::Azurite.assert_declared();
    let dir = TempDir::with_prefix("millrace-azurite-")?;
    let port = ports::free()?;
    let log = dir.path().join("azurite.log");
    let account_key = BASE64_STANDARD.encode(SECRET_ACCESS_KEY);
    let mut command = Command::new(program()?);
    command
        .env("AZURITE_ACCOUNTS", format!("{ACCOUNT}:{account_key}"))
        .args(["--silent", "--disableTelemetry", "--skipApiVersionCheck"])
        .args([
            "--blobHost",
            "127.0.0.1",
            "--blobPort",
            &port.to_string(),
            "--location",
        ])
        .arg(dir.path());
    let process = Process::start(command, &log)?;
    wait::until("Azurite has the container", Duration::from_secs(60), || {
        create_container(port)
    })
    .with_context(|| std::fs::read_to_string(&log).unwrap_or_default())?;
    Bucket::on_server(process, port, dir, &|endpoint| {
        vec![
            ("object.store.url", format!("az://{BUCKET}/cluster")),
            ("object.store.endpoint", format!("{endpoint}/{ACCOUNT}")),
            ("object.store.credentials", "static".to_owned()),
            ("object.store.azure.account", ACCOUNT.to_owned()),
            ("object.store.azure.account.key", account_key.clone()),
        ]
    })
}

/// Sends the one request that brokers never send, with a Shared Key signature.
fn create_container(port: u16) -> Result<()> {
    let headers = [
        "x-ms-date:Thu, 01 Jan 2026 00:00:00 GMT",
        "x-ms-version:2023-11-03",
    ];
    let signed = format!(
        "PUT{}{}\n/{ACCOUNT}/{ACCOUNT}/{BUCKET}\nrestype:container",
        "\n".repeat(12),
        headers.join("\n")
    );
    let mac = Hmac::<Sha256>::new_from_slice(SECRET_ACCESS_KEY.as_bytes())?.chain_update(signed);
    let signature = BASE64_STANDARD.encode(mac.finalize().into_bytes());
    let mut curl = Command::new("curl");
    curl.args([
        "-sS",
        "--fail-with-body",
        "--noproxy",
        "*",
        "-X",
        "PUT",
        "-H",
        headers[0],
        "-H",
        headers[1],
        "-H",
    ])
    .arg(format!("Authorization: SharedKey {ACCOUNT}:{signature}"))
    .arg(format!(
        "http://127.0.0.1:{port}/{ACCOUNT}/{BUCKET}?restype=container"
    ));
    clients::run(curl, &[]).map(drop)
}

/// Returns the path of Azurite in the cache, installing it if needed.
fn program() -> Result<PathBuf> {
    let _guard = INSTALLING.lock();
    let home = apache_kafka::cache()?.join("azurite");
    let program = home.join("node_modules/.bin/azurite-blob");
    if !program.exists() {
        let mut install = Command::new("npm");
        install
            .args(["install", "--silent", "--no-audit", "--no-fund", "--prefix"])
            .arg(&home)
            .arg(PACKAGE);
        clients::run(install, &[])
            .with_context(|| format!("Azurite is needed at {}, or npm to fetch it", program.display()))?;
    }
    Ok(program)
}
