//! `kubernetes locate`: the keys of a node that only Kubernetes knows, and only once its pod has a machine.
//!
//! Must not: give up. A container that ends waits longer each time, and a load balancer may take minutes.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use host::{OsDisk, replace_file};
use ids::properties::render_property;
use metadata::config::format_host_port;

use super::addresses::{host_of, node_of, parse_pod_name, port_of, replicas_of};
use super::api::{KubeApi, secret_entry};
use crate::commands::certificates::certificate::CertificateInfo;
use crate::commands::certificates::san::SubjectAltName;
use crate::error::CliError;
use crate::terminal::progress::WaitReporter;
use crate::terminal::{eprint, print};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Options of `locate`.
#[derive(Debug, Args)]
pub struct LocateArgs {
    /// The node's pod.
    #[arg(long, value_name = "NAME")]
    pod: String,
    /// The file for the node's --config.
    #[arg(long, value_name = "FILE")]
    to: PathBuf,
    /// An entry of controller.quorum.voters for each pod that its StatefulSet has now, with {ordinal} for its number. With a
    /// list from before the quorum grew, a controller on an empty volume might found a second one.
    #[arg(long, value_name = "ID@HOST:PORT")]
    voter: Option<String>,
    /// The label of the pod's machine that is its broker.rack.
    #[arg(long, value_name = "LABEL")]
    rack_label: Option<String>,
    /// The Service that leads to its listener EXTERNAL.
    #[arg(long, value_name = "NAME")]
    service: Option<String>,
    /// Its other advertised.listeners.
    #[arg(long, value_name = "LISTENER", value_delimiter = ',', requires = "service")]
    advertised: Vec<String>,
    /// What clients dial, in place of the address of the Service.
    #[arg(long, requires = "service")]
    host: Option<SubjectAltName>,
    /// Wait until the certificate in this Secret names the address: clients do not try again after a wrong one.
    #[arg(long, value_name = "SECRET", requires = "service")]
    certified_by: Option<String>,
}

/// Writes the keys as soon as they are known.
pub async fn run(api: &impl KubeApi, args: &LocateArgs) -> Result<(), CliError> {
    let mut progress = WaitReporter::start();
    let lines = loop {
        match property_lines(api, args).await {
            Ok(lines) => break lines,
            Err(reason) => progress.maybe_report(&reason),
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    };
    lines.iter().for_each(|line| print(line));
    let text = lines.join("\n");
    // A node starts on a full disk.
    if host::read_config_file(&args.to).is_ok_and(|before| before == text) {
        return Ok(());
    }
    replace_file(&OsDisk, &args.to, text.as_bytes())
        .map_err(|error| CliError::io(&args.to.display().to_string(), &error))
}

/// The lines of the file, or what is still missing.
pub async fn property_lines(api: &impl KubeApi, args: &LocateArgs) -> Result<Vec<String>, String> {
    let mut lines = Vec::new();
    if let Some(voter) = &args.voter {
        let (set, ordinal) = parse_pod_name(&args.pod)?;
        let replicas = replicas_of(api, set).await?;
        if replicas <= ordinal {
            return Err(format!(
                "the StatefulSet {set} has too few replicas to include this pod"
            ));
        }
        let voters: Vec<String> = (0..replicas)
            .map(|ordinal| voter.replace("{ordinal}", &ordinal.to_string()))
            .collect();
        lines.push(render_property("controller.quorum.voters", &voters.join(",")));
    }
    if let Some(service) = &args.service {
        let mut listeners = args.advertised.clone();
        listeners.push(format!(
            "EXTERNAL://{}",
            external_address(api, service, args).await?
        ));
        lines.push(render_property("advertised.listeners", &listeners.join(",")));
    }
    if let Some(label) = &args.rack_label {
        let node = node_of(api, &args.pod).await?;
        let node = node.ok_or_else(|| format!("cannot find the Kubernetes node of the pod {}", args.pod))?;
        match node["metadata"]["labels"][label].as_str() {
            Some(rack) => lines.push(render_property("broker.rack", rack)),
            None => eprint(&format!(
                "this Kubernetes node has no label {label}, so the broker has no rack"
            )),
        }
    }
    Ok(lines)
}

async fn external_address(api: &impl KubeApi, name: &str, args: &LocateArgs) -> Result<String, String> {
    let missing = || {
        format!("the Service {name} has no address yet; run `kubectl describe service {name}` for the cause")
    };
    let service = api.get("services", name).await?.ok_or_else(missing)?;
    let host = match &args.host {
        Some(host) => host.clone(),
        None => host_of(api, &service).await?.ok_or_else(missing)?,
    };
    if let Some(name) = &args.certified_by {
        let secret = api.get("secrets", name).await?.unwrap_or_default();
        let certificate = CertificateInfo::parse_pem(&secret_entry(&secret, "tls.crt").unwrap_or_default());
        if !certificate.is_ok_and(|(certificate, _)| certificate.sans.contains(&host)) {
            return Err(format!(
                "the certificate in the Secret {name} does not include {host} yet; see the log of the \
                 pod that manages the Secrets"
            ));
        }
    }
    Ok(format_host_port(
        &host.to_string(),
        port_of(&service).ok_or_else(missing)?,
    ))
}
