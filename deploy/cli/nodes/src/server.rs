//! Runs commands as root on a server, through the system's `ssh` with the operator's own SSH configuration.

use std::process::Stdio;

use cli_io::error::CliError;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

/// A prompt could not be answered, and a dead machine must not hang the command.
const SSH_OPTIONS: [&str; 4] = [
    "-T",
    "-oBatchMode=yes",
    "-oConnectTimeout=10",
    "-oServerAliveInterval=10",
];
/// The exit code of `ssh` for its own errors.
const SSH_FAILED: i32 = 255;

/// Returns the command that runs a line of shell on a server. It has its own session, so that Ctrl-C leaves no step half done, and
/// so that the prompt of a jump host fails instead of waiting.
pub fn command(host: &str, line: &str) -> Command {
    let mut ssh = Command::new("setsid");
    ssh.arg("ssh")
        .args(SSH_OPTIONS)
        .args([host, "sudo", "-n", "sh", "-ec", &quote(line)]);
    ssh
}

/// Runs a script and returns its output. Unlike a command line, the script is not logged by sudo or visible to other users.
///
/// # Errors
/// The server cannot be reached, or the script fails.
pub async fn run(host: &str, script: &str) -> Result<String, CliError> {
    let failed = |error| CliError::io("cannot run `setsid ssh`", &error);
    let mut ssh = command(host, "exec sh -es");
    ssh.stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = ssh.spawn().map_err(failed)?;
    let mut stdin = child.stdin.take().expect("standard input is a pipe");
    let send = async move {
        // With the braces, the shell runs nothing of a script that has arrived in part. The exit status explains a closed pipe.
        let _ = stdin
            .write_all(format!("{{\n{script}\n}} </dev/null\n").as_bytes())
            .await;
    };
    let ((), output) = tokio::join!(send, child.wait_with_output());
    let output = output.map_err(failed)?;
    let errors = String::from_utf8_lossy(&output.stderr);
    let errors = errors.trim();
    if output.status.success() {
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    } else if output.status.code() == Some(SSH_FAILED)
        || errors
            .lines()
            .last()
            .is_some_and(|line| line.starts_with("sudo: "))
    {
        Err(CliError::Failed(format!(
            "{host}: {errors}\n`ssh {host} sudo -n true` must work without a prompt; if the machine is down, add --without {host}"
        )))
    } else {
        Err(CliError::Failed(format!("{host}: {errors}")))
    }
}

/// Returns a word that a shell reads as this text.
pub fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}
