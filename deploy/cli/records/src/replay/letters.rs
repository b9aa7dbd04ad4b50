//! Restores the record that a dead letter stands for.
//!
//! A dead letter may lack the key, the value or the headers, so the original is read in any case. A dead letter may also
//! be forged, so only its group's state or `--to` decides which topic is written, and whose records are passed on.

use std::collections::BTreeMap;

use cli_client::Cluster;
use cli_io::error::CliError;

use super::args::ReplayArgs;
use super::sources::GroupSources;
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
    sources: GroupSources,
    lookup: RecordLookup,
    /// The errors of the partitions that cannot be read, so that not every copy waits for them again.
    unreadable: BTreeMap<(String, i32), String>,
}

impl Restorer {
    /// Checks the source of a dead letter, and reads its original.
    ///
    /// # Errors
    /// The original or the group's state is needed, and may be readable later.
    pub async fn restore(
        &mut self,
        cluster: &mut Cluster,
        args: &ReplayArgs,
        letter: ConsumerRecord,
    ) -> Result<Restored, CliError> {
        let Some(source) = source_of(&letter) else {
            return Ok(Restored::Skipped(
                "it is not a dead letter, because its headers name no source".to_owned(),
            ));
        };
        let doubt = if args.to.as_ref() == Some(&source.topic) {
            None
        } else {
            self.sources
                .doubt(cluster, args, header(&letter, "group"), &source)
                .await?
        };
        let has_copy = letter.value.is_some();
        if let Some(doubt) = &doubt
            && (args.to.is_none() || !has_copy)
        {
            return Ok(skip_untrusted(&letter, &source, doubt));
        }
        let partition = (source.topic.clone(), source.partition);
        if has_copy && let Some(reason) = self.unreadable.get(&partition) {
            return Ok(copy_of(letter, source, reason.clone()));
        }
        let (reason, is_contradicted) = match self.lookup.find(cluster, &source).await {
            Ok(Ok(original)) if !has_copy => return Ok(check_original(&letter, original, &source)),
            Ok(Ok(original)) if is_copy(&letter, &original) => match doubt {
                None => return Ok(Restored::Original(original)),
                // The original's key and headers would reach readers that may not read its topic.
                Some(doubt) => (doubt, false),
            },
            Ok(Ok(_)) => (format!("{source} is another record"), true),
            // Share groups deliver such records by default, and a replay would commit them.
            Ok(Err(missing @ Missing::Aborted)) => return Ok(Restored::Skipped(missing.describe(&source))),
            Ok(Err(missing @ Missing::Unstable)) => return Err(CliError::Failed(missing.describe(&source))),
            Ok(Err(missing @ (Missing::PastEnd | Missing::Marker))) => (missing.describe(&source), true),
            Ok(Err(missing @ (Missing::Deleted | Missing::Compacted))) => (missing.describe(&source), false),
            Err(error) if has_copy && !error.is_transient() => {
                let reason = format!("cannot read {}-{}: {error}", source.topic, source.partition);
                self.unreadable.insert(partition, reason.clone());
                (reason, false)
            }
            Err(error) => return Err(CliError::Failed(format!("cannot read {source}: {error}"))),
        };
        Ok(if !has_copy {
            Restored::Skipped(format!("it has no copy, and {reason}"))
        } else if is_contradicted && args.to.is_none() {
            skip_untrusted(&letter, &source, &reason)
        } else {
            copy_of(letter, source, reason)
        })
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

fn copy_of(mut letter: ConsumerRecord, source: RecordAddress, reason: String) -> Restored {
    letter
        .headers
        .retain(|(name, _)| !name.starts_with(HEADER_PREFIX));
    letter.topic = source.topic;
    letter.partition = source.partition;
    Restored::Copy(letter, reason)
}

/// The advice selects one dead letter, because `--to` applies to all that are selected.
fn skip_untrusted(letter: &ConsumerRecord, source: &RecordAddress, reason: &str) -> Restored {
    Restored::Skipped(format!(
        "{reason}; if you trust this dead letter, write it back to its original topic with `--partition {} --offset {} --until {} --to {}`",
        letter.partition,
        letter.offset,
        letter.offset + 1,
        source.topic
    ))
}

/// An application that writes its own dead letters may leave the key out.
fn is_copy(letter: &ConsumerRecord, original: &ConsumerRecord) -> bool {
    let lacks_key = letter.key.is_none() && !is_newer(original, letter);
    letter.value == original.value && (letter.key == original.key || lacks_key)
}

fn is_newer(original: &ConsumerRecord, letter: &ConsumerRecord) -> bool {
    letter.timestamp.saturating_add(CLOCK_SKEW_MS_MAX) < original.timestamp
}

/// A dead letter names no topic ID, so without a copy only the time shows that its offset was used again.
fn check_original(letter: &ConsumerRecord, original: ConsumerRecord, source: &RecordAddress) -> Restored {
    let problem = if is_newer(&original, letter) {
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
