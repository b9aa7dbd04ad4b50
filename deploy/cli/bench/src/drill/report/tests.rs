//! Tests of report evaluation and output, using synthetic steps.

use std::time::Duration;

use super::results::Spread;
use super::*;
use crate::drill::acks::RecordAudit;

/// Builds a report from `(round, gap)` pairs.
fn report(gaps: &[(u16, u64)], records: RecordAudit) -> Report {
    let params = DrillParams {
        drill: "node-loss".to_owned(),
        cluster_id: "<script>".to_owned(),
        controllers: 3,
        brokers: 3,
        partitions: 12,
        records_per_second: 1200,
        goal_ms: Some(2000),
        limit_ms: 30_000,
    };
    let step = |&(round, gap): &(u16, u64)| StepResult {
        round,
        what: "broker 1 killed".to_owned(),
        phases_ms: [(Phase::Gap, gap)].into(),
        events: vec![TimelineEvent {
            at_ms: 5,
            what: "<img src=x>".to_owned(),
        }],
        timeline: vec![
            ThroughputSample {
                at_ms: -100,
                records: 120,
            },
            ThroughputSample { at_ms: 0, records: 0 },
        ],
    };
    Report::new(params, gaps.iter().map(step).collect(), records, None)
}

#[test]
fn round_uses_its_worst_step_and_the_goal_uses_the_worst_round() {
    let report = report(&[(1, 100), (1, 900), (2, 2100), (3, 700)], RecordAudit::default());
    assert_eq!(
        report.summary[&Phase::Gap],
        Spread {
            median_ms: 900,
            worst_ms: 2100
        }
    );
    assert_eq!((report.goal_met, report.passed), (Some(false), true));
    assert!(
        text::lines(&report)
            .iter()
            .any(|line| line.ends_with("2.00 s, MISSED"))
    );
}

#[test]
fn a_lost_record_fails_the_drill() {
    let report = report(
        &[(1, 100)],
        RecordAudit {
            acknowledged: 9,
            lost: 1,
            ..RecordAudit::default()
        },
    );
    assert!(!report.passed && report.failures[0].contains("1 are LOST"));
}

#[test]
fn regression_must_exceed_both_20_percent_and_the_tolerance() {
    let passes = |before, now| {
        let json = serde_json::to_string(&report(&[(1, before)], RecordAudit::default())).unwrap();
        let mut now = report(&[(1, now)], RecordAudit::default());
        now.compare(
            &Baseline::parse(&json, "node-loss").unwrap(),
            Duration::from_millis(300),
        );
        now.passed
    };
    assert_eq!(
        [
            passes(100, 400),
            passes(100, 401),
            passes(9000, 10_800),
            passes(9000, 10_801)
        ],
        [true, false, true, false]
    );
}

#[test]
fn baseline_accepts_shell_encodings_and_must_match_the_drill() {
    let json = serde_json::to_string_pretty(&report(&[(1, 100)], RecordAudit::default())).unwrap();
    let windows = format!("\u{feff}{}", json.replace('\n', "\r\n"));
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let dir = tempfile::tempdir().unwrap();
    let read = |bytes: &[u8], drill| {
        let path = dir.path().join("baseline");
        replace_file(&OsDisk, &path, bytes).unwrap();
        Baseline::read(&path, drill)
            .map(drop)
            .map_err(|reason| reason.to_string())
    };
    assert_eq!(
        [read(windows.as_bytes(), "node-loss"), read(&utf16, "node-loss")],
        [Ok(()), Ok(())]
    );
    assert!(
        read(json.as_bytes(), "roll")
            .unwrap_err()
            .contains("not from roll")
    );
    assert!(read(b"round 1 of 1", "roll").unwrap_err().contains("--json"));
}

#[test]
fn html_report_escapes_text_from_the_cluster() {
    let page = html::page(&report(&[(1, 100)], RecordAudit::default()));
    assert!(!page.contains("<script") && !page.contains("<img") && page.contains("&lt;img"));
    assert_eq!(page.matches("<circle").count(), 3);
    assert!(!html::page(&report(&[], RecordAudit::default())).contains("NaN"));
}
