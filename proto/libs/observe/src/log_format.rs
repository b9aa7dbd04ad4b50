//! Formats the log events of a node. Each is one line of text or JSON, whatever its values contain.

use std::fmt;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::field::MakeExt as _;
use tracing_subscriber::fmt::format::{self, Format, Writer};
use tracing_subscriber::fmt::time::{FormatTime as _, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

use text::escape::{escape_control, escape_json};

/// A node logs before it has read its configuration, so the format can change afterwards.
static USES_JSON: AtomicBool = AtomicBool::new(false);

static IS_JOURNAL: LazyLock<bool> = LazyLock::new(host::systemd::stderr_is_journal);

const MESSAGE: &str = "message";

/// Makes all further lines JSON objects.
pub fn use_json() {
    USES_JSON.store(true, Ordering::Relaxed);
}

/// Returns the line with the reason for an exit. As text, it is a plain message for the terminal.
pub fn exit_line(message: &str) -> String {
    let line = if USES_JSON.load(Ordering::Relaxed) {
        json_message(Level::ERROR, message)
    } else {
        escape_control(message) + "\n"
    };
    format!("{}{line}", journal_priority(Level::ERROR))
}

/// Returns the line for a message that cannot go through `tracing`, such as a panic.
pub(crate) fn line(level: Level, message: &str) -> String {
    let line = if USES_JSON.load(Ordering::Relaxed) {
        json_message(level, message)
    } else {
        format!("{} {level:>5} {}\n", timestamp(), escape_control(message))
    };
    format!("{}{line}", journal_priority(level))
}

/// Returns the prefix from which the journal takes a line's priority, as in sd-daemon(3). The journal removes it.
fn journal_priority(level: Level) -> &'static str {
    if !*IS_JOURNAL {
        return "";
    }
    match level {
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        _ => "<7>",
    }
}

/// Returns the formatter for the fields of a text line.
pub(crate) fn text_fields() -> impl for<'writer> FormatFields<'writer> + Send + Sync + 'static {
    let write_field = |writer: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug| {
        if field.name() != MESSAGE {
            write!(writer, "{field}=")?;
        }
        writer.write_str(&escape_control(&format!("{value:?}")))
    };
    format::debug_fn(write_field).delimited(" ")
}

/// The format of events, with the settings for text lines.
pub(crate) struct LineFormat(pub(crate) Format);

impl<S, N> FormatEvent<S, N> for LineFormat
where
    S: Subscriber + for<'span> LookupSpan<'span>,
    N: for<'writer> FormatFields<'writer> + 'static,
{
    fn format_event(
        &self,
        ctx: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        writer.write_str(journal_priority(*event.metadata().level()))?;
        if !USES_JSON.load(Ordering::Relaxed) {
            return self.0.format_event(ctx, writer, event);
        }
        let mut fields = JsonFields::default();
        event.record(&mut fields);
        let metadata = event.metadata();
        writer.write_str(&json_line(*metadata.level(), metadata.target(), fields))
    }
}

fn timestamp() -> String {
    let mut text = String::new();
    // Writing to a `String` cannot fail.
    let _ = SystemTime.format_time(&mut Writer::new(&mut text));
    text
}

fn json_message(level: Level, message: &str) -> String {
    let fields = Map::from_iter([(MESSAGE.to_owned(), message.into())]);
    json_line(level, "millrace", JsonFields(fields))
}

/// The other fields are nested, because events have fields such as `level` and `target` too.
fn json_line(level: Level, target: &str, JsonFields(mut fields): JsonFields) -> String {
    let message = fields.remove(MESSAGE).unwrap_or_default();
    let line = format!(
        r#"{{"timestamp":"{}","level":"{level}","target":{},"message":{message},"fields":{}}}"#,
        timestamp(),
        Value::from(target),
        Value::from(fields)
    );
    escape_json(&line) + "\n"
}

#[derive(Default)]
struct JsonFields(Map<String, Value>);

impl JsonFields {
    fn insert(&mut self, field: &Field, value: impl Into<Value>) {
        self.0.insert(field.name().to_owned(), value.into());
    }
}

impl Visit for JsonFields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.insert(field, format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.insert(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.insert(field, value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.insert(field, value);
    }

    /// Durations in milliseconds have this type.
    fn record_u128(&mut self, field: &Field, value: u128) {
        self.insert(field, u64::try_from(value).unwrap_or(u64::MAX));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.insert(field, value);
    }
}
