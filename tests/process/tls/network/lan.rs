//! Hosts on a network: each is a network namespace with its own host name and IPv4 and IPv6 addresses, on one bridge.
//! Everything is created with `ip` inside the suite's namespace and disappears with it. It must know nothing of what
//! the hosts run.
#![cfg(feature = "nightly")]

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::fs::File;
use std::os::fd::AsFd;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, anyhow, ensure};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

/// The namespace of the bridge, through which all traffic between hosts passes.
const SWITCH: &str = "switch";
/// The domain of every host name.
const DOMAIN: &str = "millrace.test";
/// The directory of the named network namespaces.
const NETNS_DIR: &str = "/run/netns";

/// The network of hosts. Each suite namespace has only one.
pub struct Lan(());

impl Lan {
    /// Connects the hosts and gives each a name that all of them can resolve.
    pub fn create(dir: &Path, machines: &[&str]) -> Result<Lan> {
        // Keep what `ip` writes there private to this mount namespace.
        run("mount", ["-t", "tmpfs", "none", "/run"])?;
        ip(&["netns", "add", SWITCH])?;
        let bridge = ["link", "add", "bridge", "type", "bridge", "mcast_snooping", "0"];
        ip(&[&["-n", SWITCH], &bridge[..]].concat())?;
        ip(&["-n", SWITCH, "link", "set", "bridge", "up"])?;
        let mut hosts = "127.0.0.1 localhost\n::1 localhost\n".to_owned();
        for (number, machine) in (1..).zip(machines) {
            connect(number, machine)?;
            for address in addresses(number) {
                writeln!(hosts, "{address} {} {machine}", fqdn(machine))?;
            }
        }
        let file = dir.join("hosts");
        std::fs::write(&file, hosts)?;
        run(
            "mount",
            [OsStr::new("--bind"), file.as_os_str(), OsStr::new("/etc/hosts")],
        )?;
        Ok(Lan(()))
    }

    /// Wraps a command to run on a host. The process keeps its ID.
    pub fn command_on(&self, machine: &str, command: &Command) -> Command {
        let mut remote = Command::new("ip");
        remote.args(["netns", "exec", machine, "unshare", "--uts", "sh", "-c"]);
        remote.args(["hostname \"$0\" && exec \"$@\"", machine]);
        remote.arg(command.get_program()).args(command.get_args());
        remote
    }

    /// Runs a closure on a host, in its own thread.
    pub fn run_on<T: Send>(&self, machine: &str, what: impl FnOnce() -> Result<T> + Send) -> Result<T> {
        std::thread::scope(|scope| {
            let worker = scope.spawn(|| enter(machine).and_then(|()| what()));
            worker
                .join()
                .map_err(|_| anyhow!("what was done on {machine} panicked"))?
        })
    }

    /// Moves this thread, and everything that it starts, to a host.
    pub fn enter(&self, machine: &str) -> Result<()> {
        enter(machine)
    }

    /// Runs a closure on the switch, which sees all traffic between hosts.
    pub fn run_on_switch<T: Send>(&self, what: impl FnOnce() -> Result<T> + Send) -> Result<T> {
        self.run_on(SWITCH, what)
    }
}

/// Returns the fully qualified name of a host.
pub fn fqdn(machine: &str) -> String {
    format!("{machine}.{DOMAIN}")
}

/// Returns the addresses of the host with this number.
fn addresses(number: u8) -> [String; 2] {
    [format!("10.83.0.{number}"), format!("fd83::{number:x}")]
}

fn connect(number: u8, machine: &str) -> Result<()> {
    let port = format!("port-{number}");
    ip(&["netns", "add", machine])?;
    let cable = [
        "link", "add", &port, "type", "veth", "peer", "name", "eth0", "netns", machine,
    ];
    ip(&[&["-n", SWITCH], &cable[..]].concat())?;
    ip(&["-n", SWITCH, "link", "set", &port, "master", "bridge", "up"])?;
    let [four, six] = addresses(number);
    ip(&[
        "-n",
        machine,
        "address",
        "add",
        &format!("{four}/24"),
        "dev",
        "eth0",
    ])?;
    // The address is unique, so skip duplicate address detection.
    let six = format!("{six}/64");
    ip(&["-n", machine, "address", "add", &six, "dev", "eth0", "nodad"])?;
    ip(&["-n", machine, "link", "set", "eth0", "up"])?;
    ip(&["-n", machine, "link", "set", "lo", "up"])
}

fn enter(machine: &str) -> Result<()> {
    let space =
        File::open(Path::new(NETNS_DIR).join(machine)).with_context(|| format!("no machine {machine}"))?;
    Ok(move_into_link_name_space(
        space.as_fd(),
        Some(LinkNameSpaceType::Network),
    )?)
}

fn ip(arguments: &[&str]) -> Result<()> {
    run("ip", arguments)
}

fn run<A: AsRef<OsStr>>(program: &str, arguments: impl IntoIterator<Item = A>) -> Result<()> {
    let mut command = Command::new(program);
    command.args(arguments);
    let output = command.output().with_context(|| program.to_owned())?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?}: {error}");
    Ok(())
}
