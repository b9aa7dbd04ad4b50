//! `millrace cluster init`. `cargo acceptance production` runs the cluster that it describes.
#![cfg(feature = "ci")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use harness::binaries::binary;
use tempfile::TempDir;

const INIT: &str = "cluster init prod a.example=x b.example=y c.example=z";

/// An operator's working directory, which also holds the profiles.
struct Workstation(TempDir);

impl Workstation {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Returns both outputs.
    #[track_caller]
    fn run(&self, line: &str, code: i32) -> String {
        let mut command = Command::new(binary("millrace").unwrap());
        command
            .current_dir(self.0.path())
            .env("XDG_CONFIG_HOME", self.path("config"));
        let output = command.args(line.split(' ')).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        text
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn files(&self) -> BTreeMap<PathBuf, String> {
        let mut files = BTreeMap::new();
        collect_files(self.0.path(), &mut files);
        files
    }
}

fn collect_files(dir: &Path, files: &mut BTreeMap<PathBuf, String>) {
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect_files(&path, files);
        } else {
            files.insert(path.clone(), fs::read_to_string(path).unwrap());
        }
    }
}

#[test]
fn files_are_valid_private_and_have_only_their_machines_keys() {
    let station = Workstation::new();

    station.run(
        &format!("{INIT} --controller-host a.example,b.example,2001:db8::7"),
        0,
    );

    for file in [
        "a.example/broker",
        "a.example/controller",
        "2001:db8::7/controller",
    ] {
        let report = station.run(&format!("config check prod/hosts/{file}.properties"), 0);
        assert!(!report.contains("warning"), "{report}");
    }
    let files = station.files();
    assert!(
        files
            .keys()
            .all(|path| fs::metadata(path).unwrap().permissions().mode() & 0o077 == 0)
    );
    let keys = files.iter().filter(|(_, text)| text.contains("PRIVATE KEY"));
    let on_c: Vec<_> = keys
        .filter_map(|(path, _)| path.strip_prefix(station.path("prod/hosts/c.example")).ok())
        .collect();
    assert_eq!(on_c, [Path::new("tls/broker/keystore.pem")]);
    assert!(
        station
            .run("profile list", 0)
            .contains("a.example:9092,b.example:9092,c.example:9092")
    );
}

#[test]
fn second_run_keeps_edits_and_copies_renewed_keys() {
    let station = Workstation::new();
    station.run(INIT, 0);
    let file = "prod/hosts/a.example/broker.properties";
    fs::write(station.path(file), station.read(file) + "num.partitions=6\n").unwrap();
    let before = station.files();

    station.run(INIT, 0);
    assert_eq!(station.files(), before);

    let renewed = station.run("certificates renew prod/certificates broker-2", 0);
    assert!(renewed.contains("millrace cluster apply prod"), "{renewed}");
    let output = station.run("cluster init prod", 0);
    assert!(output.contains("new files: b.example."), "{output}");
    assert_eq!(
        station.read("prod/hosts/b.example/tls/broker/keystore.pem"),
        station.read("prod/certificates/broker-2/keystore.pem")
    );
}

#[test]
fn added_machine_joins_the_same_cluster_and_the_others_get_its_principal() {
    let station = Workstation::new();
    station.run(INIT, 0);

    station.run(&format!("{INIT} d.example=x"), 0);

    let principals = super_users(&station, "a.example/controller");
    assert!(principals.contains("User:CN=broker-4") && principals.contains("User:CN=operator"));
    assert_eq!(super_users(&station, "d.example/broker"), principals);
    let id = |host: &str| {
        let text = station.read(&format!("prod/hosts/{host}/broker.properties"));
        text.lines()
            .find(|line| line.starts_with("cluster.id="))
            .unwrap()
            .to_owned()
    };
    assert_eq!(id("d.example"), id("a.example"));
}

fn super_users(station: &Workstation, file: &str) -> BTreeSet<String> {
    let text = station.read(&format!("prod/hosts/{file}.properties"));
    let list = text
        .lines()
        .find_map(|line| line.strip_prefix("super.users="))
        .unwrap();
    list.split(';').map(str::to_owned).collect()
}

/// Regression: the new machine's file had the principal of a lost key again.
#[test]
fn a_locked_out_operator_and_a_removed_machine_stay_out() {
    let station = Workstation::new();
    station.run(&format!("{INIT} d.example=x"), 0);
    for (path, text) in station.files() {
        fs::write(path, text.replace("User:CN=operator", "User:CN=admin-2")).unwrap();
    }

    station.run("cluster init prod --remove d.example", 0);
    station.run(&format!("{INIT} e.example=x"), 0);

    let principals = super_users(&station, "e.example/broker");
    assert!(principals.contains("User:CN=admin-2") && principals.contains("User:CN=broker-5"));
    assert!(!principals.contains("User:CN=operator") && !principals.contains("User:CN=broker-4"));
    assert_eq!(super_users(&station, "a.example/controller"), principals);
}

#[test]
fn shared_settings_reach_every_broker_and_can_be_taken_back() {
    let station = Workstation::new();
    station.run(INIT, 0);
    let file = "prod/hosts/b.example/broker.properties";
    let before = station.read(file);

    fs::write(
        station.path("prod/brokers.properties"),
        "\u{feff}min.insync.replicas = 3\r\n",
    )
    .unwrap();
    station.run("cluster init prod", 0);
    assert!(station.read(file).contains("\nmin.insync.replicas=3\n"));
    assert!(
        !station
            .run(&format!("config check {file}"), 0)
            .contains("warning")
    );

    fs::write(station.path("prod/brokers.properties"), "").unwrap();
    station.run("cluster init prod", 0);
    assert_eq!(station.read(file), before);
}

/// Regression: a path that was missing counted as existing, so each later run drained a removed machine again.
#[test]
fn apply_plans_the_removal_of_a_machine_only_until_it_is_done() {
    let station = Workstation::new();
    assert!(
        station
            .run("cluster apply prod", 2)
            .contains("not a directory of")
    );
    station.run(&format!("{INIT} d.example=x"), 0);
    station.run("cluster init prod --remove d.example", 0);
    let apply = "cluster apply prod --dry-run --without a.example,b.example,c.example";

    assert!(
        station
            .run(&format!("{apply},d.example"), 0)
            .contains("drain and stop broker 4")
    );
    fs::remove_dir_all(station.path("prod/removed/d.example")).unwrap();
    assert!(!station.run(&format!("{apply},d.example"), 0).contains("drain"));
}

#[test]
fn every_alert_links_to_a_section_of_the_manual() {
    let station = Workstation::new();
    station.run(INIT, 0);

    let rules = station.read("prod/monitoring/millrace-rules.yml");

    let links = rules
        .lines()
        .filter_map(|line| line.trim().strip_prefix("manual: "));
    for link in links.flat_map(|list| list.trim_matches('"').split(", ")) {
        let (page, anchor) = link
            .strip_prefix("/usr/share/doc/millrace/")
            .unwrap()
            .split_once('#')
            .unwrap();
        let text =
            fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(page)).unwrap();
        let mut titles = text
            .lines()
            .filter_map(|line| line.strip_prefix("##")?.split_once(' '));
        let is_listed = titles.any(|(_, title)| title.to_lowercase().replace(' ', "-") == anchor);
        assert!(is_listed || anchor == "{{ $labels.code }}", "{link}");
    }
}

#[test]
fn dry_run_and_rejected_runs_write_nothing() {
    let station = Workstation::new();
    assert!(
        station
            .run(&format!("{INIT} --dry-run"), 0)
            .contains("would be written")
    );
    assert!(station.files().is_empty());
    station.run(INIT, 0);
    fs::rename(station.path("prod/certificates/authority"), station.path("safe")).unwrap();
    let before = station.files();

    for (line, code, cause) in [
        ("cluster init prod", 1, "the CA is missing"),
        (
            "cluster init prod a.example=x b.example=y d.example=z",
            2,
            "written for c.example=z",
        ),
        ("cluster init other/prod a b c", 2, "profile prod exists"),
        (
            "cluster init kafka-1 kafka-2 kafka-3 kafka-4",
            2,
            "looks like a machine",
        ),
        (
            "cluster init a.example=x b.example=y c.example=z",
            2,
            "looks like a machine",
        ),
        ("cluster init safe a b c", 2, "is not empty"),
        ("cluster init new a b localhost", 2, "millrace up"),
        ("cluster init new a:9092 b c", 2, "omit the port"),
    ] {
        let output = station.run(line, code);
        assert!(output.contains(cause), "{output}");
        assert_eq!(station.files(), before, "{line}");
    }
}

#[test]
fn new_cluster_in_an_old_directory_does_not_keep_the_old_profile() {
    let station = Workstation::new();
    station.run(INIT, 0);
    fs::remove_dir_all(station.path("prod")).unwrap();

    for line in ["cluster init prod d e f", INIT] {
        assert!(station.run(line, 2).contains("millrace profile delete prod"));
    }
    let renamed = station.run(&format!("{INIT} --name other"), 0);
    assert!(
        renamed.contains("profile prod names these machines too"),
        "{renamed}"
    );
}

#[test]
fn run_that_could_not_create_its_directory_can_be_repeated() {
    let station = Workstation::new();
    std::os::unix::fs::symlink("disk/prod", station.path("prod")).unwrap();
    station.run(INIT, 1);
    fs::create_dir_all(station.path("disk/prod")).unwrap();

    assert!(station.run(INIT, 0).contains("millrace profile use prod"));
}

#[test]
fn topology_without_its_keys_gets_no_new_ca() {
    let station = Workstation::new();
    station.run(INIT, 0);
    for folder in ["prod/hosts", "prod/certificates"] {
        fs::remove_dir_all(station.path(folder)).unwrap();
    }

    assert!(station.run("cluster init prod", 1).contains("the CA is missing"));
}

#[test]
fn corrected_host_does_not_inherit_the_certificate_of_the_mistyped_one() {
    let station = Workstation::new();
    station.run(INIT, 0);
    station.run(&format!("{INIT} typo.example=x"), 0);
    let file = "prod/topology.properties";
    fs::write(
        station.path(file),
        station.read(file).replace(",typo.example=x", ""),
    )
    .unwrap();
    let corrected = format!("{INIT} d.example=x");

    assert!(
        station
            .run(&corrected, 1)
            .contains("broker-4 is for another host than d.example")
    );
    fs::remove_dir_all(station.path("prod/certificates/broker-4")).unwrap();
    assert!(station.run(&corrected, 0).contains("d.example"));
}

#[test]
fn later_run_creates_a_profile_only_on_request() {
    let station = Workstation::new();
    station.run(&format!("{INIT} --name live"), 0);

    station.run("cluster init prod", 0);
    station.run("cluster init prod --name second", 0);

    let profiles = fs::read_dir(station.path("config/millrace/profiles")).unwrap();
    let mut names: Vec<_> = profiles.map(|entry| entry.unwrap().file_name()).collect();
    names.sort();
    assert_eq!(names, ["live.properties", "second.properties"]);
}

#[test]
fn files_that_disagree_with_the_topology_get_a_warning_and_no_advice_to_copy_them() {
    let station = Workstation::new();
    station.run(INIT, 0);
    fs::write(station.path("prod/hosts/a.example/broker.properties"), "").unwrap();
    let topology = "prod/topology.properties";
    fs::write(station.path(topology), station.read(topology).replace("=z", "=w")).unwrap();

    let output = station.run("cluster init prod", 0);

    assert!(
        output.contains("node.id in hosts/a.example/broker.properties"),
        "{output}"
    );
    assert!(
        output.contains("broker.rack in hosts/c.example/broker.properties"),
        "{output}"
    );
    assert!(!output.contains("Next"), "{output}");
}

#[test]
fn repeating_a_run_that_could_not_save_its_profile_creates_the_profile() {
    let station = Workstation::new();
    // A dangling link looks like a missing folder, but cannot be created.
    std::os::unix::fs::symlink("missing/folder", station.path("config")).unwrap();
    station.run(INIT, 1);
    fs::remove_file(station.path("config")).unwrap();

    let output = station.run(INIT, 0);

    assert!(output.contains("millrace profile use prod"), "{output}");
    assert!(station.path("config/millrace/profiles/prod.properties").exists());
}
