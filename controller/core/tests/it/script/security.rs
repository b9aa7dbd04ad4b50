//! Script commands for ACLs, quotas and credentials.

use std::fmt::Write as _;

use controller_core::command::{
    AlterClientQuotas, AlterUserScramCredentials, Command, CreateAcls, DeleteAcls, QuotaAlteration, QuotaOp,
    RawAcl, Reply, ScramUpsertion,
};
use controller_core::refusal::Refusal;
use metadata::record::Record;
use metadata::security::{
    Acl, AclFilter, EntityKind, EntityName, Operation, PatternFilter, PatternType, Permission, QuotaEntity,
    Rate, ResourceType, ScramCredential, ScramMechanism,
};

use super::{Line, format_refusal};

/// Returns the security command of a line, or `None` for other verbs.
pub fn command(line: &Line<'_>) -> Option<Command> {
    match line.verb {
        "allow" => Some(add(line, Permission::Allow)),
        "deny" => Some(add(line, Permission::Deny)),
        "remove-rules" => Some(remove(line)),
        "quota" => Some(quota(line)),
        "credential" => Some(credential(line)),
        _ => None,
    }
}

fn parse_enum<T: Copy>(all: &[T], name: fn(T) -> &'static str, text: &str) -> Option<T> {
    all.iter().copied().find(|word| name(*word) == text)
}

/// Parses `User:alice READ TOPIC orders`, optionally with `prefixed` and `from=HOST`.
fn add(line: &Line<'_>, permission: Permission) -> Command {
    let resource = parse_enum(ResourceType::ALL, ResourceType::name, line.words[2]);
    let operation = parse_enum(Operation::ALL, Operation::name, line.words[1]);
    let pattern = if line.has_word("prefixed") {
        PatternType::Prefixed
    } else {
        PatternType::Literal
    };
    Command::CreateAcls(CreateAcls {
        acls: vec![RawAcl {
            resource_type: resource.map_or(99, ResourceType::number),
            pattern_type: pattern.number(),
            name: line.words[3].to_owned(),
            principal: line.words[0].to_owned(),
            host: (*line.pairs.get("from").unwrap_or(&"*")).to_owned(),
            operation: operation.map_or(99, Operation::number),
            permission: permission.number(),
        }],
    })
}

/// Parses one filter per word: `name=…`, `for=…` (every ACL that applies to the name) or `who=…`. `odd` is an invalid
/// filter.
fn remove(line: &Line<'_>) -> Command {
    let named = line.pairs.iter().map(|(key, value)| {
        let value = Some((*value).to_owned());
        let filter = AclFilter::default();
        Some(match *key {
            "name" => AclFilter {
                name: value,
                ..filter
            },
            "for" => AclFilter {
                name: value,
                pattern: PatternFilter::Match,
                ..filter
            },
            "who" => AclFilter {
                principal: value,
                ..filter
            },
            other => panic!("no such key: {other}"),
        })
    });
    let odd = line.has_word("odd").then_some(None);
    Command::DeleteAcls(DeleteAcls {
        filters: named.chain(odd).collect(),
    })
}

/// `user=alice client-id=* key=value -key`; the name `*` is the default.
fn quota(line: &Line<'_>) -> Command {
    let is_part = |key: &str| EntityKind::from_name(key).is_some() || key == "group";
    let (entity, limits): (Vec<_>, Vec<_>) = line.pairs.iter().partition(|(key, _)| is_part(key));
    let name = |name: &str| (name != "*").then(|| name.to_owned());
    let entity = entity
        .into_iter()
        .map(|(kind, text)| ((*kind).to_owned(), name(text)));
    let set = limits.into_iter().map(|(key, value)| {
        let rate = Rate::new(value.parse().unwrap());
        let op = rate.map_or(QuotaOp::Invalid((*value).to_owned()), QuotaOp::Set);
        ((*key).to_owned(), op)
    });
    let removed = line.words.iter().filter_map(|word| word.strip_prefix('-'));
    let removed = removed.map(|key| (key.to_owned(), QuotaOp::Remove));
    let alteration = QuotaAlteration {
        entity: entity.collect(),
        ops: set.chain(removed).collect(),
    };
    let times = if line.has_word("twice") { 2 } else { 1 };
    Command::AlterClientQuotas(AlterClientQuotas {
        entries: vec![alteration; times],
        validate_only: line.has_word("validate-only"),
    })
}

/// `alice:SCRAM-SHA-256` sets one, `-alice:SCRAM-SHA-256` removes one; `iterations=…`.
fn credential(line: &Line<'_>) -> Command {
    let mechanism = |text: &str| {
        let mechanism = ScramMechanism::ALL
            .into_iter()
            .find(|mechanism| mechanism.name() == text);
        mechanism.map_or(99, ScramMechanism::number)
    };
    let mut command = AlterUserScramCredentials {
        deletions: Vec::new(),
        upsertions: Vec::new(),
    };
    for text in &line.words {
        let (user, name) = text.split_once(':').expect("user:mechanism");
        match user.strip_prefix('-') {
            Some(user) => command.deletions.push((user.to_owned(), mechanism(name))),
            None => command.upsertions.push(ScramUpsertion {
                user: user.to_owned(),
                mechanism: mechanism(name),
                credential: ScramCredential {
                    salt: vec![1].into(),
                    stored_key: vec![2; if name.ends_with("256") { 32 } else { 64 }].into(),
                    server_key: vec![3; if name.ends_with("256") { 32 } else { 64 }].into(),
                    iterations: line
                        .pairs
                        .get("iterations")
                        .map_or(4096, |text| text.parse().unwrap()),
                },
            }),
        }
    }
    Command::AlterUserScramCredentials(command)
}

pub fn record(record: &Record) -> Option<String> {
    Some(match record {
        Record::AclAdded(acl) => format!("AclAdded {}", format_acl(acl)),
        Record::AclRemoved(acl) => format!("AclRemoved {}", format_acl(acl)),
        Record::QuotaSet { entity, key, rate } => {
            let rate = rate.map_or("none".to_owned(), |rate| rate.get().to_string());
            format!("QuotaSet {} {}={rate}", format_entity(entity), key.name())
        }
        Record::ScramCredentialSet {
            user,
            mechanism,
            credential,
        } => {
            let iterations = credential.as_ref().map_or(0, |credential| credential.iterations);
            format!(
                "ScramCredentialSet {user} {} iterations={iterations}",
                mechanism.name()
            )
        }
        _ => return None,
    })
}

fn format_acl(acl: &Acl) -> String {
    let mut text = format!(
        "{} {} {} {} {}",
        acl.permission, acl.principal, acl.operation, acl.resource_type, acl.name
    );
    if acl.pattern_type == PatternType::Prefixed {
        text.push_str(" prefixed");
    }
    if acl.host != "*" {
        write!(text, " from={}", acl.host).unwrap();
    }
    text
}

fn format_entity(entity: &QuotaEntity) -> String {
    let parts = EntityKind::ALL.into_iter().filter_map(|kind| {
        Some(match entity.component(kind)? {
            EntityName::Default => format!("{}=*", kind.name()),
            EntityName::Named(name) => format!("{}={name}", kind.name()),
        })
    });
    parts.collect::<Vec<_>>().join(" ")
}

pub fn format_reply(reply: &Reply) -> Option<String> {
    let outcome = |refusal: &Option<Refusal>| refusal.as_ref().map_or("done".to_owned(), format_refusal);
    let lines: Vec<String> = match reply {
        Reply::AclsCreated(refusals) => refusals.iter().map(outcome).collect(),
        Reply::AclsDeleted(results) => {
            let lines = |result: &Result<Vec<Acl>, Refusal>| match result {
                Ok(acls) => format!("found {}", acls.len()),
                Err(refusal) => format_refusal(refusal),
            };
            results.iter().map(lines).collect()
        }
        Reply::QuotasAltered(outcomes) => outcomes.iter().map(|result| outcome(&result.refusal)).collect(),
        Reply::ScramCredentialsAltered(outcomes) => outcomes
            .iter()
            .map(|result| format!("{} {}", result.user, outcome(&result.refusal)))
            .collect(),
        other => panic!("unexpected reply: {other:?}"),
    };
    Some(lines.join(", "))
}
