//! The Kubernetes cluster that `kubectl` targets, and user-supplied hooks for what `kubectl` cannot do.
#![cfg(feature = "nightly")]

use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};
use harness::binaries::programs;
use harness::tools::chart;
use harness::{clients, wait};
use serde_json::Value;

use crate::packages::programs::make_image;

/// Only a broken step takes longer than this.
pub const TIMEOUT: Duration = Duration::from_secs(240);

/// The images that the cluster's nodes can run.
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
    /// Builds the images and publishes them to the nodes.
    pub fn prepare() -> Result<(KubeCluster, String)> {
        let kube = KubeCluster {
            image: publish_image("first", &programs()?)?,
            next_image: publish_image("next", &programs()?)?,
            tools_image: publish_image("tools", &[std::env::current_exe()?])?,
        };
        Ok((kube, "built and published".to_owned()))
    }
}

/// Builds an image of these programs and publishes it to the nodes. Returns its name.
pub fn publish_image(tag: &str, programs: &[PathBuf]) -> Result<String> {
    let publish = Hook::named("PUBLISH")?;
    let repository =
        std::env::var("MILLRACE_ACCEPTANCE_REPOSITORY").unwrap_or_else(|_| "localhost/millrace".into());
    let name = format!(
        "{repository}:test-{}-{tag}",
        SystemTime::UNIX_EPOCH.elapsed()?.as_secs()
    );
    let archive = make_image(&name, programs)?;
    publish.run(&[&archive.path().to_string_lossy(), &name])?;
    Ok(name)
}

/// A shell command from a `MILLRACE_ACCEPTANCE_…` variable.
pub struct Hook(String);

impl Hook {
    /// Reads the hook with this name.
    pub fn named(name: &str) -> Result<Hook> {
        let name = format!("MILLRACE_ACCEPTANCE_{name}");
        let line = std::env::var(&name).with_context(|| format!("{name} is needed: see tests/README.md"));
        line.map(Hook)
    }

    /// Runs the hook with `arguments` as `$1` and so on.
    pub fn run(&self, arguments: &[&str]) -> Result<()> {
        let mut command = Command::new("sh");
        command.args(["-c", &self.0, "sh"]).args(arguments);
        clients::run(command, &[]).map(drop)
    }
}

/// Returns true if resources should be kept for inspection.
pub fn should_keep() -> bool {
    std::env::var_os("MILLRACE_TEST_KEEP").is_some()
}

/// A namespace owned by the suite, deleted with its contents on drop.
pub struct Namespace(pub String);

impl Namespace {
    /// Creates a namespace. Fails if it exists, because the suite does not own it then.
    pub fn create(name: &str) -> Result<Namespace> {
        let mut create = chart::tool("kubectl")?;
        create.args(["create", "namespace", name]);
        clients::run(create, &[])?;
        Ok(Namespace(name.to_owned()))
    }

    /// Builds a `kubectl` command in this namespace from a line of arguments.
    pub fn command(&self, line: &str) -> Result<Command> {
        let mut command = chart::tool("kubectl")?;
        command
            .args(["--namespace", &self.0])
            .args(line.split_whitespace());
        Ok(command)
    }

    /// Runs `kubectl` and returns its output.
    pub fn kubectl(&self, line: &str) -> Result<String> {
        self.kubectl_with_input(line, "")
    }

    /// Runs `kubectl` with `input` on stdin.
    pub fn kubectl_with_input(&self, line: &str, input: impl ToString) -> Result<String> {
        let output = clients::run(self.command(line)?, input.to_string().as_bytes())?;
        Ok(String::from_utf8(output)?.trim().to_owned())
    }

    /// Deletes objects that a StatefulSet creates again, and waits until the old ones are gone. `kubectl` itself can mistake
    /// a new object for the old one of its name, and then waits for ever.
    pub fn delete_recreated(&self, objects: &str, options: &str) -> Result<()> {
        let get_uids = format!("get {objects} --ignore-not-found -o jsonpath={{..metadata.uid}}");
        let old_uids = self.kubectl(&get_uids)?;
        self.kubectl(&format!("delete {objects} {options} --wait=false"))?;
        until("the deleted objects are gone", || {
            let uids = self.kubectl(&get_uids)?;
            for uid in old_uids.split_whitespace() {
                ensure!(!uids.contains(uid), "{uid} of {objects} still exists");
            }
            Ok(())
        })
    }

    /// Gets an object or a list as JSON.
    pub fn get(&self, what: &str) -> Result<Value> {
        Ok(self.kubectl(&format!("get {what} -o json"))?.parse()?)
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        if !should_keep() {
            // If the deletion fails, the next run reports the leftover.
            let _ = self.kubectl(&format!("delete namespace {} --timeout=120s", self.0));
        }
    }
}

/// Polls until success, slowly enough that `kubectl` does not starve the cluster of CPU.
pub fn until<T>(what: &str, mut poll: impl FnMut() -> Result<T>) -> Result<T> {
    wait::until(what, TIMEOUT, || {
        poll().inspect_err(|_| wait::sleep(Duration::from_millis(400)))
    })
}
