//! The schema registry with outside serializers and judges, under failovers, and at size.
#![cfg(feature = "nightly")]

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use harness::apache_kafka;
use harness::clients::run;
use harness::cluster::{Cluster, broker};
use harness::tools::toolchains::{clients, go_program, node_program, python};
use host::{Entropy as _, OsEntropy};

use super::fixture::{RegistryCluster, promote_standby, register_through_failovers};
use super::speed;
use crate::report::Report;

/// What every client writes, as `millrace consume --decode` prints it.
const ORDERS: &str =
    "{\"id\":1,\"price\":{\"cents\":100}}\n{\"id\":2,\"price\":{\"cents\":200},\"note\":\"gift\"}\n";

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    report.check("serializers: Python", || {
        let mut program = Command::new(python("schemas")?);
        program.arg(clients().join("python/serializers.py"));
        serializers("python", program)
    });
    report.check("serializers: Go", || {
        serializers("go", Command::new(go_program("go-serializers")?))
    });
    report.check("serializers: Node", || {
        serializers("node", node_program("serializers.js")?)
    });
    report.check("judge: Avro", || {
        let jars = apache_kafka::cache()?.join("avro");
        apache_kafka::fetch_project("tests/harness/client-programs/avro/pom.xml", &jars, &[])?;
        let source = clients().join("avro/Judge.java");
        judge(
            "AVRO",
            10_000,
            &[
                "java",
                "-cp",
                &format!("{}/*", jars.display()),
                &source.to_string_lossy(),
            ],
        )
    });
    report.check("judge: Protobuf", || judge("PROTOBUF", 3000, &[]));
    report.check("judge: JSON Schema", || judge("JSON", 6000, &[]));
    report.check("failovers", || {
        let schemas = register_through_failovers(Cluster::builder().production_timers(), 20, 20)?;
        Ok(format!(
            "20 clients, 20 kills of the leader: each of {schemas} acknowledged schemas kept its one ID"
        ))
    });
    report.check("mirror", || {
        promote_standby(3, 200).map(|()| "200 IDs are the same before and after the promotion".to_owned())
    });
    report.check("speed: 100,000 schemas", speed::many_schemas);
    report.check("speed: validation", speed::validation);
}

/// Runs a client on topics that validate their records, and then decodes what it wrote.
fn serializers(language: &str, mut program: Command) -> Result<String> {
    let builder = Cluster::builder()
        .brokers(3)
        .set("group.initial.rebalance.delay.ms", 0);
    let registry = RegistryCluster::start(builder, "PLAINTEXT")?;
    let topics = ["avro", "json", "protobuf"].map(|format| format!("{language}-{format}"));
    for topic in &topics {
        registry.millrace(&format!(
            "topic create {topic} --partitions 1 --config confluent.value.schema.validation=true"
        ))?;
    }
    let schemas = clients().join("schemas");
    compile_descriptors(&schemas, registry.cluster.dir())?;
    program.args([
        registry.cluster.bootstrap(),
        format!("http://{}", registry.addresses[&broker(1)]),
    ]);
    program.arg(schemas).arg(registry.cluster.dir());
    run(program, &[])?;
    for topic in &topics {
        let decoded = registry.millrace(&format!(
            "consume {topic} --from-beginning --exit-at-end --decode"
        ))?;
        ensure!(decoded.replace(' ', "") == ORDERS, "{topic}: {decoded}");
        let latest = registry
            .connect(broker(2))?
            .get(&format!("/subjects/{topic}-value/versions/latest"))?;
        ensure!(
            latest["version"] == 2 && latest["references"].is_array(),
            "{latest}"
        );
    }
    Ok("two versions with a reference, in all three formats".to_owned())
}

fn compile_descriptors(schemas: &Path, output: &Path) -> Result<()> {
    for version in ["v1", "v2"] {
        let mut protoc = Command::new(python("schemas")?);
        protoc.current_dir(schemas).args([
            "-m",
            "grpc_tools.protoc",
            "--include_imports",
            "-I",
            version,
            "-I",
            ".",
            "order.proto",
            "-o",
        ]);
        protoc.arg(output.join(format!("{version}.binpb")));
        run(protoc, &[])?;
    }
    Ok(())
}

fn judge(format: &str, pairs: usize, judge_command: &[&str]) -> Result<String> {
    let registry = RegistryCluster::with_brokers(1)?;
    let seed = OsEntropy.below(1_000_000);
    let mut program = Command::new(python("schemas")?);
    program.arg(clients().join("python/schema_judges.py"));
    program
        .args([
            &registry.addresses[&broker(1)],
            format,
            &pairs.to_string(),
            &seed.to_string(),
        ])
        .args(judge_command);
    Ok(format!(
        "{} (seed {seed})",
        String::from_utf8(run(program, &[])?)?.trim_end()
    ))
}
