//! The command line of `produce`.

use std::time::Duration;

use clap::Args;
use encoding_rs::Encoding;
use wire::codec::Codec;

use crate::commands::options::{Acks, BootstrapArgs};
use crate::parse::parse_duration;

/// Options of `produce`.
#[derive(Debug, Args)]
pub struct ProduceArgs {
    /// Where the cluster is.
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// The topic; it must exist.
    pub topic: String,
    /// What stands between key and value in a line; left out, lines have no key.
    #[arg(long, value_name = "TEXT", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub key_separator: Option<String>,
    /// The partition of every record; left out, by key; lines without a key, batch by batch.
    #[arg(long, value_name = "N")]
    pub partition: Option<i32>,
    /// Who must have a record before it counts as written.
    #[arg(long, value_enum, default_value_t = Acks::All)]
    pub acks: Acks,
    /// none, gzip, snappy, lz4 or zstd.
    #[arg(long, value_name = "CODEC", default_value = "none", value_parser = parse_codec)]
    pub compression: Codec,
    /// Without a producer id: what is sent again after a lost answer may be written twice.
    #[arg(long)]
    pub no_idempotence: bool,
    /// At most so many records a second.
    #[arg(long, value_name = "RECORDS", value_parser = clap::value_parser!(u64).range(1..=100_000_000))]
    pub throughput: Option<u64>,
    /// Seconds after which what is not written is given up.
    #[arg(long, value_name = "SECONDS", default_value = "120", value_parser = parse_duration)]
    pub timeout: Duration,
    /// How the input is saved, such as latin1 or shift_jis; it is written as UTF-8. UTF-16 is known without this.
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    pub encoding: Option<&'static Encoding>,
    /// The input is no text: a record is all bytes up to a line feed, carriage returns and byte order marks too.
    #[arg(long, conflicts_with = "encoding")]
    pub raw: bool,
    /// Leave out lines that are empty or blank; with --key-separator they always are.
    #[arg(long)]
    pub skip_empty: bool,
}

impl ProduceArgs {
    /// How long an answer is waited for. A timeout of 0 asks for one attempt, which needs some time.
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

/// The codec of a name on the command line.
///
/// # Errors
/// A sentence with the names that there are.
pub fn parse_codec(name: &str) -> Result<Codec, String> {
    let found = Codec::ALL.into_iter().find(|codec| codec.name() == name);
    found.ok_or_else(|| "expected one of none, gzip, snappy, lz4, zstd".to_owned())
}
