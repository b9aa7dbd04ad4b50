//! kcat, as its users run it. Debian builds it with an old librdkafka.

use std::process::Command;

use anyhow::Result;

use super::declared::Tool;
use crate::client_config::ConnectionConfig;
use crate::clients::run;

/// Builds a kcat command with these connection settings and a one-minute timeout.
pub fn command(client_config: &ConnectionConfig) -> Command {
    Tool::Kcat.assert_declared();
    let mut command = Command::new("timeout");
    command.args(["60", "kcat"]);
    for (key, value) in client_config.librdkafka_settings() {
        command.args(["-X", &format!("{key}={value}")]);
    }
    command
}

/// Produces one record for each line of `lines`, compressed with `codec`, acks=all.
pub fn produce(
    client_config: impl Into<ConnectionConfig>,
    topic: &str,
    codec: &str,
    lines: &[u8],
) -> Result<()> {
    let mut command = command(&client_config.into());
    command.args(["-P", "-t", topic, "-p", "0", "-z", codec, "-X", "acks=all"]);
    command.args(["-X", "message.timeout.ms=30000"]);
    run(command, lines).map(drop)
}

/// Reads `count` records from `offset` of partition 0, a line each.
pub fn consume(
    client_config: impl Into<ConnectionConfig>,
    topic: &str,
    offset: i64,
    count: usize,
) -> Result<Vec<u8>> {
    let mut command = command(&client_config.into());
    command.args(["-C", "-q", "-t", topic, "-p", "0", "-o", &offset.to_string()]);
    command.args(["-c", &count.to_string(), "-X", "check.crcs=true"]);
    run(command, &[])
}
