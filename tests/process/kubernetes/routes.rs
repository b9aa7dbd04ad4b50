//! External access through TLSRoutes. Kubernetes validates them with Gateway API's own CRD, and HAProxy on this machine
//! takes the place of the Gateway. This machine must be able to reach the addresses of Services.
#![cfg(feature = "nightly")]

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::net::{TcpListener, TcpStream};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use harness::client_config::ConnectionConfig;
use harness::clients;
use harness::cluster::hosts_file::{HostsFile, with_hosts_file};
use harness::process::Process;
use harness::tools::{chart, kcat};
use serde_json::{Value, json};

use super::helm;
use super::kube_cluster::{KubeCluster, Namespace, until};
use super::variants::HelmRelease;

/// The Go module that has the CRD.
const GATEWAY_API: &str = "sigs.k8s.io/gateway-api@v1.5.1";
const BOOTSTRAP_HOST: &str = "kafka.millrace.test";

/// Reaches every broker through one port, before and after a scale-up.
pub fn one_port(kube: &KubeCluster) -> Result<String> {
    let release = HelmRelease::in_namespace("routes")?;
    ensure_crd(&release.namespace)?;
    let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
    let mut values = chart::values("laptop.yaml")?;
    values["broker"]["replicas"] = json!(3);
    values["external"] = json!({
        "type": "TLSRoute",
        "host": "kafka-{id}.millrace.test",
        "tlsRoute": {
            "parentRefs": [{ "name": "edge", "namespace": "gateways", "sectionName": "kafka" }],
            "port": port,
            "bootstrapHost": BOOTSTRAP_HOST,
        },
    });
    release.install(kube, values)?;
    let before = reach_brokers(&release, port, 3)?;
    helm::scale(&release.namespace, [1, 4])?;
    Ok(format!(
        "{before}\nafter a scale-up: {}",
        reach_brokers(&release, port, 4)?
    ))
}

/// Installs the CRD unless the cluster has one.
fn ensure_crd(namespace: &Namespace) -> Result<()> {
    let crd = "crd/tlsroutes.gateway.networking.k8s.io";
    if namespace
        .kubectl(&format!("get {crd} --ignore-not-found"))?
        .is_empty()
    {
        let mut download = Command::new("go");
        download.args(["mod", "download", "-json", GATEWAY_API]);
        let module: Value = serde_json::from_slice(&clients::run(download, &[])?)?;
        let dir = module["Dir"].as_str().context("the module has no folder")?;
        let text = fs::read_to_string(format!(
            "{dir}/config/crd/standard/gateway.networking.k8s.io_tlsroutes.yaml"
        ))?;
        namespace.kubectl_with_input("create -f -", text)?;
    }
    until("the CRD is served", || namespace.kubectl("get tlsroutes")).map(drop)
}

/// Writes and reads a partition on each broker with kcat, which verifies the host names.
fn reach_brokers(release: &HelmRelease, port: u16, brokers: usize) -> Result<String> {
    let files = tempfile::tempdir()?;
    let hosts = HostsFile::create_in(files.path())?;
    let config = files.path().join("haproxy.cfg");
    fs::write(&config, proxy_config(&release.namespace, port, &hosts)?)?;
    let mut haproxy = Command::new("haproxy");
    haproxy.arg("-f").arg(&config);
    let _proxy = Process::start(haproxy, &files.path().join("haproxy.log"))?;
    until("the proxy listens", || {
        Ok(TcpStream::connect(("127.0.0.1", port))?)
    })?;

    let topic = format!("outside-{brokers}");
    let create = format!(
        "exec millrace-broker-0 -- millrace topic create {topic} --partitions {}",
        2 * brokers
    );
    release.namespace.kubectl(&create)?;
    let bootstrap = format!("{BOOTSTRAP_HOST}:{port}");
    let client_config = release.client_config(&bootstrap, "millrace-admin", "millrace-trust")?;
    let run =
        |line: &str, input: &str| run_kcat(&hosts, &client_config, &format!("-t {topic} {line}"), input);
    let metadata: Value = until("the bootstrap route works", || Ok(run("-L -J", "")?.parse()?))?;
    let advertised = metadata["brokers"].as_array().context("no brokers")?;
    for broker in advertised {
        ensure!(
            broker["name"] == format!("kafka-{}.millrace.test:{port}", broker["id"]),
            "{broker}"
        );
    }
    for partition in 0..2 * brokers {
        run(&format!("-P -p {partition}"), "one\n")?;
    }
    let records = run("-C -e -q -J", "")?;
    let sender = |line: &str| {
        line.parse::<Value>()?["broker"]
            .as_u64()
            .context("a record without a broker")
    };
    let senders = records.lines().map(sender).collect::<Result<BTreeSet<_>>>()?;
    ensure!(
        records.lines().count() == 2 * brokers && senders.len() == brokers,
        "{records}"
    );
    Ok(format!(
        "kcat begins at {bootstrap}, and writes to and reads from brokers {senders:?} at that port"
    ))
}

fn run_kcat(hosts: &HostsFile, client_config: &ConnectionConfig, line: &str, input: &str) -> Result<String> {
    let mut kcat = kcat::command(client_config);
    kcat.args(["-X", "ssl.endpoint.identification.algorithm=https"]);
    kcat.args(line.split(' '));
    let output = clients::run(with_hosts_file(hosts.file(), &kcat), input.as_bytes())?;
    Ok(String::from_utf8(output)?)
}

/// Translates the routes into a configuration of HAProxy, and points their host names at it.
fn proxy_config(namespace: &Namespace, port: u16, hosts: &HostsFile) -> Result<String> {
    let mut frontend = format!(
        "global\n maxconn 100\ndefaults\n mode tcp\n timeout connect 5s\n timeout client 1m\n timeout server 1m\n\
         frontend gateway\n bind 127.0.0.1:{port}\n tcp-request inspect-delay 5s\n \
         tcp-request content accept if {{ req.ssl_hello_type 1 }}\n"
    );
    let mut backends = String::new();
    for route in namespace.get("tlsroutes")?["items"]
        .as_array()
        .context("a list")?
    {
        let host = route["spec"]["hostnames"][0]
            .as_str()
            .context("a route without a host")?;
        let backend = &route["spec"]["rules"][0]["backendRefs"][0];
        let service = backend["name"].as_str().context("a route without a Service")?;
        let address = namespace.kubectl(&format!("get service {service} -o jsonpath={{.spec.clusterIP}}"))?;
        hosts.resolve(host, "127.0.0.1")?;
        writeln!(frontend, " use_backend {service} if {{ req.ssl_sni -i {host} }}")?;
        writeln!(
            backends,
            "backend {service}\n server service {address}:{}",
            backend["port"]
        )?;
    }
    Ok(frontend + &backends)
}
