//! Parses a cluster file.

use std::collections::BTreeMap;

use cli_client::quotas::Limits;
use cli_client::users::Credentials;
use cli_io::quantity::{Unit, parse_integer};
use config::{Scope, ValueType, catalogue};
use metadata::security::{ITERATIONS_MAX, ITERATIONS_MIN, QuotaEntity, QuotaKey};

use super::fields::{Fields, comma_list, integer, parse_boolean};
use super::model::{ClusterSpec, PasswordSource, TopicSpec, UserSpec};
use super::policies::read_policy;
use super::read_acls::read_acls;
use super::subjects::read_subject;
use super::yaml::{Mistake, Node, Value, parse_documents};
use crate::quota::{EntityArgs, parse_rate};
use crate::user::{parse_mechanism, parse_name};

const TOPIC_NAME_BYTES_MAX: usize = 249;

/// Parses the text of a file, and returns its content with warnings about ACLs that can never match.
///
/// # Errors
/// The first mistake of each entry, sorted by line.
pub fn read(text: &str) -> Result<(ClusterSpec, Vec<Mistake>), Vec<Mistake>> {
    let mut spec = ClusterSpec::default();
    let mut mistakes = Vec::new();
    let mut warnings = Vec::new();
    let mut acl_entries: Option<Vec<Node>> = None;
    for document in parse_documents(text).map_err(|mistake| vec![mistake])? {
        let sections = Fields::read(
            &document,
            &["topics", "subjects", "users", "acls", "quotas", "policies"],
        )
        .map_err(|mistake| vec![mistake])?;
        read_section(
            sections.get("topics"),
            &mut spec.topics,
            read_topic,
            &mut mistakes,
        );
        read_section(
            sections.get("subjects"),
            &mut spec.subjects,
            read_subject,
            &mut mistakes,
        );
        read_section(
            sections.get("policies"),
            &mut spec.policies,
            read_policy,
            &mut mistakes,
        );
        read_section(sections.get("users"), &mut spec.users, read_user, &mut mistakes);
        read_section(
            sections.get("quotas"),
            &mut spec.quotas,
            read_quota,
            &mut mistakes,
        );
        if let Some(section) = sections.get("acls") {
            let entries = section_entries(section, &mut mistakes);
            acl_entries.get_or_insert_default().extend_from_slice(entries);
        }
    }
    spec.acls = acl_entries.map(|entries| read_acls(&entries, &mut mistakes, &mut warnings));
    if spec == ClusterSpec::default() && mistakes.is_empty() {
        mistakes.push(Mistake {
            line: 1,
            message: "the file has no topics, subjects, users, acls, quotas or policies section".to_owned(),
        });
    }
    mistakes.sort();
    if mistakes.is_empty() {
        Ok((spec, warnings))
    } else {
        Err(mistakes)
    }
}

/// A file that was cut off after a heading must not prune everything, so an empty section needs `[]`.
fn section_entries<'a>(section: &'a Node, mistakes: &mut Vec<Mistake>) -> &'a [Node] {
    if let Value::List(entries) = &*section.value {
        return entries;
    }
    mistakes.push(section.mistake("expected a list whose entries start with `- `, or [] for none"));
    &[]
}

fn read_section<K: Ord, V>(
    section: Option<&Node>,
    into: &mut Option<BTreeMap<K, V>>,
    read_entry: fn(&Node) -> Result<(K, V), Mistake>,
    mistakes: &mut Vec<Mistake>,
) {
    let Some(section) = section else { return };
    let entries = into.get_or_insert_default();
    for entry in section_entries(section, mistakes) {
        match read_entry(entry).map(|(key, value)| entries.insert(key, value)) {
            Ok(None) => {}
            Ok(Some(_)) => mistakes.push(entry.mistake("an earlier entry has the same name")),
            Err(mistake) => mistakes.push(mistake),
        }
    }
}

fn read_topic(entry: &Node) -> Result<(String, TopicSpec), Mistake> {
    let fields = Fields::read(entry, &["name", "partitions", "replication-factor", "configs"])?;
    let name = fields.require("name")?.parse(parse_topic_name)?;
    let configs = fields.entries_of("configs")?;
    let configs = configs
        .into_iter()
        .map(|(key, node)| Ok((key.clone(), config_value(&key, &node)?)));
    let topic = TopicSpec {
        partitions: fields
            .get("partitions")
            .map(|node| integer(node, 1, i32::MAX))
            .transpose()?,
        replication_factor: fields
            .get("replication-factor")
            .map(|node| integer(node, 1, i16::MAX))
            .transpose()?,
        configs: configs.collect::<Result<_, _>>()?,
    };
    Ok((name, topic))
}

fn parse_topic_name(name: &str) -> Result<String, String> {
    let is_valid = (1..=TOPIC_NAME_BYTES_MAX).contains(&name.len())
        && name
            .chars()
            .all(|ch| ch.is_ascii_alphanumeric() || "._-".contains(ch));
    is_valid.then(|| name.to_owned()).ok_or_else(|| {
        format!(
            "invalid topic name {name:?}; use up to {TOPIC_NAME_BYTES_MAX} letters, digits, '.', '_' and '-'"
        )
    })
}

/// Converts units, YAML's booleans and lists to the text that brokers accept, and validates it.
fn config_value(name: &str, node: &Node) -> Result<String, Mistake> {
    let key = catalogue().find(Scope::Topic, name).ok_or_else(|| {
        let similar = catalogue().nearest(Scope::Topic, name);
        let hint = similar.map_or("`millrace keys` lists the keys".to_owned(), |key| {
            format!("did you mean {key}?")
        });
        node.mistake(format!("unknown topic config {name:?}; {hint}"))
    })?;
    let text = match &*node.value {
        Value::List(items) if key.value_type == ValueType::List => items
            .iter()
            .map(Node::text)
            .collect::<Result<Vec<_>, _>>()?
            .join(","),
        _ => node.text()?,
    };
    let converted = match key.value_type {
        _ if key.parse(&text).is_ok() => Ok(text),
        ValueType::Boolean => parse_boolean(&text).map(|flag| flag.to_string()),
        ValueType::Int | ValueType::Long | ValueType::Short => {
            parse_integer(&text, Unit::of_key(name)).map(|number| number.to_string())
        }
        _ => Ok(text),
    };
    let text = converted.map_err(|reason| node.mistake(format!("{name}: {reason}")))?;
    key.parse(&text)
        .map_err(|error| node.mistake(error.to_string()))?;
    Ok(text)
}

fn read_user(entry: &Node) -> Result<(String, UserSpec), Mistake> {
    let fields = Fields::read(
        entry,
        &["name", "mechanisms", "password-file", "password-env", "literal"],
    )?;
    let name = fields.require("name")?;
    let name = if fields.flag("literal")? {
        name.text()?
    } else {
        name.parse(parse_name)?
    };
    let password = match (fields.text("password-file")?, fields.text("password-env")?) {
        (Some(_), Some(_)) => return Err(entry.mistake("set either password-file or password-env, not both")),
        (Some(path), None) => Some(PasswordSource::File(path.into())),
        (None, variable) => variable.map(PasswordSource::Variable),
    };
    let credentials = fields
        .get("mechanisms")
        .map(read_mechanisms)
        .transpose()?
        .unwrap_or_default();
    Ok((
        name,
        UserSpec {
            credentials,
            password,
        },
    ))
}

/// Reads a list of mechanisms, or a map from each mechanism to its number of iterations.
fn read_mechanisms(node: &Node) -> Result<Credentials, Mistake> {
    let Value::Map(entries) = &*node.value else {
        return Ok(comma_list(node, parse_mechanism)?
            .into_iter()
            .map(|mechanism| (mechanism, ITERATIONS_MIN))
            .collect());
    };
    let read = |(name, count): (&String, &Node)| {
        let mechanism = parse_mechanism(name).map_err(|reason| count.mistake(reason))?;
        Ok((mechanism, integer(count, ITERATIONS_MIN, ITERATIONS_MAX)?))
    };
    entries.iter().map(read).collect()
}

fn read_quota(entry: &Node) -> Result<(QuotaEntity, Limits), Mistake> {
    let entity_keys = [
        "user",
        "default-user",
        "client-id",
        "default-client-id",
        "ip",
        "default-ip",
        "literal",
    ];
    let fields = Fields::read(
        entry,
        &[&entity_keys[..], &QuotaKey::ALL.map(QuotaKey::name)].concat(),
    )?;
    let parts = EntityArgs {
        user: fields.text("user")?,
        default_user: fields.flag("default-user")?,
        client_id: fields.text("client-id")?,
        default_client_id: fields.flag("default-client-id")?,
        ip: fields.text("ip")?,
        default_ip: fields.flag("default-ip")?,
    };
    let entity = if fields.flag("literal")? {
        parts.literal_entity()
    } else {
        parts.entity()
    };
    let entity = entity.map_err(|reason| entry.mistake(reason))?;
    let mut limits = Limits::new();
    for (key, node) in QuotaKey::ALL
        .into_iter()
        .filter_map(|key| Some((key, fields.get(key.name())?)))
    {
        if key.is_ip_quota() != matches!(entity, QuotaEntity::Ip(_)) {
            return Err(node
                .mistake("connection_creation_rate applies only to an ip, and is the only quota of an ip"));
        }
        limits.insert(key, node.parse(|text| parse_rate(key, text))?);
    }
    if limits.is_empty() {
        Err(entry.mistake("this entry sets no quota, such as producer_byte_rate"))
    } else {
        Ok((entity, limits))
    }
}
