//! Chooses the schemas for a record that a form produces. `millrace produce` encodes it.
//!
//! Plain text would break the consumers of a topic with a schema, so it is written there only if the user has chosen it.

use std::time::Duration;

use cli_client::client::Client;
use cli_client::schemas::Registry;
use cli_records::produce::single::EncodedRecord;
use cli_records::subjects;
use schema_formats::framing::RecordPart;

use crate::command_line::{CommandLine, FormCommand};
use crate::request::{PageRequest, Params, within};
use crate::ui::form::Field;
use crate::ui::markup::{Markup, Tone, text};
use crate::ui::page::PageError;
use crate::ui::panels::{notice, paragraph};

/// Enough for two requests to a broker that waits 3 s each time before it responds from its old copy of the registry.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(8);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const PLAIN_TEXT: &str = "text";
const TOMBSTONE_WARNING: &str = "The tombstone deletes only the records whose key has this schema ID. For a key of an earlier \
                                 version, run the command with another --key-schema-version.";

/// Returns the fields that choose the schemas.
pub fn fields(params: &Params) -> [Field; 5] {
    let formats = [
        ("", "JSON for its schema, or plain text if it has none"),
        (PLAIN_TEXT, "Plain text"),
    ];
    [
        params.field("format", "Format of the value").options(formats),
        params
            .field("subject", "Subject of the value")
            .placeholder("TOPIC-value, if it exists"),
        params
            .field("message", "Protobuf message")
            .placeholder("the first one"),
        params.field("key_format", "Format of the key").options(formats),
        params
            .field("key_subject", "Subject of the key")
            .placeholder("TOPIC-key, if it exists"),
    ]
}

/// Adds the options that encode the key and the value, and returns the warnings about plain text.
///
/// # Errors
/// The fields contradict each other, or it is unclear which schema the topic has.
pub async fn add_options(
    request: &PageRequest,
    mut line: CommandLine,
) -> Result<(CommandLine, Vec<Markup>), PageError> {
    let FormCommand::Produce(args) = line.parse()? else {
        unreachable!("only a record is encoded");
    };
    let mut warnings = Vec::new();
    for part in [RecordPart::Key, RecordPart::Value] {
        if part.select(&args.key, &args.value).is_none() {
            continue;
        }
        let params = &request.params;
        let mut subject = params
            .get(part.select("key_subject", "subject"))
            .trim()
            .to_owned();
        let message = part.select("", params.get("message").trim());
        if params.get(part.select("key_format", "format")) == PLAIN_TEXT {
            if !subject.is_empty() || !message.is_empty() {
                return Err(PageError::invalid(format!(
                    "A {} in plain text has no subject or message. Clear those fields, or choose JSON.",
                    part.name()
                )));
            }
            warnings.extend(plain_text_warning(
                look_up(request, &args.topic, part).await?,
                part,
            ));
            continue;
        }
        if subject.is_empty() {
            subject = only_subject(look_up(request, &args.topic, part).await?, part)?;
        }
        if !subject.is_empty() && args.value.is_none() {
            warnings.push(notice(Tone::Warning, TOMBSTONE_WARNING));
        }
        if !subject.is_empty() || !message.is_empty() {
            line = line
                .flag(part.select("encode-key", "encode"))
                .option(part.select("key-subject", "subject"), &subject)
                .option("message", message);
        }
    }
    Ok((line, warnings))
}

/// Names the versions that a dry run has used, so that the shown command makes the same bytes later.
pub fn pin_versions(line: CommandLine, encoded: &EncodedRecord) -> CommandLine {
    encoded.schemas.iter().fold(line, |line, used| {
        let option = used.part.select("key-schema-version", "schema-version");
        line.option(option, &used.version.to_string())
    })
}

/// Says which schemas have encoded a record.
pub fn describe(encoded: &EncodedRecord) -> impl Iterator<Item = Markup> {
    encoded.schemas.iter().map(|used| {
        paragraph(text(format!(
            "The {} is encoded with version {} of the subject {}, which is the {} schema with the ID {}.",
            used.part.name(),
            used.version,
            used.subject,
            used.schema_type,
            used.id
        )))
    })
}

/// The subjects of a topic, or the reason why the registry does not name them.
type TopicSubjects = Result<Vec<String>, PageError>;

/// Fails if no broker responds, because plain text is no way out of that.
async fn look_up(request: &PageRequest, topic: &str, part: RecordPart) -> Result<TopicSubjects, PageError> {
    let connect = async { Ok(Client::connect(&request.conn_config()).await?) };
    let mut client = within(CONNECT_TIMEOUT, connect).await?;
    let query = async {
        let mut registry = Registry(&mut client);
        if registry.is_enabled().await? {
            subjects::for_encoding(&mut registry, topic, part).await
        } else {
            Ok(Vec::new())
        }
    };
    Ok(within(LOOKUP_TIMEOUT, query).await)
}

/// Returns the topic's subject, which is empty if it has none.
fn only_subject(found: TopicSubjects, part: RecordPart) -> Result<String, PageError> {
    let name = part.name();
    let mut found = found.map_err(|error| {
        let message = format!(
            "The schema registry does not say whether the {name} needs a schema. To write it without one, choose plain \
             text. The reason: {}",
            error.message
        );
        PageError::new(error.status, message)
    })?;
    if 1 < found.len() {
        return Err(PageError::invalid(format!(
            "The topic has subjects in several contexts. Enter one of {} as the subject of the {name}.",
            found.join(", ")
        )));
    }
    Ok(found.pop().unwrap_or_default())
}

fn plain_text_warning(found: TopicSubjects, part: RecordPart) -> Option<Markup> {
    let reason = match found {
        Ok(found) if found.is_empty() => return None,
        Ok(found) => format!(
            "the topic has a schema in the subject {}. Consumers that expect it cannot read this record.",
            found.join(" and ")
        ),
        Err(error) => format!(
            "the schema registry does not say whether the topic has a schema: {}",
            error.message
        ),
    };
    let message = format!("The {} is written as plain text, but {reason}", part.name());
    Some(notice(Tone::Warning, &message))
}
