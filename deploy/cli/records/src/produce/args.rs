//! The command line of `produce`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args};
use cli_client::options::{Acks, BootstrapArgs, parse_key_value};
use cli_io::duration::parse_duration;
use cli_io::escapes::Separator;
use encoding_rs::Encoding;
use wire::codec::Codec;

use crate::producer::ProducerRecord;
use crate::range::lookup::RecordAddress;

/// The options that apply only to standard input.
const INPUT_OPTIONS: [&str; 8] = [
    "key_separator",
    "throughput",
    "encoding",
    "raw",
    "skip_empty",
    "from_json",
    "keep_partition",
    "keep_timestamp",
];

/// Options of `produce`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("keys").args(["key", "key_separator"])))]
pub struct ProduceArgs {
    /// Connection options.
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// The topic, which must exist.
    pub topic: String,
    /// Has no effect, so that `-t TOPIC` works as in kcat.
    #[arg(short = 't', hide = true)]
    pub topic_follows: bool,
    /// Separator between the key and the value in each line, in which \t, \0, \xNN and \\ are escapes; by default,
    /// records have no key.
    #[arg(short = 'K', long, value_name = "TEXT", allow_hyphen_values = true)]
    pub key_separator: Option<Separator>,
    /// Write all records to this partition. By default, records are partitioned by key, and records without a key go to
    /// one partition per batch.
    #[arg(short, long, value_name = "N")]
    pub partition: Option<i32>,
    /// Acknowledgements required before a record counts as written.
    #[arg(long, value_enum, default_value_t = Acks::All)]
    pub acks: Acks,
    /// Compression codec: none, gzip, snappy, lz4 or zstd.
    #[arg(short = 'z', long, value_name = "CODEC", default_value = "none", value_parser = parse_codec)]
    pub compression: Codec,
    /// Disable idempotence: a retry after a lost response may write duplicates.
    #[arg(long)]
    pub no_idempotence: bool,
    /// Maximum records per second.
    #[arg(long, value_name = "RECORDS", value_parser = clap::value_parser!(u64).range(1..=100_000_000))]
    pub throughput: Option<u64>,
    /// Fail if records are not written within this many seconds.
    #[arg(long, value_name = "SECONDS", default_value = "120", value_parser = parse_duration)]
    pub timeout: Duration,
    /// Encoding of the input, such as latin1 or shift_jis; it is converted to UTF-8. UTF-16 is detected automatically.
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    pub encoding: Option<&'static Encoding>,
    /// Treat the input as binary: a record is every byte up to a line feed, including carriage returns and byte order
    /// marks.
    #[arg(long, conflicts_with = "encoding")]
    pub raw: bool,
    /// Skip empty or blank lines. With --key-separator, they are always skipped.
    #[arg(long)]
    pub skip_empty: bool,
    /// Read each line as a record in the form that `consume --json` prints, with its key, value and headers.
    #[arg(long, conflicts_with_all = ["keys", "raw", "tombstone"])]
    pub from_json: bool,
    /// Write each record of --from-json to the partition that it names.
    #[arg(long, requires = "from_json", conflicts_with_all = ["partition", "keys", "raw"])]
    pub keep_partition: bool,
    /// Give each record of --from-json the timestamp that it names, instead of the current time.
    #[arg(long, requires = "from_json", conflicts_with_all = ["keys", "raw"])]
    pub keep_timestamp: bool,
    /// Write one record with this value, which may have several lines, instead of reading standard input.
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, conflicts_with_all = INPUT_OPTIONS)]
    pub value: Option<String>,
    /// Write one record whose value is every byte of this file, or of standard input for `-`.
    #[arg(long, value_name = "FILE", conflicts_with_all = INPUT_OPTIONS, conflicts_with_all = ["value", "tombstone", "copy_of"])]
    pub value_file: Option<PathBuf>,
    /// Write a null value, which deletes its key from a compacted topic: once for --key, or with --key-separator for each
    /// line whose value is empty.
    #[arg(long, requires = "keys", conflicts_with = "value")]
    pub tombstone: bool,
    /// Write one record with the key, value and headers of this record, instead of reading standard input.
    #[arg(long, value_name = "TOPIC:PARTITION:OFFSET", conflicts_with_all = INPUT_OPTIONS,
        conflicts_with_all = ["value", "tombstone", "key", "encode", "encode_key"])]
    pub copy_of: Option<RecordAddress>,
    /// The key of every record.
    #[arg(short, long, value_name = "TEXT", allow_hyphen_values = true)]
    pub key: Option<String>,
    /// A header to add to every record; may be repeated.
    #[arg(short = 'H', long = "header", value_name = "NAME=VALUE", allow_hyphen_values = true, value_parser = parse_key_value)]
    pub headers: Vec<(String, String)>,
    /// Check the records and show where they would go, without writing them.
    #[arg(long)]
    pub dry_run: bool,
    /// Read each value as JSON, and write it in the format of the latest schema of the subject TOPIC-value.
    #[arg(long)]
    pub encode: bool,
    /// Encode the values with this subject instead.
    #[arg(long, value_name = "SUBJECT", requires = "encode")]
    pub subject: Option<String>,
    /// Encode the values with this version instead of the latest.
    #[arg(long, value_name = "N", requires = "encode", value_parser = clap::value_parser!(i32).range(1..))]
    pub schema_version: Option<i32>,
    /// The Protobuf message of the values. By default, the first one of the schema.
    #[arg(long, value_name = "NAME", requires = "encode")]
    pub message: Option<String>,
    /// Like --encode, for the keys and the subject TOPIC-key.
    #[arg(long)]
    pub encode_key: bool,
    /// Encode the keys with this subject instead.
    #[arg(long, value_name = "SUBJECT", requires = "encode_key")]
    pub key_subject: Option<String>,
    /// Encode the keys with this version instead of the latest.
    #[arg(long, value_name = "N", requires = "encode_key", value_parser = clap::value_parser!(i32).range(1..))]
    pub key_schema_version: Option<i32>,
}

impl ProduceArgs {
    /// Returns true if the options describe one record, so that standard input is not read.
    pub(super) const fn has_single_record(&self) -> bool {
        self.value.is_some()
            || self.value_file.is_some()
            || self.copy_of.is_some()
            || self.tombstone && self.key.is_some()
    }

    /// Applies the options that are the same for every record.
    pub(super) fn apply_to(&self, record: &mut ProducerRecord) {
        record.partition = self.partition.or(record.partition);
        if self.compression != Codec::None {
            record.codec = self.compression;
        }
        if let Some(key) = &self.key {
            record.key = Some(key.clone().into());
        }
        for (name, value) in &self.headers {
            record
                .headers
                .push((name.clone().into(), Some(value.clone().into())));
        }
    }

    /// Returns the time to wait for a response. `--timeout 0` means a single attempt, which still needs some time.
    pub const fn request_timeout(&self) -> Duration {
        if self.timeout.is_zero() {
            Duration::from_secs(3)
        } else {
            self.timeout
        }
    }
}

fn parse_encoding(name: &str) -> Result<&'static Encoding, String> {
    let named = |name: &str| Encoding::for_label_no_replacement(name.as_bytes());
    let found = named(name).or_else(|| named(&name.replace('-', "")));
    found.ok_or_else(|| {
        "expected an encoding such as utf-8, utf-16le, latin1, windows-1251, shift_jis or gbk".to_owned()
    })
}

/// Parses a codec name.
///
/// # Errors
/// Returns a message that lists the valid names.
pub fn parse_codec(name: &str) -> Result<Codec, String> {
    let found = Codec::ALL.into_iter().find(|codec| codec.name() == name);
    found.ok_or_else(|| "expected one of none, gzip, snappy, lz4, zstd".to_owned())
}
