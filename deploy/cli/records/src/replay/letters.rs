//! Restores the record that a dead letter stands for.
//!
//! A dead letter may lack the key, the value or the headers, so the original is read in any case.

use std::collections::BTreeMap;

use cli_client::Cluster;
use cli_io::error::CliError;

use crate::consume::record::ConsumerRecord;
use crate::range::lookup::{Missing, RecordAddress, RecordLookup};

const HEADER_PREFIX: &[u8] = b"__dlq.errors.";

/// A record may be this much newer than its dead letter, because different clocks have stamped them.
const CLOCK_SKEW_MS_MAX: i64 = 1000;

/// The result for one dead letter. A record has the topic and the partition of the original.
pub enum Restored {
    Original(ConsumerRecord),
    /// The dead letter's copy, and why the original is not available.
    Copy(ConsumerRecord, String),
    /// The reason why nothing may be written.
    Skipped(String),
}

/// Restores the records of one command.
#[derive(Default)]
pub struct Restorer {
    lookup: RecordLookup,
    /// The errors of the partitions that cannot be read, so that not every copy waits for them again.
    unreadable: BTreeMap<(String, i32), String>,
}

impl Restorer {
    /// Reads the original of a dead letter.
    ///
    /// # Errors
    /// The original is needed, and may be readable later.
    pub async fn restore(
        &mut self,
        cluster: &mut Cluster,
        mut letter: ConsumerRecord,
    ) -> Result<Restored, CliError> {
        let Some(source) = source_of(&letter) else {
            return Ok(Restored::Skipped(
                "it is not a dead letter, because its headers name no source".to_owned(),
            ));
        };
        let has_copy = letter.value.is_some();
        let partition = (source.topic.clone(), source.partition);
        let reason = match self.unreadable.get(&partition) {
            Some(reason) if has_copy => reason.clone(),
            _ => match self.lookup.find(cluster, &source).await {
                Ok(Ok(original)) if !has_copy => return Ok(check_original(&letter, original, &source)),
                Ok(Ok(original)) if original.key == letter.key && original.value == letter.value => {
                    return Ok(Restored::Original(original));
                }
                Ok(Ok(_)) => format!("{source} is another record now"),
                // Share groups deliver such records by default, and a replay would commit them.
                Ok(Err(missing @ Missing::Aborted)) => {
                    return Ok(Restored::Skipped(missing.describe(&source)));
                }
                Ok(Err(missing @ Missing::Unstable)) => {
                    return Err(CliError::Failed(missing.describe(&source)));
                }
                Ok(Err(missing)) => missing.describe(&source),
                Err(error) if has_copy && !error.is_transient() => {
                    let reason = format!("cannot read {}-{}: {error}", source.topic, source.partition);
                    self.unreadable.insert(partition, reason.clone());
                    reason
                }
                Err(error) => return Err(CliError::Failed(format!("cannot read {source}: {error}"))),
            },
        };
        if !has_copy {
            return Ok(Restored::Skipped(format!("it has no copy, and {reason}")));
        }
        letter
            .headers
            .retain(|(name, _)| !name.starts_with(HEADER_PREFIX));
        letter.topic = source.topic;
        letter.partition = source.partition;
        Ok(Restored::Copy(letter, reason))
    }
}

/// Returns the text of a dead-letter header, such as `group`.
pub fn header<'a>(letter: &'a ConsumerRecord, name: &str) -> Option<&'a str> {
    let mut headers = letter.headers.iter();
    let (_, value) = headers.rfind(|(key, _)| key.strip_prefix(HEADER_PREFIX) == Some(name.as_bytes()))?;
    str::from_utf8(value.as_ref()?).ok()
}

fn source_of(letter: &ConsumerRecord) -> Option<RecordAddress> {
    RecordAddress::from_parts(
        header(letter, "topic")?,
        header(letter, "partition")?,
        header(letter, "offset")?,
    )
}

/// A dead letter names no topic ID, so without a copy only the time shows that its offset was used again.
fn check_original(letter: &ConsumerRecord, original: ConsumerRecord, source: &RecordAddress) -> Restored {
    let problem = if letter.timestamp.saturating_add(CLOCK_SKEW_MS_MAX) < original.timestamp {
        "is newer than the dead letter, so its topic may have been recreated"
    } else if original.value.is_none() {
        "is a tombstone, which could delete a newer value"
    } else {
        return Restored::Original(original);
    };
    Restored::Skipped(format!(
        "{source} {problem}; `millrace produce {} --copy-of {source}` writes it anyway",
        source.topic
    ))
}
