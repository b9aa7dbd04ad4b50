//! The REST API on a log in memory.

mod api;
mod contracts;
mod java_clients;
mod known_bugs;
mod lost_ids;
mod migration;
mod parameters;
mod permissions;

use metadata::security::{Operation, ResourceType};
use schema_registry::api::{Request, Server};
use schema_registry::{Permissions, Record, Registry};
use serde_json::{Value, json};

/// 63,000,000 s after the start of 2025.
const SERVER: Server<'_> = Server {
    cluster_id: "cluster",
    wall_time_ms: 1_798_689_600_000,
};

/// The operations that a client may perform on topics. `None` allows everything.
#[derive(Default)]
struct Acls(Option<Vec<(Operation, &'static str)>>);

impl Permissions for Acls {
    fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        let implies = |(allowed, topic): &(Operation, &str)| {
            *topic == name && (*allowed == operation || operation == Operation::Describe)
        };
        self.0
            .as_ref()
            .is_none_or(|acls| resource_type == ResourceType::Topic && acls.iter().any(implies))
    }

    fn record_denial(&self, _: Operation, _: ResourceType, _: &str) {}
}

#[derive(Default)]
struct Fixture {
    registry: Registry,
    log: Vec<Record>,
    acls: Acls,
}

impl Fixture {
    /// Returns the body of the response, also for an error. `line` is the method and the target.
    fn send(&mut self, line: &str, body: &Value) -> Value {
        self.send_text(line, &body.to_string())
    }

    fn send_text(&mut self, line: &str, body: &str) -> Value {
        let (method, target) = line.split_once(' ').unwrap();
        let request = Request {
            method: method.to_owned(),
            target: target.to_owned(),
            body: body.to_owned().into(),
        };
        let body = match schema_registry::api::handle(&self.registry, &self.acls, SERVER, &request) {
            Ok(reply) => {
                reply.records.into_iter().for_each(|record| self.append(record));
                reply.body
            }
            Err(error) => error.body(),
        };
        serde_json::from_str(&body).unwrap_or(Value::String(body))
    }

    fn call(&mut self, line: &str) -> Value {
        self.send(line, &Value::Null)
    }

    fn error(&mut self, line: &str) -> Value {
        self.call(line)["error_code"].take()
    }

    /// Returns the ID, or else the error code.
    fn register(&mut self, subject: &str, body: &Value) -> Value {
        let response = self.send(&format!("POST /subjects/{subject}/versions"), body);
        response.get("id").unwrap_or(&response["error_code"]).clone()
    }

    fn append(&mut self, record: Record) {
        self.registry
            .apply(self.log.len() as i64, &record.key, record.value.as_deref());
        self.log.push(record);
    }

    /// Appends a record as another registry wrote it.
    fn append_foreign(&mut self, key: &str, value: &Value) {
        self.append(Record {
            key: key.to_owned().into(),
            value: Some(value.to_string().into()),
        });
    }

    /// Appends the first version of a subject as another registry wrote it.
    fn append_version(&mut self, subject: &str, value: &Value) {
        let key = format!(r#"{{"keytype":"SCHEMA","subject":"{subject}","version":1,"magic":1}}"#);
        self.append_foreign(&key, value);
    }

    /// Returns the body of a request that imports all of this registry.
    fn export(&mut self) -> Value {
        let page = self.call("GET /millrace/records");
        let lines = page["lines"].as_array().unwrap().iter();
        lines
            .map(|line| serde_json::from_str::<Value>(line.as_str().unwrap()).unwrap())
            .collect()
    }

    /// Returns a registry that has loaded the last record of each key, without the tombstones.
    fn compacted(&self) -> Fixture {
        let mut loaded = Fixture::default();
        for (index, record) in self.log.iter().enumerate() {
            if record.value.is_some() && self.log[index + 1..].iter().all(|later| later.key != record.key) {
                loaded.append(record.clone());
            }
        }
        loaded
    }
}

/// Returns a request for an Avro record. A field is a name, with `?` if it has a default.
fn record(fields: &str) -> Value {
    let field = |name: &str| match name.strip_suffix('?') {
        Some(name) => json!({ "name": name, "type": "int", "default": 0 }),
        None => json!({ "name": name, "type": "int" }),
    };
    json!({ "schema": json!({ "type": "record", "name": "R", "fields": Vec::from_iter(fields.split_whitespace().map(field)) }).to_string() })
}

/// Returns a request with further members.
fn with(mut request: Value, members: Value) -> Value {
    let Value::Object(members) = members else {
        panic!("the members are an object");
    };
    request.as_object_mut().unwrap().extend(members);
    request
}

/// Returns a request for a union that references the record in a subject.
fn referrer(subject: &str) -> Value {
    json!({ "schema": r#"["null","R"]"#, "references": [{ "name": "R", "subject": subject, "version": -1 }] })
}
