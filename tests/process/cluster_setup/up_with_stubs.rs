//! Tests of the startup, messages and shutdown of `millrace up`, with stub nodes in Python. Other tests cover the real
//! nodes.
#![cfg(feature = "ci")]

use std::io::Write as _;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Stdio;
use std::sync::atomic::{AtomicU16, Ordering};

use harness::binaries::binary;
use harness::needs;
use rustix::process::{Pid, Signal, kill_process};
use socket2::{Domain, Socket, Type};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::net::TcpStream;
use tokio::process::{Child, ChildStderr, ChildStdout, Command};

/// A directory with the command, the stub binaries and space for a cluster.
struct Fixture {
    dir: TempDir,
    port: u16,
}

impl Fixture {
    fn new() -> Self {
        Self::for_nodes(3)
    }

    /// Creates a fixture with ports for this many nodes.
    fn for_nodes(nodes: u16) -> Self {
        // Link instead of copying: a copy could still be open for writing in a process that another test just forked.
        let dir = tempfile::tempdir_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap();
        let stubs = Path::new(env!("CARGO_MANIFEST_DIR")).join("cluster_setup/stubs");
        for name in ["millrace-broker", "millrace-controller"] {
            std::os::unix::fs::symlink(stubs.join(name), dir.path().join(name)).unwrap();
        }
        std::fs::hard_link(binary("millrace").unwrap(), dir.path().join("millrace")).unwrap();
        Self {
            dir,
            port: free_ports(2 * nodes),
        }
    }

    fn cluster(&self) -> std::path::PathBuf {
        self.dir.path().join("cluster")
    }

    fn up(&self, extra: &[&str]) -> Up {
        self.up_with("1", extra)
    }

    fn up_with(&self, controllers: &str, extra: &[&str]) -> Up {
        let mut child = self.command(controllers, extra).spawn().unwrap();
        let out = BufReader::new(child.stdout.take().unwrap()).lines();
        let err = BufReader::new(child.stderr.take().unwrap()).lines();
        Up { child, out, err }
    }

    fn command(&self, controllers: &str, extra: &[&str]) -> Command {
        // The tests may run under `nohup`, whose ignored SIGHUP is inherited.
        let mut command = Command::new("env");
        command
            .arg("--default-signal=HUP")
            .arg(self.dir.path().join("millrace"))
            .args([
                "up",
                "--json",
                "--controllers",
                controllers,
                "--brokers",
                "2",
                "--port",
                &self.port.to_string(),
                "--dir",
            ])
            .arg(self.cluster())
            .args(extra)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        command
    }
}

/// Returns the first of `count` consecutive free ports. They are below the ephemeral range, above those of the cluster
/// harness, and never reused within a process. The check binds them but never listens, because a child that is being
/// started would inherit the listener and hold it briefly.
fn free_ports(count: u16) -> u16 {
    static TAKEN: AtomicU16 = AtomicU16::new(0);
    let start = u16::try_from(std::process::id() % 130).unwrap() * 20;
    let free = |port: u16| {
        let address = SocketAddr::from(([127, 0, 0, 1], port));
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.set_reuse_address(true).unwrap();
        socket.bind(&address.into()).is_ok()
    };
    loop {
        let offset = start.wrapping_add(TAKEN.fetch_add(count, Ordering::Relaxed)) % 2_600;
        let first = 30_000 + offset;
        if (first..first + count).all(free) {
            return first;
        }
    }
}

/// A running `millrace up`.
struct Up {
    child: Child,
    out: Lines<BufReader<ChildStdout>>,
    err: Lines<BufReader<ChildStderr>>,
}

impl Up {
    /// Reads the line that is printed when the cluster is serving.
    async fn ready_line(&mut self) -> serde_json::Value {
        let line = self
            .out
            .next_line()
            .await
            .unwrap()
            .expect("it serves before it ends");
        serde_json::from_str(&line).unwrap()
    }

    /// Reads standard error up to and including the first line that contains `part`.
    async fn stderr_until(&mut self, part: &str) -> Vec<String> {
        let mut lines = Vec::new();
        while let Some(line) = self.err.next_line().await.unwrap() {
            let found = line.contains(part);
            lines.push(line);
            if found {
                return lines;
            }
        }
        panic!("{part:?} is not in {lines:#?}");
    }

    /// Waits until `up` suggests a command to restart a node, and runs that command.
    async fn restart_as_suggested(&mut self) -> Child {
        let lines = self.stderr_until("to restart this one, run: ").await;
        let (_, command) = lines.last().unwrap().split_once("this one, run: ").unwrap();
        start_manually(command).await
    }

    fn terminate(&self) {
        signal(self.child.id().unwrap(), Signal::TERM);
    }

    /// Returns the exit code and the rest of standard error.
    async fn wait_for_exit(mut self) -> (Option<i32>, Vec<String>) {
        let mut lines = Vec::new();
        while let Some(line) = self.err.next_line().await.unwrap() {
            lines.push(line);
        }
        (self.child.wait().await.unwrap().code(), lines)
    }
}

fn signal(pid: u32, signal: Signal) {
    kill_process(Pid::from_raw(i32::try_from(pid).unwrap()).unwrap(), signal).unwrap();
}

/// Returns the printed process id of a node.
fn pid(serving: &serde_json::Value, name: &str) -> u32 {
    u32::try_from(serving["pids"][name].as_u64().unwrap()).unwrap()
}

/// Starts a node with this command line and waits until it is ready.
async fn start_manually(line: &str) -> Child {
    let args: Vec<&str> = line.split(' ').collect();
    let mut child = Command::new(args[0])
        .args(&args[1..])
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut output_text = BufReader::new(child.stderr.take().unwrap()).lines();
    assert_eq!(output_text.next_line().await.unwrap().as_deref(), Some("ready"));
    child
}

fn position(lines: &[String], part: &str) -> usize {
    lines
        .iter()
        .position(|line| line.contains(part))
        .unwrap_or_else(|| panic!("{part:?} is not in {lines:#?}"))
}

#[tokio::test]
async fn cluster_stops_brokers_first_and_restarts_with_the_same_id() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&[]);

    let serving = up.ready_line().await;
    up.terminate();
    let (code, lines) = up.wait_for_exit().await;

    assert_eq!(
        serving["bootstrap"],
        format!("127.0.0.1:{},127.0.0.1:{}", fixture.port, fixture.port + 1)
    );
    assert_eq!(serving["controllers"], format!("127.0.0.1:{}", fixture.port + 2));
    assert_eq!(serving["pids"].as_object().unwrap().len(), 3);
    assert_eq!(code, Some(0), "{lines:#?}");
    let last_broker = position(&lines, "broker-1 stopped").max(position(&lines, "broker-2 stopped"));
    assert!(
        last_broker < position(&lines, "stopping controllers: controller-101"),
        "{lines:#?}"
    );
    position(&lines, "controller-101 stopped");

    let mut restarted = fixture.up(&[]);
    assert_eq!(restarted.ready_line().await["cluster_id"], serving["cluster_id"]);
    restarted.terminate();
    assert_eq!(restarted.wait_for_exit().await.0, Some(0));
}

/// `up` queries its brokers like any client, with the file that it prints.
#[tokio::test]
async fn secure_cluster_serves_clients_with_the_printed_config() {
    needs!(Python);
    let fixture = Fixture::for_nodes(4);
    let mut up = fixture.up(&["--secure"]);

    let serving = up.ready_line().await;
    let config = serving["command_config"].as_str().unwrap();
    let mut status = Command::new(fixture.dir.path().join("millrace"));
    status.args(["status", "--bootstrap", &format!("127.0.0.1:{}", fixture.port)]);
    let outsider = status.output().await.unwrap();
    let known = status.args(["--command-config", config]).output().await.unwrap();
    up.terminate();

    assert_eq!(up.wait_for_exit().await.0, Some(0));
    let displayed = |output: std::process::Output| String::from_utf8(output.stdout).unwrap();
    assert!(!displayed(outsider).contains("brokers: "));
    let known = displayed(known);
    assert!(known.contains("brokers: 1"), "{known}");

    // Only the owner can read the password, and it is in no node configuration except the controllers'.
    let config_path = serving["user_config"].as_str().unwrap();
    let text = std::fs::read_to_string(config_path).unwrap();
    let password = text
        .split("password=\"")
        .nth(1)
        .unwrap()
        .split('"')
        .next()
        .unwrap();
    let of = |node: &str| fixture.cluster().join(node).join("server.properties");
    let holds = |path: &Path| std::fs::read_to_string(path).unwrap().contains(password);
    assert!(holds(&of("controller-101")) && !holds(&of("broker-1")));
    let controller = of("controller-101");
    for path in [Path::new(config_path), controller.as_path()] {
        assert_eq!(std::fs::metadata(path).unwrap().permissions().mode() & 0o077, 0);
    }
}

/// These signals must not kill the command, which would take its nodes with it.
#[tokio::test]
async fn sighup_stops_the_cluster_gracefully_and_quit_and_usr_signals_are_ignored() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&[]);
    up.ready_line().await;
    for sent in [Signal::QUIT, Signal::USR1, Signal::USR2, Signal::HUP] {
        signal(up.child.id().unwrap(), sent);
    }
    let (code, lines) = up.wait_for_exit().await;
    assert_eq!(code, Some(0), "{lines:#?}");
    position(&lines, "broker-1 stopped (exit code 0)");
    position(&lines, "controller-101 stopped");
}

/// `millrace up 2>&1 | less` must be stoppable.
#[tokio::test]
async fn cluster_stops_even_if_stderr_is_blocked() {
    needs!(Python);
    let fixture = Fixture::new();
    let (_reader, mut writer) = std::io::pipe().unwrap();
    let size = rustix::pipe::fcntl_getpipe_size(&writer).unwrap();
    writer.write_all(&vec![b'\n'; size]).unwrap();
    let mut child = fixture.command("1", &[]).stderr(writer).spawn().unwrap();
    let mut out = BufReader::new(child.stdout.take().unwrap()).lines();
    assert!(out.next_line().await.unwrap().is_some(), "it serves");
    signal(child.id().unwrap(), Signal::TERM);
    assert_eq!(child.wait().await.unwrap().code(), Some(0));
}

#[tokio::test]
async fn startup_failure_shows_the_node_log_and_stops_the_cluster() {
    needs!(Python);
    let fixture = Fixture::new();
    let (code, lines) = fixture.up(&["--set", "broker.rack=broken"]).wait_for_exit().await;
    assert_eq!(code, Some(1), "{lines:#?}");
    position(&lines, "exited unexpectedly: exit code 1");
    position(&lines, "  | the disk is on fire");
    position(&lines, "controller-101 stopped");
}

#[tokio::test]
async fn killed_node_is_reported_and_the_others_keep_running() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&[]);
    let serving = up.ready_line().await;

    signal(
        u32::try_from(serving["pids"]["broker-2"].as_u64().unwrap()).unwrap(),
        Signal::KILL,
    );

    let stderr_text = up.stderr_until("the other nodes keep running").await;
    position(&stderr_text, "broker-2 exited unexpectedly: killed by signal 9");
    position(&stderr_text, "broker-2/server.properties");
    up.terminate();
    let (code, lines) = up.wait_for_exit().await;
    assert_eq!(code, Some(0), "{lines:#?}");
    position(&lines, "stopping brokers: broker-1");
}

#[tokio::test]
async fn nodes_exit_when_up_is_killed() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&[]);
    up.ready_line().await;
    let mut connection = TcpStream::connect(("127.0.0.1", fixture.port)).await.unwrap();

    signal(up.child.id().unwrap(), Signal::KILL);

    let read = connection.read(&mut [0; 1]).await;
    assert!(
        matches!(read, Ok(0) | Err(_)),
        "the broker is gone, and its connection with it"
    );
}

#[tokio::test]
async fn second_up_in_the_same_directory_is_rejected() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&[]);
    up.ready_line().await;

    let (code, lines) = fixture.up(&[]).wait_for_exit().await;

    assert_eq!(code, Some(2), "{lines:#?}");
    position(&lines, "another `millrace up` is running in this directory");
    up.terminate();
    assert_eq!(up.wait_for_exit().await.0, Some(0));
}

#[tokio::test]
async fn port_in_use_starts_nothing() {
    needs!(Python);
    let fixture = Fixture::new();
    let port = fixture.port + 1;
    let _held = TcpListener::bind(("127.0.0.1", port)).unwrap();
    let expect_rejection = async || {
        let (code, lines) = fixture.up(&[]).wait_for_exit().await;
        assert_eq!(code, Some(2), "{lines:#?}");
        position(
            &lines,
            &format!("127.0.0.1:{port} for broker-2: another process listens there"),
        );
        position(&lines, &format!("(process {})", std::process::id()));
    };

    expect_rejection().await;
    assert!(!fixture.cluster().exists(), "nothing was made");

    std::fs::create_dir(fixture.cluster()).unwrap();
    expect_rejection().await;
    let files = std::fs::read_dir(fixture.cluster()).unwrap();
    assert_eq!(files.count(), 0, "no lock file is left");
}

#[tokio::test]
async fn invalid_setting_starts_nothing() {
    needs!(Python);
    let fixture = Fixture::new();
    let (code, lines) = fixture.up(&["--set", "num.partitions=0"]).wait_for_exit().await;
    assert_eq!(code, Some(2), "{lines:#?}");
    position(
        &lines,
        "num.partitions=0: not allowed; must be an integer of 1 or more",
    );
    assert!(!fixture.cluster().exists(), "nothing was made");
}

/// Starting with fewer brokers would silently leave partitions without their replicas.
#[tokio::test]
async fn start_is_rejected_if_it_omits_a_broker_with_data() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&[]);
    up.ready_line().await;
    up.terminate();
    assert_eq!(up.wait_for_exit().await.0, Some(0));
    std::fs::create_dir_all(fixture.cluster().join("broker-3/data")).unwrap();

    let (code, lines) = fixture.up(&[]).wait_for_exit().await;

    assert_eq!(code, Some(2), "{lines:#?}");
    position(
        &lines,
        "holds data of 3 brokers, and --brokers 2 would leave out these brokers: 3; use --brokers 3 or \
         another --dir",
    );
}

#[tokio::test]
async fn first_start_setting_warns_on_a_later_start() {
    needs!(Python);
    const LATE: &[&str] = &["--set", "min.insync.replicas=2"];
    let fixture = Fixture::new();
    let mut first = fixture.up(LATE);
    first.ready_line().await;
    first.terminate();
    let (_, lines) = first.wait_for_exit().await;
    assert!(
        !lines.iter().any(|line| line.contains("has no effect")),
        "{lines:#?}"
    );

    let mut restarted = fixture.up(LATE);
    restarted.ready_line().await;
    restarted.terminate();

    let (_, lines) = restarted.wait_for_exit().await;
    position(&lines, "warning: --set min.insync.replicas=2 has no effect");
    position(&lines, "millrace config set brokers min.insync.replicas=2");
}

/// Brokers wait for a controller to transfer leadership, which would take long if none is running.
#[tokio::test]
async fn brokers_are_stopped_promptly_without_controllers() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&["--set", "broker.rack=stubborn"]);
    let serving = up.ready_line().await;
    signal(
        u32::try_from(serving["pids"]["controller-101"].as_u64().unwrap()).unwrap(),
        Signal::KILL,
    );
    up.stderr_until("the other nodes keep running").await;

    up.terminate();
    let (code, lines) = up.wait_for_exit().await;

    assert_eq!(code, Some(1), "{lines:#?}");
    let line_index = position(
        &lines,
        "no controller is running, so the brokers cannot transfer leadership; they stop without a \
         controlled shutdown after 5 s",
    );
    assert!(
        line_index < position(&lines, "sending SIGTERM again to broker-1, broker-2"),
        "{lines:#?}"
    );
    assert!(
        line_index < position(&lines, "killing broker-1, broker-2"),
        "{lines:#?}"
    );
}

/// Killing them would force log recovery at the next start.
#[tokio::test]
async fn brokers_exit_cleanly_on_a_second_sigterm_without_controllers() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&["--set", "broker.rack=patient"]);
    let serving = up.ready_line().await;
    signal(pid(&serving, "controller-101"), Signal::KILL);
    up.stderr_until("the other nodes keep running").await;

    up.terminate();
    up.stderr_until("they stop without a controlled shutdown after 5 s")
        .await;
    // Pause `up` until both brokers have handled the first signal. Otherwise the second would be merged with it.
    let command = up.child.id().unwrap();
    signal(command, Signal::STOP);
    for port in [fixture.port, fixture.port + 1] {
        let mut connection = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        connection.write_all(&[0; 4]).await.unwrap();
        assert_eq!(connection.read(&mut [0; 1]).await.unwrap(), 1);
    }
    signal(command, Signal::CONT);
    let (code, lines) = up.wait_for_exit().await;

    assert_eq!(code, Some(0), "{lines:#?}");
    position(&lines, "sending SIGTERM again to broker-1, broker-2");
    position(&lines, "broker-1 stopped (exit code 0)");
    position(&lines, "broker-2 stopped (exit code 0)");
}

/// Otherwise Ctrl-C would leave the restarted node running, and the next start would find its port in use.
#[tokio::test]
async fn manually_restarted_node_is_stopped_with_the_cluster() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&[]);
    let serving = up.ready_line().await;
    signal(pid(&serving, "broker-2"), Signal::KILL);
    let mut restarted = up.restart_as_suggested().await;

    up.terminate();
    let (code, lines) = up.wait_for_exit().await;

    assert_eq!(code, Some(0), "{lines:#?}");
    let line = format!(
        "broker-2 was started manually (process {}) and will be stopped with the cluster",
        restarted.id().unwrap()
    );
    assert!(position(&lines, &line) < position(&lines, "stopping brokers: broker-1, broker-2"));
    assert!(
        position(&lines, "broker-2 stopped (started manually)")
            < position(&lines, "stopping controllers: controller-101"),
        "{lines:#?}"
    );
    assert_eq!(restarted.wait().await.unwrap().code(), Some(0));
}

/// After its own last child exits, `up` must still track the manually started nodes.
#[tokio::test]
async fn exit_of_a_manually_started_last_node_is_detected() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&[]);
    let serving = up.ready_line().await;
    signal(pid(&serving, "broker-2"), Signal::KILL);
    let mut restarted = up.restart_as_suggested().await;
    for name in ["controller-101", "broker-1"] {
        signal(pid(&serving, name), Signal::KILL);
        up.stderr_until("the other nodes keep running").await;
    }

    signal(restarted.id().unwrap(), Signal::TERM);

    let (code, lines) = up.wait_for_exit().await;
    assert_eq!(code, Some(1), "{lines:#?}");
    position(&lines, "broker-2 exited unexpectedly: started manually");
    position(&lines, "all nodes have exited");
    assert_eq!(restarted.wait().await.unwrap().code(), Some(0));
}

/// Suggesting other ports would not help, because the directory is locked too.
#[tokio::test]
async fn leftover_nodes_of_the_same_cluster_are_reported() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&[]);
    up.ready_line().await;
    up.terminate();
    assert_eq!(up.wait_for_exit().await.0, Some(0));
    // Use unusual names for both the program and the directory.
    let (program, link) = (
        fixture.dir.path().join("new-build"),
        fixture.dir.path().join("link"),
    );
    std::os::unix::fs::symlink(fixture.dir.path().join("millrace-broker"), &program).unwrap();
    std::os::unix::fs::symlink(fixture.cluster(), &link).unwrap();
    let config = link.join("broker-1/server.properties");
    let mut left = start_manually(&format!("{} --config {}", program.display(), config.display())).await;

    let (code, lines) = fixture.up(&[]).wait_for_exit().await;

    assert_eq!(code, Some(2), "{lines:#?}");
    let process = left.id().unwrap();
    position(
        &lines,
        &format!("still running without a `millrace up`: broker-1 (process {process});"),
    );
    position(&lines, &format!("`kill {process}`"));
    assert!(
        !lines.iter().any(|line| line.contains("another process")),
        "{lines:#?}"
    );
    signal(process, Signal::TERM);
    assert_eq!(left.wait().await.unwrap().code(), Some(0));
    let mut restarted = fixture.up(&[]);
    restarted.ready_line().await;
    restarted.terminate();
    assert_eq!(restarted.wait_for_exit().await.0, Some(0));
}

/// Without the warning, writes with acks=all would stall unexpectedly once a broker is down.
#[tokio::test]
async fn unreachable_min_isr_warns_only_at_the_first_start() {
    needs!(Python);
    const HIGH: &[&str] = &["--set", "min.insync.replicas=5"];
    let warning = "warning: min.insync.replicas=5: with 2 brokers";
    let fixture = Fixture::new();
    let mut first = fixture.up(HIGH);
    first.ready_line().await;
    first.terminate();
    let (_, lines) = first.wait_for_exit().await;
    position(&lines, warning);
    position(
        &lines,
        "use --brokers 5, or `millrace config set brokers min.insync.replicas=1 ",
    );

    let mut restarted = fixture.up(HIGH);
    restarted.ready_line().await;
    restarted.terminate();

    let (_, lines) = restarted.wait_for_exit().await;
    assert!(!lines.iter().any(|line| line.contains(warning)), "{lines:#?}");
}

/// One controller of three cannot transfer leadership either, so the brokers must not wait the full minute.
#[tokio::test]
async fn brokers_are_stopped_promptly_without_a_controller_majority() {
    needs!(Python);
    let fixture = Fixture::for_nodes(5);
    let mut up = fixture.up_with("3", &["--set", "broker.rack=stubborn"]);
    let serving = up.ready_line().await;
    for name in ["controller-101", "controller-103"] {
        let pid = serving["pids"][name].as_u64().unwrap();
        signal(u32::try_from(pid).unwrap(), Signal::KILL);
        up.stderr_until("the other nodes keep running").await;
    }

    up.terminate();
    let (code, lines) = up.wait_for_exit().await;

    assert_eq!(code, Some(1), "{lines:#?}");
    let reason = "only 1 of 3 controllers is running, so the brokers cannot transfer leadership; they stop \
         without a controlled shutdown after 5 s";
    let line_index = position(&lines, reason);
    assert!(
        line_index < position(&lines, "killing broker-1, broker-2"),
        "{lines:#?}"
    );
    position(&lines, "stopping controllers: controller-102");
}

/// A shell, editor or debugger with a node's name in its arguments must neither block a start nor be stopped with the
/// cluster.
#[tokio::test]
async fn process_that_only_mentions_a_node_in_its_arguments_is_ignored() {
    needs!(Python);
    let fixture = Fixture::new();
    let mut up = fixture.up(&[]);
    let serving = up.ready_line().await;
    let mut other = Command::new("sh")
        .args(["-c", "echo ready >&2; read word"])
        .arg(fixture.dir.path().join("millrace-broker"))
        .arg("--config")
        .arg(fixture.cluster().join("broker-2/server.properties"))
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut output_text = BufReader::new(other.stderr.take().unwrap()).lines();
    assert_eq!(output_text.next_line().await.unwrap().as_deref(), Some("ready"));
    signal(pid(&serving, "broker-2"), Signal::KILL);
    up.stderr_until("the other nodes keep running").await;
    up.terminate();
    let (code, lines) = up.wait_for_exit().await;
    assert_eq!(code, Some(0), "{lines:#?}");

    let mut restarted = fixture.up(&[]);
    restarted.ready_line().await;
    restarted.terminate();

    assert_eq!(restarted.wait_for_exit().await.0, Some(0));
    // The process is still reading, and exits only when its input is closed.
    assert_eq!(other.try_wait().unwrap(), None);
    drop(other.stdin.take());
    assert_eq!(other.wait().await.unwrap().code(), Some(1));
}

#[tokio::test]
async fn tiered_is_remembered_and_the_store_moves_with_the_directory() {
    needs!(Python);
    let run = async |fixture: &Fixture, args: &[&str]| {
        let mut up = fixture.up(args);
        let serving = up.ready_line().await;
        up.terminate();
        assert_eq!(up.wait_for_exit().await.0, Some(0));
        serving["object_store"].as_str().map(str::to_owned)
    };
    let (first, moved) = (Fixture::new(), Fixture::new());
    assert_eq!(run(&first, &[]).await, None);
    assert!(run(&first, &["--tiered"]).await.is_some());

    std::fs::rename(first.cluster(), moved.cluster()).unwrap();
    let url = run(&moved, &[]).await.unwrap();

    assert_eq!(url, format!("file://{}/object-store", moved.cluster().display()));
    let text = std::fs::read_to_string(moved.cluster().join("broker-1/server.properties")).unwrap();
    let config = config::NodeConfig::resolve(Some(&text), &[], &[]).unwrap();
    let settings = config::BrokerSettings::from_config(&config).unwrap();
    assert_eq!(settings.object_store.unwrap().location.to_string(), url);
}

#[tokio::test]
async fn tiered_rejects_another_store() {
    needs!(Python);
    let fixture = Fixture::new();
    let other = format!("object.store.url=file://{}/other", fixture.dir.path().display());

    let (code, lines) = fixture.up(&["--tiered", "--set", &other]).wait_for_exit().await;

    assert_eq!(code, Some(2));
    position(&lines, "object.store.url cannot be set");
    assert!(!fixture.cluster().exists());
}

async fn start_and_stop(fixture: &Fixture, args: &[&str]) {
    let mut up = fixture.up(args);
    up.ready_line().await;
    up.terminate();
    assert_eq!(up.wait_for_exit().await.0, Some(0));
}

#[tokio::test]
async fn diskless_is_remembered() {
    needs!(Python);
    let fixture = Fixture::new();
    start_and_stop(&fixture, &["--diskless"]).await;

    start_and_stop(&fixture, &[]).await;

    let config =
        |node: &str| std::fs::read_to_string(fixture.cluster().join(node).join("server.properties")).unwrap();
    assert!(config("broker-1").contains("log.dirs.ephemeral=true"));
    assert!(config("broker-1").contains("object.store.url="));
    assert!(config("controller-101").contains("log.diskless.enable=true"));
}

#[tokio::test]
async fn an_existing_cluster_cannot_become_diskless() {
    needs!(Python);
    let fixture = Fixture::new();
    start_and_stop(&fixture, &[]).await;

    let (code, lines) = fixture.up(&["--diskless"]).wait_for_exit().await;

    assert_eq!(code, Some(2));
    position(&lines, "use a new --dir");
}
