//! The console's audit events. The brokers see only the console's address, and none of the pages that it serves from memory.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::sync::{Arc, LazyLock};

use audit::{AdminRequest, AuditLog, Client, Event, Kind, Resource};
use axum::http::StatusCode;
use axum::http::request::Parts;
use config::{AuditDestination, AuditSettings, NodeConfig, NodeId, Role};
use host::OsClock;
use metadata::principal::Principal;
use observe::Metrics;

use crate::command_line::CommandLine;
use crate::request::{Console, PageRequest};
use crate::sessions::User;

const SERVICE: &str = "console";
/// The parameters that say what a page shows. Others may contain a part of a record.
const NAMING_PARAMETERS: [&str; 3] = ["name", "topic", "target"];

/// Starts the log with the default limits of a node.
pub fn start(log: &AuditLog, path: &Path) -> Result<(), String> {
    let defaults = NodeConfig::with_defaults(Role::Broker, NodeId(0));
    let settings = AuditSettings::new(AuditDestination::File(path.to_owned()), &defaults);
    log.start(
        Some(&settings),
        SERVICE.to_owned(),
        &Metrics::new(Arc::new(OsClock::new())),
    )
}

/// Returns the address of the browser.
pub fn host(parts: &Parts) -> IpAddr {
    parts
        .extensions
        .get()
        .copied()
        .unwrap_or(Ipv4Addr::UNSPECIFIED.into())
}

fn principal(user: Option<&User>) -> &Principal {
    static TOKEN_HOLDER: LazyLock<Principal> = LazyLock::new(|| Principal {
        kind: "Console".to_owned(),
        name: "token".to_owned(),
    });
    user.map_or(&TOKEN_HOLDER, |user| &user.principal)
}

fn client(request: &PageRequest) -> Client<'_> {
    Client {
        principal: principal(request.session.user.as_ref()),
        host: request.host,
        client_id: "",
        service: SERVICE,
    }
}

/// Records a new session.
pub fn signed_in(console: &Console, parts: &Parts, user: Option<&User>) {
    console
        .settings
        .audit
        .record(|| Event::authenticated(SERVICE, host(parts), principal(user), "HTTP"));
}

/// Records a wrong password or token.
pub fn rejected(console: &Console, parts: &Parts, user: Option<&str>, reason: &str) {
    console
        .settings
        .audit
        .record(|| Event::rejected(SERVICE, host(parts), user, "HTTP", &reason));
}

/// Records a page that was shown or denied.
pub fn responded(request: &PageRequest, status: StatusCode) {
    let log = &request.console.settings.audit;
    let names = NAMING_PARAMETERS
        .iter()
        .map(|key| request.params.get(key))
        .filter(|name| !name.is_empty());
    let page = names.fold(request.path.clone(), |page, name| format!("{page}/{name}"));
    if status == StatusCode::FORBIDDEN {
        let method = if request.is_post { "POST" } else { "GET" };
        log.record(|| {
            Event::new(
                Kind::Denial,
                client(request),
                method,
                vec![Resource::new("PAGE", &page)],
            )
        });
    } else if status.is_success() && !request.is_post && request.path != "/result" {
        log.record_access(client(request), "GET", "PAGE", &page);
    }
}

/// Starts the event of a confirmed change. The brokers record its details.
pub fn change(request: &PageRequest, line: &CommandLine) -> AdminRequest {
    let (subcommand, subject) = line.subject();
    AdminRequest::new(
        &request.console.settings.audit,
        client(request),
        subcommand,
        vec![Resource::new("NAME", &subject)],
    )
}
