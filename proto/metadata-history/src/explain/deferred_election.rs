//! Explains a partition whose election waits for its replicas' logs after a metadata rollback.

use ids::BrokerId;
use metadata::image::{Image, Partition};
use metadata::rollback::{LogReport, ReportedLogs};

use super::explanation::{Explanation, Finding, Health, format_list};

/// Explains the partition called `name`.
pub(super) fn explain(image: &Image, name: &str, state: &Partition, reported: &ReportedLogs) -> Explanation {
    let text = format!(
        "{name} has no leader, because the metadata was rolled back and its ISR may be outdated; the election waits \
         until a replica with all committed records is sure to have reported its log"
    );
    let mut explanation = Explanation::new(Health::Down, Finding::new(text, None));
    let causes = state.replicas.iter().map(|id| describe_report(*id, reported));
    explanation
        .causes
        .extend(causes.map(|text| Finding::new(text, None)));
    let silent: Vec<BrokerId> = (state.replicas.iter().copied())
        .filter(|id| !reported.contains_key(id))
        .collect();
    let unreadable = reported
        .iter()
        .find(|(_, report)| **report == LogReport::Unreadable);
    let fallback =
        format!("`millrace partition recover {name} --preview` shows what an unclean election would lose");
    let start = match (silent.as_slice(), unreadable) {
        ([], Some((id, _))) => {
            format!("repair the disk of broker {id} and restart it; the broker has logged the error")
        }
        ([], None) => "start the brokers that are down, one of which may have the log".to_owned(),
        ([one], _) => format!("start broker {one} if it is down"),
        (several, _) => format!("start brokers {} if they are down", format_list(several)),
    };
    let accept = if image.rollback.last.is_some_and(|last| last.is_accepted) {
        ""
    } else {
        "; if the controllers reject a broker, run `millrace metadata restore`"
    };
    explanation.next_step = Some(format!(
        "{start}{accept}; if the missing logs are permanently lost, {fallback}"
    ));
    explanation
}

fn describe_report(id: BrokerId, reported: &ReportedLogs) -> String {
    match reported.get(&id) {
        None => format!("broker {id} has not reported its log"),
        Some(LogReport::Unreadable) => {
            format!("broker {id} could not read all of its logs, and may have this one")
        }
        Some(LogReport::Missing) => format!("broker {id} has no log of the partition"),
        Some(LogReport::Found(log)) if log.is_untrusted => format!(
            "broker {id} has a log up to offset {}, but is new or may have lost records, as in an unclean shutdown",
            log.log_end
        ),
        Some(LogReport::Found(log)) => format!("broker {id} has a log up to offset {}", log.log_end),
    }
}
