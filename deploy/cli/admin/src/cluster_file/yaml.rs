//! Reads YAML into a tree that keeps line numbers. Every scalar stays text, so that `no` or `010` can be a name, and
//! quoted numbers equal bare ones.

use std::collections::BTreeMap;
use std::rc::Rc;

use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};

/// A cluster file needs four levels.
const DEPTH_MAX: usize = 32;
/// The maximum size in bytes with all aliases expanded, where each value counts the memory that it takes besides its text.
const EXPANDED_BYTES_MAX: usize = 192 << 20;
const BYTES_PER_VALUE: usize = 128;
/// The parser buffers a whole list in brackets before it returns the first value, and text between commas is split later.
const COMMAS_MAX: usize = 1_000_000;

/// A mistake in the file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mistake {
    pub line: usize,
    pub message: String,
}

/// A value and the line on which it starts.
#[derive(Debug, Clone)]
pub struct Node {
    pub line: usize,
    pub value: Rc<Value>,
}

/// The content of a node.
#[derive(Debug)]
pub enum Value {
    Empty,
    Text(String),
    List(Vec<Node>),
    /// The line of an entry is that of its key.
    Map(BTreeMap<String, Node>),
}

impl Node {
    /// Returns a mistake on this node's line.
    pub fn mistake(&self, message: impl Into<String>) -> Mistake {
        Mistake {
            line: self.line,
            message: message.into(),
        }
    }

    /// Parses a scalar.
    pub fn parse<T>(&self, parse: impl FnOnce(&str) -> Result<T, String>) -> Result<T, Mistake> {
        match &*self.value {
            Value::Text(text) => parse(text).map_err(|message| self.mistake(message)),
            Value::Empty => Err(self.mistake("the value is missing")),
            Value::List(_) | Value::Map(_) => Err(self.mistake("expected a single value")),
        }
    }

    /// Returns the text of a scalar.
    pub fn text(&self) -> Result<String, Mistake> {
        self.parse(|text| Ok(text.to_owned()))
    }

    /// Returns the entries of a list. Any other value is a list of one entry.
    pub fn items(&self) -> &[Node] {
        match &*self.value {
            Value::List(items) => items,
            Value::Empty => &[],
            _ => std::slice::from_ref(self),
        }
    }

    /// Returns the entries of a map.
    pub fn entries(&self) -> Result<BTreeMap<String, Node>, Mistake> {
        match &*self.value {
            Value::Map(entries) => Ok(entries.clone()),
            Value::Empty => Ok(BTreeMap::new()),
            _ => Err(self.mistake("expected entries of the form `key: value`, with a space after the colon")),
        }
    }
}

/// Returns the documents of a file.
pub fn parse_documents(text: &str) -> Result<Vec<Node>, Mistake> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let is_indented_wrongly = |line: &str| line.trim_start_matches(' ').starts_with('\u{a0}');
    if let Some(at) = text.lines().position(is_indented_wrongly) {
        return Err(Mistake {
            line: at + 1,
            message: "indent with spaces, not with non-breaking spaces".to_owned(),
        });
    }
    if let Some((at, _)) = text.match_indices(',').nth(COMMAS_MAX) {
        return Err(Mistake {
            line: text[..=at].lines().count(),
            message: format!(
                "the file has more than {COMMAS_MAX} commas; write long lists with one entry on each line"
            ),
        });
    }
    let mut reader = Reader {
        parser: Parser::new_from_str(&text),
        anchors: BTreeMap::new(),
        expanded_bytes: 0,
    };
    let mut documents = Vec::new();
    while let Some(document) = reader.node(0)? {
        documents.push(document);
    }
    Ok(documents)
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// Each anchored value with its expanded size.
    anchors: BTreeMap<usize, (Rc<Value>, usize)>,
    expanded_bytes: usize,
}

impl Reader<'_> {
    /// Reads the next value, or returns `None` at the end of a list, a map or the file.
    fn node(&mut self, depth: usize) -> Result<Option<Node>, Mistake> {
        let start = self.expanded_bytes;
        while let Some(next) = self.parser.next_event() {
            let (event, span) = next.map_err(|error| Mistake {
                line: error.marker().line(),
                message: syntax_message(error.info()),
            })?;
            let line = span.start.line();
            let mistake = |message: &str| Mistake {
                line,
                message: message.to_owned(),
            };
            if depth > DEPTH_MAX || start > EXPANDED_BYTES_MAX {
                return Err(mistake(
                    "the file is nested too deeply, or has more than about 1,400,000 keys and values with its aliases expanded",
                ));
            }
            if has_unknown_tag(&event) {
                return Err(mistake(
                    "YAML tags are not supported; a value that starts with ! needs quotes",
                ));
            }
            self.expanded_bytes += BYTES_PER_VALUE;
            let (value, anchor) = match event {
                Event::SequenceEnd | Event::MappingEnd | Event::StreamEnd => break,
                Event::Nothing | Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd => {
                    continue;
                }
                Event::Alias(anchor) => {
                    let (value, bytes) = self
                        .anchors
                        .get(&anchor)
                        .cloned()
                        .ok_or_else(|| mistake("the alias refers to itself"))?;
                    self.expanded_bytes += bytes;
                    return Ok(Some(Node { line, value }));
                }
                Event::Scalar(text, ScalarStyle::Plain, anchor, None)
                    if matches!(&*text, "" | "~" | "null") =>
                {
                    (Value::Empty, anchor)
                }
                Event::Scalar(text, _, anchor, _) => {
                    self.expanded_bytes += text.len();
                    (Value::Text(text.into_owned()), anchor)
                }
                Event::SequenceStart(anchor, _) => {
                    let items = std::iter::from_fn(|| self.node(depth + 1).transpose());
                    (Value::List(items.collect::<Result<_, _>>()?), anchor)
                }
                Event::MappingStart(anchor, _) => (Value::Map(self.entries(depth + 1)?), anchor),
            };
            let value = Rc::new(value);
            self.anchors
                .insert(anchor, (Rc::clone(&value), self.expanded_bytes - start));
            return Ok(Some(Node { line, value }));
        }
        Ok(None)
    }

    fn entries(&mut self, depth: usize) -> Result<BTreeMap<String, Node>, Mistake> {
        let mut entries = BTreeMap::new();
        while let Some(key) = self.node(depth)? {
            let name = key.text()?;
            let line = key.line;
            let value = self
                .node(depth)?
                .ok_or_else(|| key.mistake("the value is missing"))?
                .value;
            if let Some(earlier) = entries.insert(name, Node { line, value }) {
                return Err(key.mistake(format!("this key is already set in line {}", earlier.line)));
            }
        }
        // A merge key adds the entries that the map does not have itself.
        for merged in entries.remove("<<").iter().flat_map(Node::items) {
            for (name, value) in merged.entries()? {
                entries.entry(name).or_insert(value);
            }
        }
        Ok(entries)
    }
}

/// Other tools replace a value with a tag such as `!env` or `!!binary`, so its text is not what was meant.
fn has_unknown_tag(event: &Event<'_>) -> bool {
    const HARMLESS: [&str; 6] = ["str", "int", "float", "bool", "seq", "map"];
    match event {
        Event::Scalar(_, _, _, Some(tag))
        | Event::SequenceStart(_, Some(tag))
        | Event::MappingStart(_, Some(tag)) => {
            tag.handle != "tag:yaml.org,2002:" || !HARMLESS.contains(&tag.suffix.as_str())
        }
        _ => false,
    }
}

fn syntax_message(info: &str) -> String {
    if info.contains("alias") || info.contains("anchor") {
        format!("{info}; a value that starts with * or & needs quotes, as in '*'")
    } else {
        info.to_owned()
    }
}

/// Formats text as a scalar that every YAML reader takes for this same text, or for this same integer.
pub fn scalar(text: &str) -> String {
    const KEYWORDS: [&str; 9] = ["null", "true", "false", "yes", "no", "on", "off", "y", "n"];
    let is_word = text.starts_with(|ch: char| ch.is_ascii_alphabetic())
        && text
            .chars()
            .all(|ch| ch.is_ascii_alphanumeric() || "._-:*=/@".contains(ch))
        && !text.ends_with(':')
        && !KEYWORDS.iter().any(|word| word.eq_ignore_ascii_case(text));
    if is_word || text.parse::<i64>().is_ok_and(|number| number.to_string() == text) {
        return text.to_owned();
    }
    let escape = |ch: char| match ch {
        '"' | '\\' => format!("\\{ch}"),
        ' '..='~' => ch.to_string(),
        _ if ch.is_alphanumeric() => ch.to_string(),
        _ => format!("\\U{:08x}", u32::from(ch)),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn nesting_and_alias_expansion_are_limited() {
        let level = |at: usize| format!("a{}: &a{} [{}]\n", at + 1, at + 1, format!("*a{at},").repeat(10));
        let aliases = format!("a0: &a0 x\n{}", (0..12).map(level).collect::<String>());
        for text in [aliases, "- ".repeat(100_000)] {
            assert!(
                parse_documents(&text)
                    .unwrap_err()
                    .message
                    .contains("nested too deeply")
            );
        }
    }

    /// The YAML specification forbids both, but released cluster files may have them.
    #[test]
    fn anchors_of_earlier_documents_and_unindented_quoted_lines_are_accepted() {
        let documents = parse_documents("x-a: &a shop\n---\nname: *a\n").unwrap();
        assert_eq!(documents[1].entries().unwrap()["name"].text().unwrap(), "shop");
        parse_documents("names:\n  - \"two\n  words\"\n").unwrap();
    }

    proptest! {
        #[test]
        fn any_text_round_trips_as_a_scalar(text in "(?s).{0,12}|[a-z0-9:*# ~-]{0,6}") {
            let documents = parse_documents(&format!("key: {}\n", scalar(&text))).unwrap();
            prop_assert_eq!(documents[0].entries().unwrap()["key"].text().unwrap(), text);
        }

        #[test]
        fn a_mistake_names_a_line_of_the_file(text in "([a:,*&<'\"\\[\\]{}#|?!\t\n -]|<<: |\n  ){0,40}") {
            if let Err(mistake) = parse_documents(&text) {
                prop_assert!((1..=text.lines().count() + 2).contains(&mistake.line));
            }
        }
    }
}
