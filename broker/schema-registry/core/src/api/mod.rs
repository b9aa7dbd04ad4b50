//! The REST API. The paths under `/millrace` are not Confluent's; the CLI and the console use them.

mod candidate;
pub mod changes;
mod compatibility;
mod context;
mod contexts;
mod deletion;
mod ids;
mod lookup;
mod register;
mod request;
mod search;
mod settings;
mod subjects;
mod transfer;
mod unusable;
mod view;

use schema_formats::{Budget, SchemaType};
use serde::{Deserialize, Serialize};
use serde_json::json;

use self::context::Call;
pub use self::request::{Reply, Request, Server};
pub use self::unusable::unusable;
use crate::error::{ApiError, ErrorKind};
use crate::permissions::Permissions;
use crate::state::Registry;

/// Decides a request. It can take a second or two.
///
/// # Errors
/// The error to respond with.
pub fn handle(
    registry: &Registry,
    client: &dyn Permissions,
    server: Server<'_>,
    request: &Request,
) -> Result<Reply, ApiError> {
    let mut budget = Budget::default();
    let (mut call, path) = Call::new(registry, client, server, request, &mut budget)?;
    if request.method == "POST" && path == ["millrace", "batch"] {
        return batch(&mut call);
    }
    route(&mut call, &request.method, &segments(&path))
}

/// Responds to a lookup by ID that finds its schema and needs no parsing. An ID keeps its meaning, so the state may be old.
pub fn look_up_quickly(registry: &Registry, client: &dyn Permissions, request: &Request) -> Option<Reply> {
    let mut budget = Budget::default();
    let (mut call, path) = Call::new(registry, client, Server::default(), request, &mut budget).ok()?;
    match (request.method.as_str(), &*segments(&path)) {
        ("GET", ["schemas", kind @ ("ids" | "guids"), id])
            if call.param("format").is_none() && ids::is_settled(&call, kind, id) =>
        {
            ids::schema(&mut call, kind, id).ok()
        }
        _ => None,
    }
}

fn segments(path: &[String]) -> Vec<&str> {
    path.iter().map(String::as_str).collect()
}

fn route(call: &mut Call<'_>, method: &str, path: &[&str]) -> Result<Reply, ApiError> {
    match (method, path) {
        ("GET" | "POST", []) => Ok(Reply::json(&json!({}))),
        ("GET", ["v1", "metadata", "id"]) => Ok(cluster_ids(call.server)),
        ("GET", ["v1", "metadata", "version"]) => Ok(Reply::json(
            &json!({ "version": env!("CARGO_PKG_VERSION"), "commitId": "unknown" }),
        )),
        ("GET", ["contexts"]) => contexts::list(call),
        ("DELETE", ["contexts", context]) => contexts::delete(call, context),
        ("GET", ["schemas"]) => subjects::schemas(call),
        ("GET", ["schemas", "types"]) => Ok(Reply::json(&SchemaType::ALL)),
        ("GET", ["schemas", kind @ ("ids" | "guids"), id]) => ids::schema(call, kind, id),
        ("GET", ["schemas", "ids", id, "schema"]) => ids::text(call, id),
        ("GET", ["schemas", "ids", id, "subjects"]) => ids::subjects(call, id),
        ("GET", ["schemas", "ids", id, "versions"]) => ids::versions(call, id),
        ("GET", ["schemas", "guids", guid, "ids"]) => ids::of_guid(call, guid),
        ("GET", ["subjects"]) => subjects::list(call),
        ("POST", ["subjects", subject]) => lookup::look_up(call, subject),
        ("DELETE", ["subjects", subject]) => deletion::subject(call, subject),
        ("GET", ["subjects", subject, "metadata"]) => subjects::with_metadata(call, subject),
        ("GET", ["subjects", subject, "versions"]) => subjects::versions(call, subject),
        ("POST", ["subjects", subject, "versions"]) => register::register(call, subject),
        ("GET", ["subjects", subject, "versions", version]) => subjects::version(call, subject, version),
        ("DELETE", ["subjects", subject, "versions", version]) => deletion::version(call, subject, version),
        ("GET", ["subjects", subject, "versions", version, "schema"]) => {
            subjects::text(call, subject, version)
        }
        ("GET", ["subjects", subject, "versions", version, "referencedby"]) => {
            subjects::referenced_by(call, subject, version)
        }
        ("POST", ["compatibility", "subjects", subject, "versions"]) => {
            compatibility::test(call, subject, None)
        }
        ("POST", ["compatibility", "subjects", subject, "versions", version]) => {
            compatibility::test(call, subject, Some(version))
        }
        (_, ["config", scope @ ..]) if scope.len() <= 1 => settings::config(call, method, &scope.concat()),
        (_, ["mode", scope @ ..]) if scope.len() <= 1 => settings::mode(call, method, &scope.concat()),
        ("GET", ["millrace", "subjects"]) => subjects::summaries(call),
        ("GET", ["millrace", "records"]) => transfer::export(call),
        ("POST", ["millrace", "records"]) => transfer::import(call),
        ("POST", ["millrace", "skip-ids"]) => transfer::skip_ids(call),
        // Serializers ask for associations, and go on only after this status.
        _ => Err(ErrorKind::UnknownPath.because(format!(
            "the schema registry has no such path for {method}; if a subject has a slash, write that as %2F"
        ))),
    }
}

/// The registry has the ID that Confluent's has by default.
fn cluster_ids(server: Server<'_>) -> Reply {
    let clusters =
        json!({ "kafka-cluster": server.cluster_id, "schema-registry-cluster": "schema-registry" });
    Reply::json(&json!({ "id": "", "scope": { "path": [], "clusters": clusters } }))
}

#[derive(Deserialize)]
struct BatchItem {
    method: String,
    target: String,
    body: String,
}

#[derive(Serialize)]
struct BatchResult {
    body: String,
    changes: bool,
}

/// Decides several requests in order, each on the state that the earlier ones leave. They succeed or fail together, and share
/// the limits of one request.
fn batch(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    let mut registry = call.registry.clone();
    let mut results = Vec::new();
    let mut records = Vec::new();
    for BatchItem { method, target, body } in call.body::<Vec<BatchItem>>()? {
        let request = Request {
            method,
            target,
            body: body.into(),
        };
        let (mut inner, path) = Call::new(&registry, call.client, call.server, &request, call.budget)?;
        inner.is_batched = true;
        let reply = match (request.method.as_str(), &*segments(&path)) {
            ("POST" | "DELETE", path @ ["subjects", subject, ..])
            | ("PUT" | "DELETE", path @ ["config" | "mode", subject]) => {
                let reply = route(&mut inner, &request.method, path);
                reply.map_err(|error| {
                    error
                        .kind
                        .because(format!("subject {subject}: {}", error.message))
                })?
            }
            _ => return Err(ErrorKind::BadRequest.because("a batch takes only changes of subjects")),
        };
        call.budget.spend(1 + reply.body.len() / 8)?;
        for record in &reply.records {
            registry.apply(0, &record.key, record.value.as_deref());
        }
        results.push(BatchResult {
            body: reply.body,
            changes: !reply.records.is_empty(),
        });
        records.extend(reply.records);
    }
    Ok(Reply::json(&results).after(if call.flag("dryRun") { Vec::new() } else { records }))
}
