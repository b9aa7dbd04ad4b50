//! The cluster that `kubectl` speaks to, and what no `kubectl` can do to it: commands of whoever runs the show do that.

use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};
use serde_json::Value;

use crate::acceptance::at_most;
use crate::binaries::{binary, workspace};
use crate::{chart, clients, wait};

/// Nothing takes longer, unless it is broken.
pub const TIMEOUT: Duration = Duration::from_secs(240);

/// The images that its machines can start.
#[derive(Clone)]
pub struct KubeCluster {
    /// Millrace.
    pub image: String,
    /// The same programs under another tag.
    pub next_image: String,
    /// This program.
    pub tools_image: String,
}

impl KubeCluster {
    /// Makes the images, and brings them to the machines.
    pub fn prepare() -> Result<(KubeCluster, String)> {
        let publish = Hook::named("PUBLISH")?;
        let repository =
            std::env::var("MILLRACE_SHOW_REPOSITORY").unwrap_or_else(|_| "localhost/millrace".into());
        let run = SystemTime::UNIX_EPOCH.elapsed()?.as_secs();
        let archive = tempfile::NamedTempFile::new()?;
        let make = |tag: &str, programs: &[PathBuf]| {
            let name = format!("{repository}:show-{run}-{tag}");
            let mut make = Command::new(workspace().join("deploy/image/make"));
            make.args(["--name", &name, "--to"]).arg(archive.path());
            for program in programs {
                make.arg("--program").arg(program);
            }
            clients::run(make, &[])?;
            publish.run(&[&archive.path().to_string_lossy(), &name])?;
            anyhow::Ok(name)
        };
        let programs = [
            binary("millrace")?,
            binary("millrace-broker")?,
            binary("millrace-controller")?,
        ];
        let kube = KubeCluster {
            tools_image: make("tools", &[std::env::current_exe()?])?,
            next_image: make("next", &programs)?,
            image: make("first", &programs)?,
        };
        let megabytes = at_most("MB", archive.path().metadata()?.len() as f64 / 1e6, &30.0)?;
        Ok((kube, format!("{megabytes:.1} MB compressed")))
    }
}

/// A line for `sh` in a variable `MILLRACE_SHOW_…`.
pub struct Hook(String);

impl Hook {
    /// The one of this name.
    pub fn named(name: &str) -> Result<Hook> {
        let name = format!("MILLRACE_SHOW_{name}");
        let line = std::env::var(&name).with_context(|| format!("{name} is needed: see tests/README.md"));
        line.map(Hook)
    }

    /// Runs it with these as `$1` and so on.
    pub fn run(&self, arguments: &[&str]) -> Result<()> {
        let mut command = Command::new("sh");
        command.args(["-c", &self.0, "sh"]).args(arguments);
        clients::run(command, &[]).map(drop)
    }
}

/// Whether what was made stays, to be looked at.
pub fn should_keep() -> bool {
    std::env::var_os("MILLRACE_TEST_KEEP").is_some()
}

/// A namespace of the show's own, which goes with all that is in it.
pub struct Namespace(pub String);

impl Namespace {
    /// A new one; one of that name that is there already is somebody else's.
    pub fn create(name: &str) -> Result<Namespace> {
        let mut create = chart::tool("kubectl")?;
        create.args(["create", "namespace", name]);
        clients::run(create, &[])?;
        Ok(Namespace(name.to_owned()))
    }

    /// `kubectl` in it, with the words of a line.
    pub fn command(&self, line: &str) -> Result<Command> {
        let mut command = chart::tool("kubectl")?;
        command
            .args(["--namespace", &self.0])
            .args(line.split_whitespace());
        Ok(command)
    }

    /// What that prints.
    pub fn kubectl(&self, line: &str) -> Result<String> {
        self.kubectl_with_input(line, "")
    }

    /// The same with an input.
    pub fn kubectl_with_input(&self, line: &str, input: impl ToString) -> Result<String> {
        let output = clients::run(self.command(line)?, input.to_string().as_bytes())?;
        Ok(String::from_utf8(output)?.trim().to_owned())
    }

    /// An object, or a list of them.
    pub fn get(&self, what: &str) -> Result<Value> {
        Ok(self.kubectl(&format!("get {what} -o json"))?.parse()?)
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        if !should_keep() {
            // The next run says so if it is still there.
            let _ = self.kubectl(&format!("delete namespace {} --timeout=120s", self.0));
        }
    }
}

/// Asks until there is an answer, at a pace at which `kubectl` leaves the processor to the cluster.
pub fn until<T>(what: &str, mut poll: impl FnMut() -> Result<T>) -> Result<T> {
    wait::until(what, TIMEOUT, || {
        poll().inspect_err(|_| wait::sleep(Duration::from_millis(400)))
    })
}
