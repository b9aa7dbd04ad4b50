//! The exercises of a Kafka course, in the image and with Apache Kafka.
#![cfg(feature = "nightly")]

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use harness::apache_kafka;

use super::exercises::{self, Keys, System};
use super::podman::Image;

pub struct ApacheKafka;

pub fn check(system: &dyn System) -> Result<String> {
    Ok(format!(
        "{} commands print what was recorded",
        exercises::check(system)?
    ))
}

impl System for Image {
    fn node(&self, keys: Keys, _dir: &Path) -> Result<Command> {
        let mut podman = Command::new("podman");
        podman.args(["run", "--rm", "--network=host"]);
        podman.args(
            exercises::variables(&keys)
                .iter()
                .map(|(name, value)| format!("--env={name}={value}")),
        );
        podman.arg(&self.name);
        Ok(podman)
    }

    fn shell(&self, script: &str) -> Result<Command> {
        let mut podman = Command::new("podman");
        podman.args([
            "run",
            "--rm",
            "--network=host",
            &self.name,
            "bash",
            "-c",
            script,
            "exercises",
        ]);
        Ok(podman)
    }
}

impl System for ApacheKafka {
    fn node(&self, mut keys: Keys, dir: &Path) -> Result<Command> {
        let data = dir.join("data");
        keys.push(("log.dirs", data.display().to_string()));
        let properties = dir.join("server.properties");
        std::fs::write(
            &properties,
            String::from_iter(keys.iter().map(|(key, value)| format!("{key}={value}\n"))),
        )?;
        let jars = apache_kafka::jars()?;
        apache_kafka::format(&jars, &properties, &data)?;
        Ok(apache_kafka::node_command(&jars, &properties))
    }

    fn shell(&self, script: &str) -> Result<Command> {
        let java = format!(
            "java -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp '{}/*'",
            apache_kafka::jars()?.display()
        );
        Ok(exercises::shell_with_tools(script, |_, class| {
            format!("{java} org.apache.kafka.tools.{class}")
        }))
    }
}
