//! `kubernetes locate`: writes the node settings that only Kubernetes knows, and only once the pod is scheduled.
//!
//! This module must not give up. Kubernetes backs off longer after each container exit, and a load balancer can take
//! minutes.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use cli_io::terminal::progress::WaitReporter;
use config::{ReplicaSelector, format_host_port};
use host::replace_private_file;
use ids::properties::render_property;

use super::addresses::{host_of, node_of, parse_pod_name, port_of, replicas_of};
use super::api::{KubeApi, secret_entry};
use super::credentials::{admin_password, initial_credential};
use super::dns::{self, DnsArgs};
use crate::certificates::certificate::CertificateInfo;
use crate::certificates::san::SubjectAltName;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Options of `locate`.
#[derive(Debug, Args)]
pub struct LocateArgs {
    /// Name of the node's pod.
    #[arg(long, value_name = "NAME")]
    pod: String,
    /// File to write, for the node's --config.
    #[arg(long, value_name = "FILE")]
    to: PathBuf,
    /// Template for the controller.quorum.voters entry of each current pod of the StatefulSet, with {ordinal} for the
    /// pod's number. With a list from before the quorum grew, a controller on an empty volume could bootstrap a second
    /// cluster.
    #[arg(long, value_name = "ID@HOST:PORT")]
    voter: Option<String>,
    /// Label of the pod's Kubernetes node to use as broker.rack. A broker with a rack also gets the rack-aware
    /// replica.selector.class.
    #[arg(long, value_name = "LABEL")]
    rack_label: Option<String>,
    /// The Service that exposes the broker's EXTERNAL listener.
    #[arg(long, value_name = "NAME")]
    service: Option<String>,
    /// The broker's other advertised.listeners.
    #[arg(long, value_name = "LISTENER", value_delimiter = ',', requires = "service")]
    advertised: Vec<String>,
    /// Host to advertise to clients instead of the Service's address.
    #[arg(long, requires = "service")]
    host: Option<SubjectAltName>,
    /// Wait until the certificate in this Secret includes the address, because clients do not retry after a certificate
    /// mismatch.
    #[arg(long, value_name = "SECRET", requires = "service")]
    certified_by: Option<String>,
    /// Make this user the first user of a new cluster, with the password in ADMIN_PASSWORD.
    #[arg(long, value_name = "USER")]
    admin: Option<String>,
    #[command(flatten)]
    dns: DnsArgs,
}

/// Waits for the pod's DNS name, and writes the settings as soon as they are known.
pub async fn run(api: &impl KubeApi, args: &LocateArgs) -> Result<(), CliError> {
    // The wait comes first, so that the list of voters is current when the node starts.
    dns::wait(&args.dns).await;
    let mut progress = WaitReporter::start();
    let lines = loop {
        match property_lines(api, args).await {
            Ok(lines) => break lines,
            Err(reason) => progress.maybe_report(&reason),
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    };
    lines.iter().for_each(|line| eprint(line));
    write_file(args, lines)
}

fn write_file(args: &LocateArgs, mut lines: Vec<String>) -> Result<(), CliError> {
    let before = host::read_config_file(&args.to).ok();
    if let Some(user) = &args.admin {
        lines.push(initial_credential(
            user,
            &admin_password()?,
            before.as_deref().unwrap_or_default(),
        ));
    }
    let text = lines.join("\n");
    let path = args.to.display().to_string();
    // Skip an unchanged file, so that a node can start on a full disk.
    if before.as_ref() == Some(&text) {
        return Ok(());
    }
    replace_private_file(&args.to, text.as_bytes()).map_err(|error| match error.kind() {
        ErrorKind::PermissionDenied => CliError::Failed(format!(
            "{path}: {error}; if the storage ignores podSecurityContext.fsGroup, set the chart value \
             ownVolumes=true, or make the pod's user the owner of the volume"
        )),
        _ => CliError::io(&path, &error),
    })
}

/// Returns the lines of the file, or a description of what is still missing.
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
            // Variables and arguments override this file, so a selector that the user sets still applies.
            Some(rack) => lines.extend([
                render_property("broker.rack", rack),
                render_property("replica.selector.class", ReplicaSelector::RACK_AWARE),
            ]),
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
        if !certificate.is_ok_and(|(certificate, _)| covers(&certificate.sans, &host)) {
            return Err(format!(
                "the certificate in the Secret {name} does not include {host} yet; add that name to a \
                 certificate of your own, or else see the log of the pod that issues it"
            ));
        }
    }
    Ok(format_host_port(
        &host.to_string(),
        port_of(&service).ok_or_else(missing)?,
    ))
}

/// Returns true if a client accepts a certificate with these names for `host`. A wildcard stands for one label.
fn covers(names: &[SubjectAltName], host: &SubjectAltName) -> bool {
    if let SubjectAltName::Dns(name) = host
        && let Some((_, domain)) = name.split_once('.')
        && names.contains(&SubjectAltName::Dns(format!("*.{domain}")))
    {
        return true;
    }
    names.contains(host)
}
