//! Prepares the client libraries in `tests/harness/client-programs`, at the versions pinned there. They are downloaded once, into a cache
//! outside the workspace.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::apache_kafka::cache;
use crate::binaries::workspace;

/// Returns the directory of the client programs.
pub fn clients() -> PathBuf {
    workspace().join("tests/harness/client-programs")
}

/// Returns a Python with the libraries that `python/NAME.txt` lists.
pub fn python(name: &str) -> Result<PathBuf> {
    let dir = cache()?.join(name);
    let requirements = clients().join(format!("python/{name}.txt"));
    let (python, installed) = (dir.join("bin/python3"), dir.join("requirements.txt"));
    let text = std::fs::read(&requirements)?;
    if std::fs::read(&installed).is_ok_and(|installed| installed == text) {
        return Ok(python);
    }
    let mut make = Command::new("python3");
    run(
        make.args(["-m", "venv", "--clear"]).arg(&dir),
        "python3 with venv",
    )?;
    let mut install = Command::new(&python);
    run(
        install
            .args(["-m", "pip", "install", "-q", "-r"])
            .arg(&requirements),
        "pip",
    )?;
    std::fs::write(installed, text)?;
    Ok(python)
}

/// Builds the Go program in this directory if needed, and returns its path.
pub fn go_program(name: &str) -> Result<PathBuf> {
    let program = cache()?.join(name);
    let mut build = Command::new("go");
    build.current_dir(clients().join(name));
    run(build.args(["build", "-o"]).arg(&program).arg("."), "Go")?;
    Ok(program)
}

/// Installs the packages of the Node programs if needed, and returns the command that runs one.
pub fn node_program(name: &str) -> Result<Command> {
    let dir = cache()?.join("node");
    std::fs::create_dir_all(&dir)?;
    // Node looks for packages beside the program.
    for file in ["package.json", name] {
        std::fs::copy(clients().join("node").join(file), dir.join(file))?;
    }
    let mut install = Command::new("npm");
    run(
        install
            .args([
                "install",
                "--silent",
                "--no-audit",
                "--no-fund",
                "--ignore-scripts",
            ])
            .current_dir(&dir),
        "npm",
    )?;
    let mut node = Command::new("node");
    node.arg(dir.join(name));
    Ok(node)
}

fn run(command: &mut Command, needed: &str) -> Result<()> {
    let output = command
        .output()
        .with_context(|| format!("{needed} is needed, and is not here"))?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{needed}: {}", error.trim());
    Ok(())
}
