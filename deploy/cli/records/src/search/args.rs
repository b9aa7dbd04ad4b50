//! The command lines of `search` and `topic analyze`.

use clap::Args;
use cli_client::offsets::OffsetSpec;
use cli_client::options::BootstrapArgs;
use cli_io::error::CliError;

use super::query::{RecordFilter, RecordQuery, ScanMode};
use crate::field_filter::FieldFilter;

/// The records to read.
#[derive(Debug, Args)]
pub struct ScanArgs {
    /// Connection options.
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// The topic to read.
    topic: String,
    /// The whole key. A number also matches a key that Java has written as an Integer or a Long.
    #[arg(short, long, value_name = "KEY", allow_hyphen_values = true)]
    key: Option<String>,
    /// A header with this name, and with this whole value if one is given; may be repeated.
    #[arg(short = 'H', long = "header", value_name = "NAME[=VALUE]")]
    headers: Vec<String>,
    /// Text in the key, the value or a header. Case matters.
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    text: Option<String>,
    /// A field of a value that is JSON or has a registered schema, such as customer.id=42; may be repeated.
    #[arg(long = "field", value_name = "PATH[=VALUE]")]
    fields: Vec<FieldFilter>,
    /// Start position in each partition: beginning, OFFSET, -COUNT records before the end, an age such as -1h, or
    /// 2026-03-01T14:30 (UTC).
    #[arg(
        short,
        long,
        visible_alias = "since",
        alias = "from",
        value_name = "POSITION",
        allow_hyphen_values = true
    )]
    #[arg(default_value = "beginning")]
    offset: OffsetSpec,
    /// Stop before this position, which has the forms of --offset. By default, at the current end. A time selects
    /// records by their timestamps, so the rest of the log is still read.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    until: Option<OffsetSpec>,
    /// Read only this partition.
    #[arg(short, long, value_name = "N")]
    partition: Option<i32>,
    /// The context of the records' schema IDs, or a dot for the default context. By default, the topic's subjects decide.
    #[arg(long, value_name = "CONTEXT", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    schema_context: Option<String>,
}

/// Options of `search`.
#[derive(Debug, Args)]
pub struct SearchArgs {
    /// The records to find.
    #[command(flatten)]
    pub scan: ScanArgs,
    /// Stop after this many matches.
    #[arg(short = 'n', long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub max_messages: Option<u64>,
}

/// Options of `topic analyze`.
#[derive(Debug, Args)]
pub struct AnalyzeArgs {
    /// The records to count.
    #[command(flatten)]
    pub scan: ScanArgs,
    /// The number of keys to list.
    #[arg(long, value_name = "N", default_value_t = 10)]
    pub top: usize,
}

impl ScanArgs {
    /// Returns the query.
    ///
    /// # Errors
    /// The range ends before it starts.
    pub fn query(&self, wants_summary: bool) -> Result<RecordQuery, CliError> {
        self.until
            .map_or(Ok(()), |until| self.offset.check_range(until))?;
        let header = |text: &String| match text.split_once('=') {
            Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
            None => (text.clone(), None),
        };
        Ok(RecordQuery {
            topic: self.topic.clone(),
            partition: self.partition,
            mode: ScanMode::From(self.offset),
            until: self.until,
            wants_summary,
            filter: RecordFilter {
                exact_key: self.key.clone(),
                exact_headers: self.headers.iter().map(header).collect(),
                anywhere: self.text.clone().unwrap_or_default(),
                fields: self.fields.clone(),
                ..RecordFilter::default()
            },
            schema_context: self.schema_context.clone(),
            count: 1,
            resume: std::collections::BTreeMap::new(),
        })
    }
}
