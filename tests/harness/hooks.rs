//! Runs `millrace drill --hook` on a harness cluster. The hook is a script that calls back into this process.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::clients;
use crate::cluster::{Cluster, NodeId};
use crate::drill_output::DrillOutput;

/// Runs a drill and calls `act` for each hook invocation.
pub fn run_with_hook(
    cluster: &mut Cluster,
    line: &str,
    act: impl FnMut(&mut Cluster, &str, NodeId) -> Result<()>,
) -> Result<DrillOutput> {
    run_command_with_hook(cluster, &format!("drill {line}"), act)
}

/// Runs a `millrace` command in the cluster's directory, and calls `act` for each hook invocation.
pub fn run_command_with_hook(
    cluster: &mut Cluster,
    line: &str,
    act: impl FnMut(&mut Cluster, &str, NodeId) -> Result<()>,
) -> Result<DrillOutput> {
    let mut command = clients::millrace_command(&cluster.bootstrap(), line)?;
    command
        .arg("--hook")
        .arg(cluster.dir().join("hook"))
        .current_dir(cluster.dir());
    run_with_hook_script(cluster, command, "hook", act)
}

/// Runs a command that uses the script `name` in the cluster's directory as its hook, and calls `act` for each invocation.
pub fn run_with_hook_script(
    cluster: &mut Cluster,
    mut command: Command,
    name: &str,
    mut act: impl FnMut(&mut Cluster, &str, NodeId) -> Result<()>,
) -> Result<DrillOutput> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let (address, hook) = (listener.local_addr()?, cluster.dir().join(name));
    let script = format!(
        "#!/usr/bin/env bash\nexec 3<>/dev/tcp/127.0.0.1/{}\necho \"$1 $3\" >&3\nread -r answer <&3\necho \"$answer\"\n[ \"$answer\" = done ]\n",
        address.port()
    );
    std::fs::write(&hook, script)?;
    std::fs::set_permissions(&hook, PermissionsExt::from_mode(0o755))?;
    let drill = std::thread::spawn(move || {
        let output = command.output();
        // An empty connection ends the accept loop.
        TcpStream::connect(address).and(output)
    });
    loop {
        let (mut stream, mut request) = (listener.accept()?.0, String::new());
        BufReader::new(&stream).read_line(&mut request)?;
        let Some((action, id)) = request.trim().split_once(' ') else {
            break;
        };
        let done = act(cluster, action, NodeId(id.parse()?));
        // The script reads one line.
        let answer = match done {
            Ok(()) => "done".to_owned(),
            Err(reason) => format!("{reason:#}").replace('\n', " | "),
        };
        writeln!(stream, "{answer}")?;
    }
    DrillOutput::from_output(drill.join().ok().context("the thread of the drill")??)
}

/// Performs a hook action with signals.
pub fn signal_hook(cluster: &mut Cluster, action: &str, id: NodeId) -> Result<()> {
    match action {
        "kill" => cluster.kill(id),
        "term" => cluster.terminate(id).map(drop),
        "start" => cluster.start(id),
        "pause" => cluster.pause(id),
        "resume" => cluster.resume(id),
        other => bail!("unexpected hook action {other}"),
    }
}

/// Like `signal_hook`, but "pause" isolates the node from the others and leaves it running.
pub fn partition_hook(cluster: &mut Cluster, action: &str, id: NodeId) -> Result<()> {
    let all = [cluster.controllers(), cluster.brokers()].concat();
    match action {
        "pause" => cluster.isolate(id, &all),
        "resume" => cluster.heal(id, &all),
        _ => return signal_hook(cluster, action, id),
    }
    Ok(())
}
