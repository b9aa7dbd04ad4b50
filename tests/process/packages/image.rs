//! The image, unpacked as a container runtime does it.
#![cfg(feature = "ci")]

use std::path::Path;
use std::process::Command;

use harness::binaries::{binary, workspace};
use harness::clients::run;
use harness::needs;
use serde_json::Value;

fn output(dir: &Path, line: &str) -> String {
    let words: Vec<&str> = line.split_whitespace().collect();
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).current_dir(dir);
    String::from_utf8(run(command, &[]).unwrap()).unwrap()
}

/// Verifies the size and digest of a descriptor's blob and returns its path.
fn blob(dir: &Path, descriptor: &Value) -> String {
    let digest = descriptor["digest"]
        .as_str()
        .unwrap()
        .trim_start_matches("sha256:");
    let path = format!("blobs/sha256/{digest}");
    assert!(output(dir, &format!("sha256sum {path}")).starts_with(digest));
    assert_eq!(descriptor["size"], dir.join(&path).metadata().unwrap().len());
    path
}

#[test]
fn a_program_runs_with_nothing_but_what_the_image_holds() {
    needs!(Binutils, Unshare);
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let mut make = Command::new(workspace().join("deploy/image/make"));
    make.args(["--to=image.tar", "--program"])
        .arg(binary("millrace").unwrap())
        .current_dir(dir);
    run(make, &[]).unwrap();

    output(dir, "tar -xf image.tar");
    let json = |path: &str| serde_json::from_slice::<Value>(&std::fs::read(dir.join(path)).unwrap()).unwrap();
    let manifest = json(&blob(dir, &json("index.json")["manifests"][0]));
    assert_eq!(
        json(&blob(dir, &manifest["config"]))["config"]["User"],
        "65532:65532"
    );
    output(
        dir,
        &format!(
            "tar --one-top-level=files -xzf {}",
            blob(dir, &manifest["layers"][0])
        ),
    );
    let doc =
        |name: &str| std::fs::read_to_string(dir.join("files/usr/share/doc/millrace").join(name)).unwrap();
    assert!(doc("LICENSE").contains("Apache License"));
    let notices = doc("THIRD-PARTY-NOTICES");
    for expected in [
        "======== tokio ",
        "======== imbl ",
        "Mozilla Public License",
        "Meta Platforms",
    ] {
        assert!(notices.contains(expected), "the notices lack {expected}");
    }
    let as_root = if rustix::process::geteuid().is_root() {
        ""
    } else {
        "--map-root-user"
    };
    let text = output(
        dir,
        &format!("unshare {as_root} --root=files /usr/bin/millrace --version"),
    );
    assert_eq!(text.trim(), concat!("millrace ", env!("CARGO_PKG_VERSION")));
}

/// Runs a script until it calls Cargo, and returns the arguments and the environment of that call.
fn first_cargo_call(script: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let cargo = dir.path().join("cargo");
    let recorder =
        "#!/bin/sh\n{ echo \"$@\"; env -u _ -u OLDPWD -u SHLVL -u PATH | sort; } >\"$0.call\"\nexit 1\n";
    std::fs::write(&cargo, recorder).unwrap();
    output(dir.path(), "chmod +x cargo");
    let path = format!("{}:{}", dir.path().display(), std::env::var("PATH").unwrap());
    let mut command = Command::new(workspace().join(script));
    command.env_clear().env("PATH", path);
    assert!(!command.status().unwrap().success());
    std::fs::read_to_string(cargo.with_extension("call")).unwrap()
}

#[test]
fn the_image_and_the_packages_share_one_build() {
    needs!(Binutils);
    let for_image = first_cargo_call("deploy/image/make");
    assert!(for_image.starts_with("build "), "{for_image}");
    assert_eq!(first_cargo_call("deploy/package/make"), for_image);
}

/// The limit is on CPU time, so other load does not affect it. A walk of every path through the dependencies exceeds it.
#[test]
fn the_third_party_crates_are_listed_once_each_within_seconds() {
    let mut command = Command::new("bash");
    command.args(["-c", "ulimit -t 20 && exec deploy/package/crates"]);
    command.current_dir(workspace());
    let listed = String::from_utf8(run(command, &[]).unwrap()).unwrap();
    assert_eq!(
        listed.lines().filter(|line| line.starts_with("tokio|")).count(),
        1
    );
    assert!(!listed.contains("(*)"), "{listed}");
}
