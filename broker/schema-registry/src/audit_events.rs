//! Names the resources of the registry's audit events.

use audit::Resource;
use schema_registry::Record;
use schema_registry::api::{Request, changes};

/// The type of a resource that is named by the path of a request.
pub const PATH: &str = "PATH";

/// Returns the resources of a change that is about to be written.
pub fn of_change(request: &Request, records: &[Record]) -> Vec<Resource> {
    resources(request, changes::changed_subjects(records))
}

/// Returns the resources of a rejected change.
pub fn of_rejection(request: &Request) -> Vec<Resource> {
    resources(request, changes::requested_subjects(request))
}

fn resources(request: &Request, subjects: Vec<(String, String)>) -> Vec<Resource> {
    let mut resources = vec![Resource::new(PATH, &request.target)];
    for (subject, change) in subjects {
        let kind = if subject.is_empty() { "REGISTRY" } else { "SUBJECT" };
        resources.push(Resource::new(kind, &subject).with_change(&change));
    }
    resources
}
