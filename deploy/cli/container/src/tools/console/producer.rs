//! `kafka-console-producer`, which writes with the producer of `millrace produce`.

use std::io::{IsTerminal as _, Write as _};
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum as _};
use cli_client::describe::request_automatic_creation;
use cli_client::options::{Acks, parse_key_value};
use cli_client::{Cluster, producer_id};
use cli_io::error::CliError;
use cli_io::quantity::{Unit, parse_integer};
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{TrackedStdout, eprint};
use cli_records::produce::args::parse_codec;
use cli_records::produce::input::InputFormat;
use cli_records::produce::{LINE_BUFFER, start_stdin_reader};
use cli_records::producer::{Origin, Producer, ProducerConfig, ProducerRecord};
use host::{Clock as _, OsClock};
use wire::ErrorCode;
use wire::codec::Codec;

use super::properties::Properties;
use super::reader::LineReader;
use crate::tools::connection::{Connection, wait_for_broker};
use crate::tools::usage::Tool;

/// Kafka's `max.block.ms`.
const TOPIC_TIMEOUT: Duration = Duration::from_secs(60);

/// Options of `kafka-console-producer`.
#[derive(Args)]
pub struct ProducerArgs {
    #[command(flatten)]
    connection: Connection,
    #[arg(long)]
    topic: String,
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value, alias = "producer-property")]
    command_property: Vec<(String, String)>,
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_key_value, alias = "property")]
    reader_property: Vec<(String, String)>,
    #[arg(long, value_name = "FILE")]
    reader_config: Option<PathBuf>,
    #[arg(long, allow_negative_numbers = true)]
    request_required_acks: Option<String>,
    #[arg(long, num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    /// The retries while too few replicas are in sync.
    #[arg(long)]
    message_send_max_retries: Option<u32>,
    /// Write one record at a time, and stop at the first failure.
    #[arg(long)]
    sync: bool,
}

/// What the options and the client's properties say about the writes.
struct Settings {
    config: ProducerConfig,
    codec: Codec,
    is_idempotent: bool,
    is_round_robin: bool,
}

impl Settings {
    fn new(args: &ProducerArgs, properties: &mut Properties, tool: &Tool<'_>) -> Result<Self, CliError> {
        let acks = args.request_required_acks.clone().or(properties.parse("acks")?);
        let acks = Acks::from_str(acks.as_deref().unwrap_or("all"), true);
        let acks = acks.map_err(|_| tool.unsupported("acks must be all, -1, 1 or 0"))?;
        let codec = args
            .compression_codec
            .clone()
            .or(properties.parse("compression.type")?);
        let codec = parse_codec(codec.as_deref().unwrap_or("none"));
        let timeout = properties
            .take("delivery.timeout.ms")
            .unwrap_or_else(|| "2m".to_owned());
        let timeout = parse_integer(&timeout, Unit::Millis)
            .ok()
            .and_then(|millis| u32::try_from(millis).ok());
        let timeout = timeout
            .ok_or_else(|| tool.unsupported("delivery.timeout.ms must be a duration of up to 49 days"))?;
        let timeout = Duration::from_millis(timeout.into());
        let retries = args.message_send_max_retries.or(properties.parse("retries")?);
        let partitioner = properties.take("partitioner.class");
        let is_round_robin = partitioner
            .as_ref()
            .is_some_and(|class| class.trim().ends_with(".RoundRobinPartitioner"));
        if properties.take("transactional.id").is_some() || (partitioner.is_some() && !is_round_robin) {
            return Err(tool
                .unsupported("it has no transactions, and no partitioner.class but RoundRobinPartitioner"));
        }
        Ok(Self {
            config: ProducerConfig {
                acks,
                delivery_timeout: timeout,
                request_timeout: timeout,
                min_isr_retries_max: Some(retries.unwrap_or(3)),
            },
            codec: codec.map_err(|reason| tool.unsupported(&format!("the compression codec: {reason}")))?,
            is_idempotent: properties.parse("enable.idempotence")?.unwrap_or(true) && acks == Acks::All,
            is_round_robin,
        })
    }

    async fn new_producer(&self, cluster: &mut Cluster, topic: &str) -> Result<Producer, CliError> {
        let leaders = tokio::time::timeout(TOPIC_TIMEOUT, cluster.wait_for_topic(topic, || {})).await;
        let missing = |_| {
            CliError::Failed(format!(
                "the topic {topic} does not exist; create it with kafka-topics"
            ))
        };
        let leaders = leaders.map_err(missing)??;
        let id = if self.is_idempotent {
            Some(producer_id::init(cluster).await?)
        } else {
            None
        };
        Ok(Producer::new(leaders, self.config, id))
    }
}

/// Writes each line of standard input as a record. As Kafka's tool does, it reports a failed line and goes on. It stops if
/// several lines were sent together, because the failure of one may have kept others from being sent.
pub async fn run(args: ProducerArgs, tool: &Tool<'_>) -> Result<(), CliError> {
    let mut properties = Properties::load(args.reader_config.as_deref(), &args.reader_property)?;
    let reader = LineReader::new(&mut properties)?;
    properties.warn_of_unused();
    let (config, mut properties) =
        Properties::for_client(&args.connection, &args.command_property, "console-producer")?;
    let settings = Settings::new(&args, &mut properties, tool)?;
    properties.warn_of_unused();
    request_automatic_creation(&mut wait_for_broker(&config).await?, &args.topic).await?;
    let mut cluster = Cluster::connect(&config).await?;
    let mut producer = settings.new_producer(&mut cluster, &args.topic).await?;

    let (mut input, reading) = start_stdin_reader(InputFormat::Text(None), Vec::new())?;
    let lines_max = if args.sync { 1 } else { LINE_BUFFER };
    let mut lines = Vec::new();
    let mut line_count = 0;
    let mut failed = 0;
    prompt();
    while input.recv_many(&mut lines, lines_max).await > 0 {
        let now_ms = OsClock::new().wall().0;
        let first_line = line_count + 1;
        let mut records = Vec::new();
        let mut invalid = None;
        for line in lines.drain(..) {
            line_count += 1;
            let mut record = ProducerRecord::new(Origin::Line(line_count), now_ms);
            record.codec = settings.codec;
            if settings.is_round_robin {
                let partitions = producer.topic.leaders.len().max(1) as u64;
                record.partition = Some(((line_count - 1) % partitions) as i32);
            }
            if let Err(separator) = reader.read(&line, &mut record) {
                invalid = Some(format!(
                    "No {separator} found on line number {line_count}; no later line was sent"
                ));
                break;
            }
            records.push(record);
        }
        let lost = send(&mut cluster, &mut producer, records).await;
        failed += lost;
        if let Some(reason) = invalid {
            return Err(CliError::Failed(reason));
        }
        if lost > 0 && (args.sync || first_line < line_count) {
            return Err(CliError::Failed(format!(
                "{lost} of the lines {first_line} to {line_count} got no acknowledgement, and no later line was sent"
            )));
        }
        if lost > 0 {
            // The sequence numbers of the old producer now have a gap.
            producer = settings.new_producer(&mut cluster, &args.topic).await?;
        }
        prompt();
    }
    reading.join().expect("the reader thread does not panic")?;
    if failed > 0 {
        return Err(CliError::Failed(format!(
            "{} of {line_count} got no acknowledgement",
            pluralize(failed, "record")
        )));
    }
    Ok(())
}

/// Returns the number of records that were not acknowledged.
async fn send(cluster: &mut Cluster, producer: &mut Producer, records: Vec<ProducerRecord>) -> u64 {
    let size = |part: &Option<bytes::Bytes>| {
        part.as_ref()
            .map_or("null".to_owned(), |part| format!("{} bytes", part.len()))
    };
    let subject = match &records[..] {
        [only] => format!(" with key: {}, value: {}", size(&only.key), size(&only.value)),
        _ => String::new(),
    };
    let expected = producer.written.records + records.len() as u64;
    let write = async {
        for record in records {
            producer.send(cluster, record).await?;
        }
        producer.flush(cluster).await
    };
    if let Err(error) = write.await {
        let reason = error.to_string();
        eprint(&format!(
            "ERROR Error when sending message to topic {}{subject} with error:",
            producer.topic.name
        ));
        if reason.contains(&ErrorCode::NOT_ENOUGH_REPLICAS.to_string()) {
            eprint(
                "org.apache.kafka.common.errors.NotEnoughReplicasException: Messages are rejected since there are fewer \
                 in-sync replicas than required.",
            );
        }
        eprint(&reason);
    }
    expected - producer.written.records
}

fn prompt() {
    if std::io::stdin().is_terminal() && std::io::stdout().is_terminal() {
        // A closed terminal also ends the input.
        let _ = TrackedStdout.write_all(b">").and_then(|()| TrackedStdout.flush());
    }
}
