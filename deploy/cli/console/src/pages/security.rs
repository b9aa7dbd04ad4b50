//! Users, ACLs, quotas and policies, and `millrace acl explain`.

use std::collections::BTreeSet;
use std::time::Duration;

use cli_admin::acl::args::operation_name;
use cli_admin::acl::format::{AclGroupKey, group_operations, permission_name};
use cli_admin::acl::pattern::type_name;
use cli_admin::acl::{self, AclCommand};
use cli_client::Cluster;
use cli_client::quotas::entity_text;
use metadata::security::{Operation, Permission, ResourceType};

use super::findings::freshness;
use crate::command_line::{CommandLine, FormCommand};
use crate::request::{ClusterView, PageRequest, Params, within};
use crate::ui::form::{Control, Field, filter_form};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Link, Markup, Tone, badge, link, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, banner, columns, command, notice};
use crate::ui::table::Table;

const QUERY_TIMEOUT: Duration = Duration::from_secs(15);
const RESOURCE_TYPES: [ResourceType; 4] = [
    ResourceType::Topic,
    ResourceType::Group,
    ResourceType::TransactionalId,
    ResourceType::Cluster,
];

fn security_page(current_tab: &str) -> Page {
    let tabs = [
        ("ACLs, users and quotas", "/security"),
        ("Explain access", "/security/explain"),
    ];
    let tabs = tabs
        .into_iter()
        .map(|(label, path)| (Link::new(label, Href::new(path)), path == current_tab))
        .collect();
    Page {
        tabs,
        ..Page::new("/security", "Security")
    }
}

/// Shows the ACLs, users and quotas that contain the parameter `search`.
pub fn show(request: &PageRequest) -> Result<Page, PageError> {
    let view = request.view()?;
    let search = request
        .params
        .field("search", "Principal or resource contains")
        .control(Control::Input("search"));
    let section = |id, title, operation, body: fn(&ClusterView<'_>, &PageRequest) -> Vec<Markup>| {
        let denied = || {
            vec![Table::empty(&format!(
                "This needs the {} permission on the cluster.",
                operation_name(operation)
            ))]
        };
        Card::new(id, title).around(if view.access.allows_on_cluster(operation) {
            body(&view, request)
        } else {
            denied()
        })
    };
    Ok(security_page("/security")
        .into_live()
        .action("Create an ACL", Href::new("/change/acl"))
        .with([
            filter_form("/security", vec![search], "Search"),
            section("acls", "ACLs", Operation::Describe, acls),
            columns([
                section("users", "SCRAM users", Operation::Describe, users),
                section("quotas", "Quotas", Operation::DescribeConfigs, quotas),
            ]),
            section("policies", "Policies", Operation::Describe, policies),
        ]))
}

fn is_searched(request: &PageRequest, text: &str) -> bool {
    text.to_lowercase()
        .contains(&request.params.get("search").trim().to_lowercase())
}

fn acls(view: &ClusterView<'_>, request: &PageRequest) -> Vec<Markup> {
    let sampled = &view.state.security.authorization;
    let table = sampled.value.as_ref().map(|authorization| {
        let Some(authorization) = authorization else {
            return Table::empty("The cluster has no authorizer, so every client may do everything.");
        };
        let matching = authorization
            .acls
            .iter()
            .filter(|acl| is_searched(request, &acl.principal) || is_searched(request, &acl.name));
        let groups = Vec::from_iter(group_operations(matching));
        let labels = [acl::format::HEADING.as_slice(), &[""]].concat();
        Table::new(&labels, text("No ACLs.")).page(request.position("page"), &groups, |(key, operations)| {
            acl_row(request, key, operations)
        })
    });
    freshness("the ACLs", sampled).into_iter().chain(table).collect()
}

fn acl_row(request: &PageRequest, key: &AclGroupKey, operations: &BTreeSet<Operation>) -> Vec<Markup> {
    let operations = Vec::from_iter(operations.iter().copied().map(operation_name)).join(", ");
    let permission = permission_name(key.permission);
    let tone = if key.permission == Permission::Allow {
        Tone::Good
    } else {
        Tone::Bad
    };
    let delete = Href::new("/change/delete-acl")
        .with("permission", permission)
        .with("principal", &key.principal)
        .with("operations", &operations)
        .with("type", type_name(key.resource.resource_type))
        .with("name", key.resource.text())
        .with("literal", key.resource.ends_like_a_prefix())
        .with("from", &key.host);
    let is_deletable =
        !request.console.settings.is_read_only && RESOURCE_TYPES.contains(&key.resource.resource_type);
    vec![
        text(&key.resource),
        explain_link(&key.principal, &key.principal),
        Markup::from_iter([badge(tone, permission), text(operations)]),
        text(&key.host),
        if is_deletable {
            link("Delete", delete)
        } else {
            Markup::default()
        },
    ]
}

fn explain_link(label: &str, principal: &str) -> Markup {
    link(label, Href::new("/security/explain").with("principal", principal))
}

fn users(view: &ClusterView<'_>, request: &PageRequest) -> Vec<Markup> {
    let sampled = &view.state.security.users;
    let table = sampled.value.as_ref().map(|users| {
        let users: Vec<_> = users
            .iter()
            .filter(|(name, _)| is_searched(request, &format!("User:{name}")))
            .collect();
        Table::new(&["user", "mechanisms"], text("No SCRAM users.")).page(
            request.position("users"),
            &users,
            |(name, credentials)| {
                vec![
                    explain_link(name, &format!("User:{name}")),
                    credentials
                        .keys()
                        .map(|mechanism| badge(Tone::Neutral, mechanism.name()))
                        .collect(),
                ]
            },
        )
    });
    freshness("the users", sampled).into_iter().chain(table).collect()
}

fn quotas(view: &ClusterView<'_>, request: &PageRequest) -> Vec<Markup> {
    let sampled = &view.state.security.quotas;
    let table = sampled.value.as_ref().map(|quotas| {
        let each = quotas
            .iter()
            .flat_map(|(entity, limits)| limits.iter().map(|limit| (entity_text(entity), limit)));
        let limits: Vec<_> = each.filter(|(entity, _)| is_searched(request, entity)).collect();
        let table = Table::new(&["entity", "quota", "limit"], text("No quotas.")).numeric([2]);
        table.page(request.position("quotas"), &limits, |(entity, (key, rate))| {
            let limit = if rate.get().fract() == 0.0 {
                format::count(rate.get())
            } else {
                rate.get().to_string()
            };
            vec![text(entity), text(key.name()), text(limit)]
        })
    });
    freshness("the quotas", sampled)
        .into_iter()
        .chain(table)
        .collect()
}

fn policies(view: &ClusterView<'_>, request: &PageRequest) -> Vec<Markup> {
    let sampled = &view.state.security.policies;
    let mut blocks = Vec::from_iter(freshness("the policies", sampled));
    let Some(all) = &sampled.value else {
        return blocks;
    };
    let policies = Vec::from_iter(
        all.iter()
            .filter(|(name, found)| is_searched(request, &format!("{name} {}", found.policy))),
    );
    let table = Table::new(&["policy", "settings"], text("No policies."));
    blocks.push(
        table.page(request.position("policies"), &policies, |(name, found)| {
            vec![text(name), text(found.policy.to_string())]
        }),
    );
    let violations = all.iter().flat_map(|(name, found)| {
        found
            .violations
            .iter()
            .map(move |(topic, rules)| [topic, name, rules])
    });
    let violations = Vec::from_iter(violations.filter(|[topic, name, _]| {
        view.access
            .allows(Operation::DescribeConfigs, ResourceType::Topic, topic)
            && (is_searched(request, topic) || is_searched(request, name))
    }));
    if !violations.is_empty() {
        let table = Table::new(&["topic", "breaks policy", "rules"], text(""));
        blocks.push(table.page(request.position("violations"), &violations, |cells| {
            cells.map(text).into()
        }));
    }
    blocks
}

/// Runs `millrace acl explain` with the user's credentials.
pub async fn explain(request: &PageRequest) -> Result<Page, PageError> {
    let params = &request.params;
    let operations = Operation::ALL
        .iter()
        .filter(|operation| **operation != Operation::All)
        .map(|operation| (operation_name(*operation), operation_name(*operation)));
    let fields = vec![
        params
            .field("principal", "Principal")
            .placeholder("User:alice")
            .required(),
        params.field("operation", "Operation").options(operations),
        resource_type_field(params),
        params.field("name", "Resource name"),
        params.field("from", "Client address").placeholder("any"),
    ];
    let page = security_page("/security/explain").with([filter_form("/security/explain", fields, "Explain")]);
    if params.get("operation").is_empty() {
        return Ok(page.with([notice(
            Tone::Neutral,
            "This checks whether a principal may perform an operation, and names the ACL that decides it.",
        )]));
    }
    Ok(match evaluate(request).await {
        Ok(blocks) => page.with(blocks),
        Err(error) => page.with_error(&error),
    })
}

/// Returns the field `type`.
pub fn resource_type_field(params: &Params) -> Field {
    params
        .field("type", "Resource type")
        .options(RESOURCE_TYPES.map(|resource_type| (type_name(resource_type), type_name(resource_type))))
}

/// Adds the option of an `acl` command that names a resource.
pub fn with_resource(line: CommandLine, kind: &str, name: &str) -> Result<CommandLine, PageError> {
    match RESOURCE_TYPES
        .into_iter()
        .find(|resource_type| type_name(*resource_type) == kind)
    {
        Some(ResourceType::Cluster) => Ok(line.flag("cluster")),
        Some(_) => Ok(line.each(kind, [name])),
        None => Err(PageError::invalid("Choose a resource type.")),
    }
}

fn explain_line(params: &Params) -> Result<CommandLine, PageError> {
    let line = CommandLine::new(
        "acl explain",
        [params.get("principal").trim(), params.get("operation")],
    );
    let line = with_resource(line, params.get("type"), params.get("name").trim())?;
    Ok(line.option("from", params.get("from").trim()))
}

async fn evaluate(request: &PageRequest) -> Result<Vec<Markup>, PageError> {
    let line = explain_line(&request.params)?;
    let FormCommand::Acl(AclCommand::Explain { question, .. }) = line.parse()? else {
        unreachable!("the command line starts with `acl explain`");
    };
    let query = question.validate()?;
    let result = within(QUERY_TIMEOUT, async {
        acl::explain::explain(&mut Cluster::connect(&request.conn_config()).await?, &query).await
    })
    .await?;
    let (tone, title) = if result.allowed {
        (Tone::Good, "Allowed")
    } else {
        (Tone::Bad, "Denied")
    };
    let sentence = result.sentence(&query);
    let mut blocks = vec![banner(
        tone,
        title,
        sentence.split_once(": ").map_or(&sentence, |(_, rest)| rest),
    )];
    blocks.extend(result.command.as_deref().map(command));
    blocks.extend(
        result
            .unseen
            .as_deref()
            .map(|reason| notice(Tone::Warning, reason)),
    );
    blocks.push(Card::new("command", "The same in a terminal").around([request.command(&line)]));
    Ok(blocks)
}
