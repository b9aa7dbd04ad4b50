//! Reads and writes the entry of a subject.

use std::collections::BTreeMap;

use cli_client::schema_versions::qualified_subject;
use cli_client::schemas::Reference;
use schema_formats::json::Json;

use crate::cluster_file::fields::{Fields, integer, parse_boolean};
use crate::cluster_file::model::{SchemaSource, SchemaSpec, SubjectSpec};
use crate::cluster_file::yaml::{Mistake, Node, Value, scalar};
use crate::schema::settings::constant_name;
use crate::schema::source::parse_version;

const SCHEMA_KEYS: [&str; 6] = [
    "type",
    "schema",
    "schema-file",
    "references",
    "metadata",
    "rule-set",
];

/// Parses an entry. Its name is spelled as the registry lists it.
pub fn read_subject(entry: &Node) -> Result<(String, SubjectSpec), Mistake> {
    let keys = [
        &["name", "compatibility"][..],
        &SCHEMA_KEYS,
        &["earlier-versions"],
    ]
    .concat();
    let fields = Fields::read(entry, &keys)?;
    let mut subject = SubjectSpec {
        latest: read_schema(&fields)?,
        compatibility: fields.text("compatibility")?.as_deref().map(constant_name),
        earlier: BTreeMap::new(),
    };
    for item in fields
        .get("earlier-versions")
        .map(Node::items)
        .unwrap_or_default()
    {
        let fields = Fields::read(item, &[&["version"][..], &SCHEMA_KEYS].concat())?;
        let version = integer(fields.require("version")?, 1, i32::MAX)?;
        if subject.earlier.insert(version, read_schema(&fields)?).is_some() {
            return Err(item.mistake("an earlier entry has the same version"));
        }
    }
    Ok((qualified_subject("", &fields.require("name")?.text()?), subject))
}

/// Returns the lines of an entry.
pub fn write_subject((name, subject): (&String, &SubjectSpec)) -> Vec<String> {
    let mut lines = vec![format!("name: {}", scalar(name))];
    if let Some(level) = &subject.compatibility {
        lines.push(format!("compatibility: {}", scalar(level)));
    }
    lines.extend(write_schema(&subject.latest));
    if !subject.earlier.is_empty() {
        lines.push("earlier-versions:".to_owned());
    }
    for (version, spec) in &subject.earlier {
        lines.push(format!("  - version: {version}"));
        lines.extend(write_schema(spec).iter().map(|line| format!("    {line}")));
    }
    lines
}

fn read_schema(fields: &Fields) -> Result<SchemaSpec, Mistake> {
    let source = match (fields.text("schema")?, fields.text("schema-file")?) {
        (Some(text), None) => SchemaSource::Text(text),
        (None, Some(path)) => SchemaSource::File(path.into()),
        _ => {
            return Err(fields
                .node
                .mistake("a subject needs either schema or schema-file"));
        }
    };
    let references = fields.get("references").map(Node::items).unwrap_or_default();
    Ok(SchemaSpec {
        schema_type: fields
            .get("type")
            .map(|node| node.parse(str::parse))
            .transpose()?,
        source,
        references: references.iter().map(read_reference).collect::<Result<_, _>>()?,
        metadata: fields.get("metadata").map(read_object).transpose()?,
        rule_set: fields.get("rule-set").map(read_object).transpose()?,
    })
}

fn read_reference(entry: &Node) -> Result<Reference, Mistake> {
    let fields = Fields::read(entry, &["name", "subject", "version"])?;
    let version = fields
        .get("version")
        .map(|node| node.parse(parse_version))
        .transpose()?;
    Ok(Reference {
        name: fields.require("name")?.text()?,
        subject: fields.require("subject")?.text()?,
        version: version.unwrap_or_default().0.unwrap_or(Reference::LATEST),
    })
}

/// Reads a map, or the text of a JSON object.
fn read_object(node: &Node) -> Result<Json, Mistake> {
    let json = match &*node.value {
        Value::Map(_) => to_json(node)?,
        _ => node.parse(Json::parse)?,
    };
    match json {
        Json::Object(_) => Ok(json),
        _ => Err(node.mistake("expected a map or a JSON object, or {} for none")),
    }
}

/// All values in metadata and rules are strings, except for `disabled` in an entry of a list of rules.
fn to_json(node: &Node) -> Result<Json, Mistake> {
    let item = |node: &Node| {
        let mut json = to_json(node)?;
        if let Json::Object(members) = &mut json
            && let Some((_, value)) = members.iter_mut().find(|(name, _)| name == "disabled")
            && let Some(text) = value.as_str()
        {
            *value = Json::Bool(parse_boolean(text).map_err(|reason| node.mistake(reason))?);
        }
        Ok(json)
    };
    let member = |(name, node): (&String, &Node)| Ok((name.clone(), to_json(node)?));
    Ok(match &*node.value {
        Value::Empty => Json::Null,
        Value::Text(text) => Json::String(text.clone()),
        Value::List(items) => Json::Array(items.iter().map(item).collect::<Result<_, _>>()?),
        Value::Map(entries) => Json::Object(entries.iter().map(member).collect::<Result<_, _>>()?),
    })
}

fn write_schema(spec: &SchemaSpec) -> Vec<String> {
    let mut lines = Vec::from_iter(spec.schema_type.map(|schema_type| format!("type: {schema_type}")));
    if !spec.references.is_empty() {
        lines.push("references:".to_owned());
    }
    for reference in &spec.references {
        let version = if reference.version == Reference::LATEST {
            String::new()
        } else {
            format!(", version: {}", reference.version)
        };
        lines.push(format!(
            "  - {{name: {}, subject: {}{version}}}",
            scalar(&reference.name),
            scalar(&reference.subject)
        ));
    }
    // As text, JSON keeps the types of its values.
    for (key, json) in [("metadata", &spec.metadata), ("rule-set", &spec.rule_set)] {
        match json {
            Some(json) if json.members().is_empty() => lines.push(format!("{key}: {{}}")),
            Some(json) => lines.extend(write_text(key, &format!("{json:#}"))),
            None => {}
        }
    }
    match &spec.source {
        SchemaSource::File(path) => lines.push(format!("schema-file: {}", scalar(&path.to_string_lossy()))),
        SchemaSource::Text(text) => lines.extend(write_text("schema", text)),
    }
    lines
}

fn write_text(key: &str, text: &str) -> Vec<String> {
    if !is_plain_block(text) {
        return vec![format!("{key}: {}", scalar(text))];
    }
    let indicator = if text.ends_with('\n') { "|" } else { "|-" };
    let mut lines = vec![format!("{key}: {indicator}")];
    lines.extend(text.lines().map(|line| format!("  {line}")));
    lines
}

/// Returns true if a block without escapes gives back this text.
fn is_plain_block(text: &str) -> bool {
    let is_plain = |ch: char| ch == '\n' || (' '..='~').contains(&ch) || ch.is_alphanumeric();
    text.starts_with(|ch: char| !ch.is_whitespace())
        && text.trim_end().len() + usize::from(text.ends_with('\n')) == text.len()
        && text.chars().all(is_plain)
}
