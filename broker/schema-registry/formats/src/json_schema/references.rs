//! Resolves `$ref` within a schema and the schemas that it references. It never fetches anything.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;

use super::keywords::Draft;
use crate::json::Json;
use crate::limits::{Budget, SchemaError, invalid};

/// Every nested `$id` repeats the URI of its parent.
const URI_BYTES_MAX: usize = 2048;

/// The keywords whose members have any names, even those of other keywords.
const SUBSCHEMAS_BY_NAME: [&str; 4] = ["$defs", "definitions", "patternProperties", "properties"];

/// A value in a document.
#[derive(Clone, Copy, Debug)]
pub struct Location<'a> {
    pub json: &'a Json,
    /// The index of the closest enclosing subschema that has a URI.
    resource: usize,
}

/// A document, or a subschema with an `$id`.
struct Resource<'a> {
    json: &'a Json,
    uri: String,
    draft: Draft,
    /// The resource that is the whole document.
    document: usize,
    anchors: BTreeMap<&'a str, &'a Json>,
}

/// All that a `$ref` can name.
#[derive(Default)]
pub struct Resources<'a> {
    all: Vec<Resource<'a>>,
    by_uri: BTreeMap<String, usize>,
    /// By the address of the value, which is only looked up.
    by_value: BTreeMap<*const Json, usize>,
}

impl<'a> Resources<'a> {
    /// Adds a document under the name of its reference, and returns its root.
    pub fn add_document(&mut self, name: &str, json: &'a Json) -> Result<Location<'a>, SchemaError> {
        let uri = join(name, id_of(json).unwrap_or_default());
        let resource = self.add_resource(json, uri, Draft::of(json), self.all.len())?;
        self.by_uri.insert(name.to_owned(), resource);
        self.index(json, resource)?;
        Ok(Location { json, resource })
    }

    /// Makes a document known by its name as the root would resolve it, unless that URI has a meaning.
    pub fn add_name_relative_to(&mut self, root: Location<'a>, name: &str) {
        if let Some(resource) = self.by_uri.get(name).copied() {
            let uri = join(&self.all[root.resource].uri, name);
            self.by_uri.entry(uri).or_insert(resource);
        }
    }

    fn add_resource(
        &mut self,
        json: &'a Json,
        uri: String,
        draft: Draft,
        document: usize,
    ) -> Result<usize, SchemaError> {
        if uri.len() > URI_BYTES_MAX {
            return invalid(format!("an $id has more than {URI_BYTES_MAX} bytes"));
        }
        let resource = self.all.len();
        self.by_uri.entry(uri.clone()).or_insert(resource);
        self.by_value.insert(json, resource);
        self.all.push(Resource {
            json,
            uri,
            draft,
            document,
            anchors: BTreeMap::new(),
        });
        Ok(resource)
    }

    fn index(&mut self, json: &'a Json, mut resource: usize) -> Result<(), SchemaError> {
        let id = id_of(json).unwrap_or_default();
        if !id.is_empty() && !id.starts_with('#') && !self.by_value.contains_key(&std::ptr::from_ref(json)) {
            let outer = &self.all[resource];
            resource = self.add_resource(json, join(&outer.uri, id), outer.draft, outer.document)?;
        }
        let anchors = ["$anchor", "$dynamicAnchor"].map(|keyword| json.get(keyword).and_then(Json::as_str));
        for anchor in anchors.into_iter().chain([id.strip_prefix('#')]).flatten() {
            self.all[resource].anchors.insert(anchor, json);
        }
        for (name, value) in json.members() {
            // Example data often has an "id".
            let is_data = ["const", "default", "enum", "examples"].contains(&name.as_str());
            if SUBSCHEMAS_BY_NAME.contains(&name.as_str()) && matches!(value, Json::Object(_)) {
                value
                    .members()
                    .iter()
                    .try_for_each(|(_, subschema)| self.index(subschema, resource))?;
            } else if !is_data {
                value
                    .as_array()
                    .unwrap_or(std::slice::from_ref(value))
                    .iter()
                    .try_for_each(|item| self.index(item, resource))?;
            }
        }
        Ok(())
    }

    /// Returns the location of a value inside `outer`.
    pub fn inside(&self, outer: Location<'a>, json: &'a Json) -> Location<'a> {
        let resource = self.by_value.get(&std::ptr::from_ref(json)).copied();
        Location {
            json,
            resource: resource.unwrap_or(outer.resource),
        }
    }

    /// Returns the draft that applies at a location.
    pub fn draft(&self, at: Location<'a>) -> Draft {
        self.all[at.resource].draft
    }

    /// Returns the target of a `$ref`.
    pub fn resolve(
        &self,
        from: Location<'a>,
        reference: &str,
        budget: &mut Budget,
    ) -> Result<Location<'a>, SchemaError> {
        let (uri, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        let named = || {
            self.by_uri
                .get(&join(&self.all[from.resource].uri, uri))
                .or_else(|| self.by_uri.get(uri))
                .copied()
        };
        let Some(resource) = (if uri.is_empty() {
            Some(from.resource)
        } else {
            named()
        }) else {
            return invalid(format!(
                "$ref {reference:?} is not in the schema, and nothing is fetched; add a reference named {uri:?}"
            ));
        };
        let mut found = self.find(resource, fragment, budget)?;
        if found.is_none() {
            // Java's validator looks in the whole document, whatever $id is in between. It also reads a plus as a blank, and
            // ignores a last slash.
            let scope = if uri.is_empty() {
                self.all[resource].document
            } else {
                resource
            };
            for spelling in [fragment, fragment.replace('+', " ").trim_end_matches('/')] {
                found = found.or(self.find(scope, spelling, budget)?);
            }
        }
        found.ok_or_else(|| SchemaError::Invalid(format!("$ref {reference:?} points to nothing")))
    }

    /// Returns the target of a JSON pointer, or else of an anchor.
    fn find(
        &self,
        resource: usize,
        fragment: &str,
        budget: &mut Budget,
    ) -> Result<Option<Location<'a>>, SchemaError> {
        let fragment = percent_decode_str(fragment).decode_utf8_lossy();
        let anchor = self.all[resource].anchors.get(&*fragment);
        let anchor = anchor.map(|json| Location { json, resource });
        if !fragment.is_empty() && !fragment.starts_with('/') {
            return Ok(anchor);
        }
        let mut at = Location {
            json: self.all[resource].json,
            resource,
        };
        for token in fragment.split('/').skip(1) {
            budget.spend(1 + at.json.members().len() / 64)?;
            let next = match at.json {
                Json::Array(items) => token.parse().ok().and_then(|index: usize| items.get(index)),
                object => object.get(&token.replace("~1", "/").replace("~0", "~")),
            };
            let Some(next) = next else {
                return Ok(anchor);
            };
            at = self.inside(at, next);
        }
        Ok(Some(at))
    }
}

fn id_of(json: &Json) -> Option<&str> {
    json.get("$id").or_else(|| json.get("id"))?.as_str()
}

/// Resolves a URI against a base, which need not have a scheme. The fragment is dropped.
fn join(base: &str, relative: &str) -> String {
    let relative = relative.split('#').next().unwrap_or_default();
    if relative.is_empty() {
        return base.to_owned();
    }
    if relative
        .split('/')
        .next()
        .is_some_and(|first| first.contains(':'))
    {
        return relative.to_owned();
    }
    // The scheme, the empty segment and the host.
    let origin_segments = if base.contains("://") { 3 } else { 0 };
    let mut segments: Vec<&str> = base.split('/').collect();
    let kept = if relative.starts_with('/') {
        0
    } else {
        segments.len() - 1
    };
    segments.truncate(kept.max(origin_segments));
    for segment in relative.split('/') {
        match segment {
            "" | "." => {}
            ".." if origin_segments < segments.len() => {
                segments.pop();
            }
            _ => segments.push(segment),
        }
    }
    segments.join("/")
}
