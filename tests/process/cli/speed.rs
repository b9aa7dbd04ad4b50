//! Times `millrace produce` and `consume` beside kcat. A check fails only if records are missing, not on a time.
#![cfg(feature = "nightly")]

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Result, ensure};
use harness::binaries::binary;
use harness::cluster::Cluster;
use harness::tools::comparison::median;

use crate::report::Report;

const RECORDS: usize = 1_000_000;
const RECORD_BYTES: usize = 1024;
const ROUNDS: usize = 3;

/// The same work as shell commands of both programs. Each consumer's records are counted.
struct Job {
    name: &'static str,
    millrace: &'static str,
    kcat: &'static str,
}

const JOBS: [Job; 3] = [
    Job {
        name: "produce",
        millrace: r#""$MILLRACE" produce -b "$BOOTSTRAP" millrace <"$INPUT""#,
        kcat: r#"kcat -P -b "$BOOTSTRAP" -t kcat <"$INPUT""#,
    },
    Job {
        name: "consume",
        millrace: r#"[ "$("$MILLRACE" consume -b "$BOOTSTRAP" kcat --from-beginning -e | wc -l)" = "$RECORDS" ]"#,
        kcat: r#"[ "$(kcat -C -b "$BOOTSTRAP" -t millrace -c "$RECORDS" -e -q | wc -l)" = "$RECORDS" ]"#,
    },
    Job {
        name: "consume as JSON",
        millrace: r#"[ "$("$MILLRACE" consume -b "$BOOTSTRAP" kcat --from-beginning -e --json | wc -l)" = "$RECORDS" ]"#,
        kcat: r#"[ "$(kcat -C -b "$BOOTSTRAP" -t millrace -c "$RECORDS" -e -q -J | wc -l)" = "$RECORDS" ]"#,
    },
];

/// Runs the comparison as one check.
pub fn checks(report: &mut Report) {
    report.check("speed of the CLI", compare);
}

fn compare() -> Result<String> {
    let dir = tempfile::tempdir()?;
    let input = dir.path().join("records.jsonl");
    write_input(&input)?;
    let mut rounds = Vec::new();
    for round in 0..ROUNDS {
        rounds.push(run_round(&input, round)?);
    }
    let row = |(index, job): (usize, &Job)| {
        let [millrace, kcat] = [0, 1].map(|program| median(rounds.iter().map(|round| round[index][program])));
        let ratio = kcat / millrace;
        format!(
            "{}: {millrace:.1} s, kcat {kcat:.1} s, {ratio:.1} times as fast",
            job.name
        )
    };
    Ok(Vec::from_iter(JOBS.iter().enumerate().map(row)).join("\n"))
}

/// Returns the seconds of `millrace` and of kcat for each job. The programs take turns at going first.
fn run_round(input: &Path, round: usize) -> Result<Vec<[f64; 2]>> {
    let cluster = Cluster::builder().start()?;
    let time = |script: &str| -> Result<f64> {
        let started = Instant::now();
        let output = Command::new("sh")
            .args(["-c", script])
            .env("MILLRACE", binary("millrace")?)
            .env("BOOTSTRAP", cluster.bootstrap())
            .env("INPUT", input)
            .env("RECORDS", RECORDS.to_string())
            .output()?;
        ensure!(output.status.success(), "{script}: {output:?}");
        Ok(started.elapsed().as_secs_f64())
    };
    for topic in ["millrace", "kcat"] {
        time(&format!(
            r#""$MILLRACE" topic create -b "$BOOTSTRAP" {topic} --partitions 6"#
        ))?;
    }
    let mut jobs = Vec::new();
    for job in &JOBS {
        let mut seconds = [0.0; 2];
        for program in [round % 2, 1 - round % 2] {
            seconds[program] = time([job.millrace, job.kcat][program])?;
        }
        jobs.push(seconds);
    }
    Ok(jobs)
}

/// Writes JSON documents, because their quotes are the work of the JSON output.
fn write_input(path: &Path) -> Result<()> {
    let item = r#"{"sku":"A-20417","quantity":3,"currency":"EUR","state":"shipped"}"#;
    let items = vec![item; RECORD_BYTES / (item.len() + 1)].join(",");
    let mut file = BufWriter::new(File::create(path)?);
    for order in 0..RECORDS {
        writeln!(file, r#"{{"order":{order},"items":[{items}]}}"#)?;
    }
    Ok(file.into_inner()?.sync_all()?)
}
