//! Broker startup, startup failures and graceful shutdown.
#![cfg(feature = "ci")]

use std::path::Path;

use harness::cluster::{launch, node_log, ports};
use harness::process::Process;
use harness::single_broker::{Broker, settings};

/// Runs a broker that must refuse to start with exit code 2, and returns its stderr.
pub fn failure(data_dir: &Path, overrides: &[String]) -> String {
    let settings = settings(data_dir, ports::free().unwrap()).with(overrides);
    launch::startup_failure(&mut settings.command(&[]).unwrap()).unwrap()
}

/// Regression: with huge pages, thousands of idle replicas took four times the memory in use.
#[test]
fn no_memory_is_backed_by_huge_pages() {
    let broker = Broker::start(&[]);
    let status = broker.proc_file("status");
    assert!(status.lines().any(|line| line == "THP_enabled:\t0"), "{status}");
}

/// Regression: with glibc's eight arenas for each core, a broker's memory still grew after an hour of steady load.
#[test]
fn the_allocator_has_at_most_one_arena_for_each_core() {
    let maps = Broker::start(&[]).proc_file("maps");
    // Each arena except the first reserves 64 MiB, aligned to that size. Their unused end is inaccessible.
    let is_end_of_arena = |line: &&str| {
        let mut addresses = line
            .split(['-', ' '])
            .map(|hex| u64::from_str_radix(hex, 16).unwrap());
        let (start, end) = (addresses.next().unwrap(), addresses.next().unwrap());
        line.contains(" ---p ") && end % (64 << 20) == 0 && end - start > 32 << 20
    };
    let arenas = 1 + maps.lines().filter(is_end_of_arena).count();
    let cores = std::thread::available_parallelism().unwrap().get();
    assert!(arenas <= cores.max(2), "{arenas} arenas on {cores} cores");
}

#[test]
fn log_dir_of_another_node_is_rejected_and_left_untouched() {
    let home = tempfile::tempdir().unwrap();
    let identity = "version=1\ncluster.id=c\nnode.id=7\ndirectory.id=ASNFZ4mrze_-3LqYdlQyEA\n";
    std::fs::write(home.path().join("meta.properties"), identity).unwrap();

    let stderr_text = failure(home.path(), &[]);

    assert!(
        stderr_text.contains("belongs to node 7, but this is node 1"),
        "{stderr_text}"
    );
    let names: Vec<_> = std::fs::read_dir(home.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name())
        .collect();
    assert_eq!(names, ["meta.properties"]);
    assert_eq!(
        std::fs::read_to_string(home.path().join("meta.properties")).unwrap(),
        identity
    );
}

/// Regression: a broker that reached no controller logged nothing, whether its disk was empty or already had a cluster
/// ID.
#[test]
fn unreachable_controllers_are_logged_with_address_and_cause() {
    let home = tempfile::tempdir().unwrap();
    let known = home.path().join("known");
    std::fs::create_dir(&known).unwrap();
    let identity = "version=1\ncluster.id=c\nnode.id=1\ndirectory.id=ASNFZ4mrze_-3LqYdlQyEA\n";
    std::fs::write(known.join("meta.properties"), identity).unwrap();
    for dir in [home.path().join("empty"), known] {
        let port = ports::free().unwrap();
        let log = dir.with_extension("log");
        let mut process = Process::start(settings(&dir, port).command(&[]).unwrap(), &log).unwrap();

        let found_line = node_log::wait_for_line(&mut process, &log, "cannot reach a controller").unwrap();

        let address = format!("127.0.0.1:{port}: ");
        for part in ["WARN", &address, "Connection refused", "controller.quorum.voters"] {
            assert!(found_line.contains(part), "{part} in {found_line}");
        }
    }
}

#[test]
fn graceful_shutdown_writes_the_clean_shutdown_marker() {
    let broker = Broker::start(&[]);
    let mark = broker.data_dir().join(".kafka_cleanshutdown");
    assert!(!mark.exists());

    let exited = broker.terminate();

    assert_eq!(exited.status.code(), Some(0));
    let mark = std::fs::read_to_string(&mark).unwrap();
    assert!(mark.contains("\"brokerEpoch\":8"), "{mark}");
}

/// Returns a numeric field of the broker's final `stopped` log line.
fn stop_line_value(log_text: &str, key: &str) -> u64 {
    let last = log_text.lines().rfind(|line| line.contains(" stopped ")).unwrap();
    let value = last.split(&format!(" {key}=")).nth(1).unwrap();
    value.split(' ').next().unwrap().parse().unwrap()
}

/// R1.16: the broker waits for shutdown approval, for minutes if needed, and a second SIGTERM ends the wait.
/// Regression: the last log line counted only the time to close the logs and reported a timeout.
#[test]
fn second_sigterm_stops_waiting_and_still_shuts_down_cleanly() {
    let mut broker = Broker::start(&[]);
    broker.controller().deny_shutdowns();
    broker.send_sigterm();
    // The backoffs before the sixth request are 50, 100 and three times 200 ms.
    broker.wait_for_shutdown_requests(6);

    broker.send_sigterm();
    let (status, log_text) = broker.wait_for_exit();

    assert_eq!(status.code(), Some(0), "{log_text}");
    assert!(
        log_text.contains("stopping without a controlled shutdown"),
        "{log_text}"
    );
    assert!(log_text.contains("cause=AskedAgain"), "{log_text}");
    assert!(stop_line_value(&log_text, "took_ms") >= 750, "{log_text}");
    assert!(
        stop_line_value(&log_text, "closing_ms") + 750 <= stop_line_value(&log_text, "took_ms"),
        "{log_text}"
    );
    let mark = std::fs::read_to_string(broker.data_dir().join(".kafka_cleanshutdown")).unwrap();
    assert!(mark.contains("\"brokerEpoch\":8"), "{mark}");
}

/// R1.27, R1.16. Regression: brokers waited five minutes for controllers that were down.
#[test]
fn shutdown_with_unresponsive_controllers_completes_after_a_session_timeout() {
    let mut broker = Broker::start(&[
        "broker.session.timeout.ms=1500",
        "broker.heartbeat.interval.ms=400",
    ]);
    broker.controller().stop_responding();

    broker.send_sigterm();
    let (status, log_text) = broker.wait_for_exit();

    assert_eq!(status.code(), Some(0), "{log_text}");
    assert!(
        log_text.contains("stopping without a controlled shutdown"),
        "{log_text}"
    );
    assert!(log_text.contains("cause=NoControllerAnswers"), "{log_text}");
    assert!(stop_line_value(&log_text, "took_ms") >= 1500, "{log_text}");
    let mark = std::fs::read_to_string(broker.data_dir().join(".kafka_cleanshutdown")).unwrap();
    assert!(mark.contains("\"brokerEpoch\":8"), "{mark}");
}

/// All nodes stop at once, as in a host shutdown. Regression: brokers waited a session timeout for stopped controllers
/// and were killed before closing their logs.
#[test]
fn shutdown_with_all_controllers_down_is_prompt_and_clean() {
    let mut broker = Broker::start(&["broker.session.timeout.ms=3600000"]);
    broker.stop_controller();

    broker.send_sigterm();
    let (status, log_text) = broker.wait_for_exit();

    assert_eq!(status.code(), Some(0), "{log_text}");
    assert!(log_text.contains("cause=NoControllerAnswers"), "{log_text}");
    assert!(broker.data_dir().join(".kafka_cleanshutdown").exists());
}

/// R1.15: the registration may commit after the broker has exited, which would look like an unclean shutdown. The
/// broker served nothing, so it keeps the marker and adds its incarnation ID for the next process to report.
#[test]
fn shutdown_before_registration_keeps_the_marker_and_records_the_incarnation() {
    let exited = Broker::start(&[]).terminate();

    let (first, status) = exited.restart_without_controller_response();
    assert_eq!(status.code(), Some(0));
    assert_eq!((first.previous_epoch, first.unserved.len()), (Some(8), 0));

    let (second, status) = exited.restart_without_controller_response();
    assert_eq!(status.code(), Some(0));
    assert_eq!(second.previous_epoch, Some(8));
    assert_eq!(second.unserved, std::slice::from_ref(&first.incarnation));

    let (third, _) = exited.restart_without_controller_response();
    assert_eq!(third.unserved, [first.incarnation, second.incarnation]);
}

/// L-55: a broker without a disk cannot serve. Regression: it stayed unfenced and reported ready.
#[test]
fn broker_exits_when_its_only_log_directory_fails() {
    let mut broker = Broker::start(&["replica.high.watermark.checkpoint.interval.ms=100"]);
    let data = broker.data_dir();
    std::fs::rename(&data, data.with_extension("gone")).unwrap();

    let (status, log_text) = broker.wait_for_exit();

    assert_eq!(status.code(), Some(1), "{log_text}");
    let errors: Vec<&str> = log_text.lines().filter(|line| line.contains("ERROR")).collect();
    let offline_errors = errors
        .iter()
        .filter(|line| line.contains("every log directory is offline"));
    assert_eq!(offline_errors.count(), 1, "{log_text}");
    assert!(
        log_text.contains("repair the disks in log.dirs, then restart this broker"),
        "{log_text}"
    );
    assert!(errors.len() <= 4, "{log_text}");
}

/// Regression: when several directories failed together, the broker logged once per directory that all were offline.
#[test]
fn failure_of_all_log_directories_is_logged_once() {
    let home = tempfile::tempdir().unwrap();
    let dirs = ["a", "b", "c"].map(|name| home.path().join(name));
    let listed = dirs.each_ref().map(|dir| dir.display().to_string()).join(",");
    let mut broker = Broker::start(&[
        &format!("log.dirs={listed}"),
        "replica.high.watermark.checkpoint.interval.ms=100",
    ]);
    std::fs::rename(home.path(), home.path().with_extension("gone")).unwrap();

    let (status, log_text) = broker.wait_for_exit();

    std::fs::remove_dir_all(home.path().with_extension("gone")).unwrap();
    assert_eq!(status.code(), Some(1), "{log_text}");
    let error_lines = log_text.lines().filter(|line| line.contains("ERROR"));
    let error_lines = error_lines.filter(|line| line.contains("every log directory is offline"));
    assert_eq!(error_lines.count(), 1, "{log_text}");
}

/// BC-132, R4.89.
#[test]
fn unsupported_feature_level_exits_with_the_range_and_next_step() {
    let mut broker = Broker::start(&[]);
    let name = metadata::feature::MILLRACE_VERSION.to_owned();
    broker
        .controller()
        .append_unsupported(metadata::record::Record::FeatureLevelSet { name, level: 99 });

    let (status, log_text) = broker.wait_for_exit();

    assert_eq!(status.code(), Some(1), "{log_text}");
    for part in ["millrace.version", "99", "0 to 16", "newer release"] {
        assert!(log_text.contains(part), "{part}: {log_text}");
    }
}
