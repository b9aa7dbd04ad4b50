//! Locates the binaries under test. They are built once per test process, from this workspace and in the test's own
//! profile, so a test never runs against stale code. `MILLRACE_TEST_BINARIES` names a directory of prebuilt binaries to
//! use instead.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, OnceLock};

use anyhow::{Context, Result, ensure};

/// Returns the workspace root.
pub fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the tests folder has a parent")
}

/// The directory that [`with_programs`] has selected.
static SELECTED: Mutex<Option<PathBuf>> = Mutex::new(None);

/// Runs `action`, which must not panic, with the binaries in `dir`. This affects all threads, so only a suite may call it.
pub fn with_programs<T>(dir: &Path, action: impl FnOnce() -> T) -> T {
    *SELECTED.lock().expect("no holder panics") = Some(dir.to_owned());
    let result = action();
    *SELECTED.lock().expect("no holder panics") = None;
    result
}

/// Returns the path of the binary `name`, building it if needed.
pub fn binary(name: &str) -> Result<PathBuf> {
    static DIR: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    if let Some(dir) = &*SELECTED.lock().expect("no holder panics") {
        return Ok(dir.join(name));
    }
    let dir = DIR.get_or_init(|| build().map_err(|error| format!("{error:#}")));
    let dir = dir.as_ref().map_err(|error| anyhow::anyhow!("{error}"))?;
    let path = dir.join(name);
    ensure!(path.exists(), "{} was not built", path.display());
    Ok(path)
}

/// Returns the paths of the three programs that a release ships.
pub fn programs() -> Result<Vec<PathBuf>> {
    ["millrace", "millrace-broker", "millrace-controller"]
        .into_iter()
        .map(binary)
        .collect()
}

/// Returns a Cargo command whose dev profile optimises the simulated crates, as in `.ci/run`.
pub fn optimising_cargo() -> Command {
    as_from_shell(&workspace().join(".ci/cargo"))
}

/// The programs that the build with mutants overwrites in the profile's directory.
const OVERWRITTEN: &[&str] = &[
    "millrace",
    "millrace-broker",
    "millrace-controller",
    "examples/sim",
];

/// The targets built with mutants: the nodes, the simulator, and the test binaries that catch them.
const MUTANT_TARGETS: &[&str] = &[
    "--bin=millrace-controller",
    "--bin=millrace-broker",
    "--example=sim",
    "--test=it",
    "--test=power_loss",
    "--test=properties",
    "--test=turmoil",
];

/// Returns a directory of programs built with mutants, which `MILLRACE_MUTANT` selects at run time. They are built in
/// the normal target directory, so only workspace packages are rebuilt, and then copied aside. `MILLRACE_TEST_MUTANTS`
/// names a directory of prebuilt programs to use instead.
pub fn mutants() -> Result<PathBuf> {
    static DIR: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let dir = DIR.get_or_init(|| build_mutants().map_err(|error| format!("{error:#}")));
    dir.clone().map_err(|error| anyhow::anyhow!("{error}"))
}

fn build_mutants() -> Result<PathBuf> {
    if let Some(dir) = std::env::var_os("MILLRACE_TEST_MUTANTS") {
        return Ok(PathBuf::from(dir));
    }
    let profile_dir = profile_dir()?;
    let mutants_dir = profile_dir.join("mutants");
    std::fs::create_dir_all(&mutants_dir)?;
    let features = "millrace/mutants,sim/mutants,tests/mutants";
    // Most mutants are caught by a seed search, which is too slow without optimisation.
    let mut cargo = optimising_cargo();
    cargo.args(["--config", ".ci/long-searches.toml"]);
    let mut build = build_into(cargo, &profile_dir)?;
    build.args(MUTANT_TARGETS).args([
        "--workspace",
        "--features",
        features,
        "--message-format=json-render-diagnostics",
    ]);
    let originals = tempfile::tempdir_in(&profile_dir)?;
    link_programs(&profile_dir, originals.path())?;
    let built = build.stderr(std::process::Stdio::inherit()).output()?;
    ensure!(built.status.success(), "the build with mutants failed");
    for line in String::from_utf8(built.stdout)?.lines() {
        let message: serde_json::Value = serde_json::from_str(line)?;
        let Some(program) = message["executable"].as_str() else {
            continue;
        };
        let target = message["target"]["name"].as_str().unwrap_or_default();
        let name = match message["target"]["kind"][0].as_str() {
            Some("test") => format!("{}-{target}", package(&message)),
            _ => target.to_owned(),
        };
        std::fs::copy(program, mutants_dir.join(name))?;
    }
    link_programs(originals.path(), &profile_dir)?;
    Ok(mutants_dir)
}

/// Makes `to` have exactly those of `OVERWRITTEN` that `from` has.
fn link_programs(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir_all(to.join("examples"))?;
    for name in OVERWRITTEN {
        if to.join(name).exists() {
            std::fs::remove_file(to.join(name))?;
        }
        if from.join(name).exists() {
            std::fs::hard_link(from.join(name), to.join(name))?;
        }
    }
    Ok(())
}

/// Returns an artifact's package name. The package ID omits the name if it equals the directory name.
fn package(message: &serde_json::Value) -> &str {
    let identity = message["package_id"].as_str().unwrap_or_default();
    let (dir, version) = identity.rsplit_once('#').unwrap_or((identity, ""));
    match version.split_once('@') {
        Some((name, _)) => name,
        None => dir.rsplit('/').next().unwrap_or_default(),
    }
}

/// Returns the directory of the profile that this program was built in, such as `target/debug`.
fn profile_dir() -> Result<PathBuf> {
    let own = std::env::current_exe()?;
    let dir = own
        .ancestors()
        .find(|path| path.ends_with("debug") || path.ends_with("release"));
    Ok(dir
        .context("the test does not run from a target folder")?
        .to_path_buf())
}

fn build() -> Result<PathBuf> {
    if let Some(dir) = std::env::var_os("MILLRACE_TEST_BINARIES") {
        return Ok(PathBuf::from(dir));
    }
    let profile_dir = profile_dir()?;
    let mut build = build_into(as_from_shell(Path::new(env!("CARGO"))), &profile_dir)?;
    if profile_dir.ends_with("debug") {
        // Selecting a test enables the features of the dev-dependencies, so this finds what `cargo test` has built.
        build.args(["--bins", "--test=tidy"]);
    } else {
        build.arg("--package=millrace");
    }
    ensure!(build.status()?.success(), "the build of the binaries failed");
    Ok(profile_dir)
}

/// Returns a `cargo build` whose output goes to `profile_dir`.
fn build_into(mut cargo: Command, profile_dir: &Path) -> Result<Command> {
    let target = profile_dir
        .parent()
        .context("the profile's folder has no parent")?;
    cargo.args(["build", "--quiet"]).env("CARGO_TARGET_DIR", target);
    if profile_dir.ends_with("release") {
        cargo.arg("--release");
    }
    Ok(cargo)
}

fn as_from_shell(cargo: &Path) -> Command {
    let mut command = Command::new(cargo);
    command.current_dir(workspace());
    // Cargo sets these for the test run; the nested build must look like one from a shell, or it rebuilds.
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("CARGO_PKG_")) {
        command.env_remove(name);
    }
    command
        .env_remove("CARGO_MANIFEST_DIR")
        .env_remove("CARGO_MANIFEST_PATH");
    command
}
