//! What the handlers share: the state, the client, the parameters, and the lookups that fail with the API's errors.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::security::Operation;
use percent_encoding::percent_decode_str;
use schema_formats::json::Json;
use schema_formats::{Budget, Import, ParsedSchema};
use serde::{Deserialize, Serialize};

use super::request::{Reply, Request, Server};
use crate::error::{ApiError, ErrorKind};
use crate::permissions::{self, Permissions};
use crate::schema::Schema;
use crate::settings::Mode;
use crate::state::{Entry, Registry};
use crate::subject::Subject;

/// The most schemas that one may reference, directly or through others.
const REFERENCES_MAX: usize = 500;
/// The parameters of Confluent's API that are rejected, because a response without their effect would be wrong.
const UNSUPPORTED_PARAMETERS: [&str; 7] = [
    "associationType",
    "contextPrefix",
    "deletedAsNegative",
    "findTags",
    "lifecycle",
    "recursive",
    "resourceType",
];

/// One request.
pub struct Call<'a> {
    pub registry: &'a Registry,
    pub client: &'a dyn Permissions,
    pub server: Server<'a>,
    pub budget: &'a mut Budget,
    /// The context that the path selects.
    pub context: Arc<str>,
    /// The request is one of a batch, which only the CLI sends.
    pub is_batched: bool,
    query: Vec<(String, String)>,
    body: &'a [u8],
}

impl<'a> Call<'a> {
    /// Returns the call, and the decoded segments of its path after the context.
    pub fn new(
        registry: &'a Registry,
        client: &'a dyn Permissions,
        server: Server<'a>,
        request: &'a Request,
        budget: &'a mut Budget,
    ) -> Result<(Self, Vec<String>), ApiError> {
        let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
        // A segment is decoded after the split, because a subject may have a slash.
        let decode = |segment| percent_decode_str(segment).decode_utf8().map(String::from);
        let segments = path
            .split('/')
            .filter(|segment| !segment.is_empty())
            .take(8)
            .map(decode);
        let mut path: Vec<String> = segments
            .collect::<Result<_, _>>()
            .map_err(|_| ErrorKind::BadRequest.because("the path is not UTF-8"))?;
        let mut context = Arc::default();
        if path.len() > 2 && path[0] == "contexts" {
            context = Subject::of_context_named(&path[1]).context;
            path.drain(..2);
        }
        let query = form_urlencoded::parse(query.as_bytes())
            .take(64)
            .map(|(name, value)| (name.into(), value.into()))
            .collect();
        let call = Self {
            registry,
            client,
            server,
            budget,
            context,
            is_batched: false,
            query,
            body: request
                .body
                .strip_prefix("\u{feff}".as_bytes())
                .unwrap_or(&request.body),
        };
        let is_set = |name: &&'static str| {
            call.param(name)
                .is_some_and(|value| !value.eq_ignore_ascii_case("false"))
        };
        // Serializers send some of these to the path of associations, and go on only if that is unknown.
        let is_served = path.first().is_some_and(|resource| resource != "associations");
        if is_served && let Some(name) = UNSUPPORTED_PARAMETERS.into_iter().find(is_set) {
            return Err(ErrorKind::BadRequest.because(format!("the parameter {name} is not supported")));
        }
        Ok((call, path))
    }

    /// Returns all values of a parameter.
    pub fn params(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.query
            .iter()
            .filter(move |(other, _)| other == name)
            .map(|(_, value)| value.as_str())
    }

    /// Returns a parameter, unless it is missing or empty.
    pub fn param(&self, name: &'static str) -> Option<&str> {
        self.params(name).find(|value| !value.is_empty())
    }

    /// Returns true if a parameter is `true`, which Python's client writes with a capital.
    pub fn flag(&self, name: &'static str) -> bool {
        self.param(name)
            .is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Returns a count. A negative one means none.
    pub fn count(&self, name: &'static str) -> Result<Option<usize>, ApiError> {
        let number = self.param(name).map_or(Ok(-1), str::parse::<i64>);
        Ok(number
            .map_err(|_| ErrorKind::BadRequest.because(format!("{name} must be a whole number")))?
            .try_into()
            .ok())
    }

    /// Responds with the items that `offset` and `limit` select.
    pub fn page<T: Serialize>(&self, items: impl IntoIterator<Item = T>) -> Result<Reply, ApiError> {
        let page = items
            .into_iter()
            .skip(self.count("offset")?.unwrap_or(0))
            .take(self.count("limit")?.unwrap_or(usize::MAX));
        Ok(Reply::json(&Vec::from_iter(page)))
    }

    /// Parses the body.
    pub fn body<T: Deserialize<'a>>(&self) -> Result<T, ApiError> {
        serde_json::from_slice(self.body)
            .map_err(|error| ErrorKind::BadRequest.because(format!("invalid request body: {error}")))
    }

    /// Counts the work of parsing the body, for a request that does so several times.
    pub fn spend_on_body(&mut self) -> Result<(), ApiError> {
        Ok(self.budget.spend(self.body.len() / 8)?)
    }

    /// Parses the body, with the exact digits of its numbers.
    pub fn json_body(&self) -> Result<Json, ApiError> {
        let text = str::from_utf8(self.body).map_err(|error| error.to_string());
        text.and_then(Json::parse)
            .map_err(|reason| ErrorKind::BadRequest.because(format!("invalid request body: {reason}")))
    }

    /// Returns true if the request includes a version, given whether it asks for soft-deleted ones.
    pub fn includes(&self, (_, version): &Entry<'_>) -> bool {
        if self.flag("deletedOnly") {
            version.is_deleted
        } else {
            !version.is_deleted || self.flag("deleted")
        }
    }

    /// Returns the subject that a name stands for.
    pub fn subject(&self, name: &str) -> Subject {
        self.registry.follow_alias(&Subject::parse(name, &self.context))
    }

    /// Like [`Self::subject`], if the client may perform the operation on it.
    pub fn authorized_subject(&self, name: &str, operation: Operation) -> Result<Subject, ApiError> {
        self.authorize(self.subject(name), operation)
    }

    /// Returns the subject if the client may perform the operation on it.
    pub fn authorize(&self, subject: Subject, operation: Operation) -> Result<Subject, ApiError> {
        if subject.name.is_empty() {
            return Err(ErrorKind::InvalidSubject.because("the subject has no name"));
        }
        permissions::authorize(self.client, operation, &subject)?;
        Ok(subject)
    }

    /// Returns true if the client may read all versions of a subject.
    pub fn sees(&self, subject: &Subject) -> bool {
        permissions::allows(self.client, Operation::Describe, subject)
    }

    /// Fails if a scope is read-only.
    pub fn check_writable(&self, scope: &Subject) -> Result<(), ApiError> {
        match self.registry.effective_mode(scope) {
            Mode::Readwrite | Mode::Import | Mode::Forward => Ok(()),
            Mode::Readonly | Mode::ReadonlyOverride => Err(ErrorKind::NotPermitted.because(
                "the subject or the registry is in read-only mode; change that with `millrace schema mode`",
            )),
        }
    }

    /// Returns the number of a subject's next version.
    pub fn next_version(&self, subject: &Subject) -> Result<i32, ApiError> {
        let last = self.registry.versions_of(subject).next_back();
        last.map_or(0, |(key, _)| key.version)
            .checked_add(1)
            .ok_or_else(|| ErrorKind::NotPermitted.because("the subject has used up its versions"))
    }

    /// Finds a version by its number or as `latest`, among those that `is_included` selects.
    pub fn version(
        &self,
        subject: &Subject,
        version: &str,
        is_included: impl Fn(&Entry<'_>) -> bool,
    ) -> Result<Entry<'a>, ApiError> {
        let mut included = self.registry.versions_of(subject).filter(&is_included);
        let latest = included.next_back();
        let found = match (version, version.parse()) {
            ("latest" | "-1", _) => latest,
            (_, Ok(number @ 1..)) => self
                .registry
                .versions
                .get_key_value(&subject.at(number))
                .filter(&is_included),
            _ => {
                return Err(ErrorKind::InvalidVersion
                    .because("a version is a number from 1 to 2147483647, or 'latest'"));
            }
        };
        found.ok_or_else(|| match latest {
            Some(_) => ErrorKind::VersionNotFound.because(format!("Version {version} not found.")),
            None => subject_not_found(subject),
        })
    }

    /// Parses a schema of a context, with the schemas that it references.
    pub fn parse(&mut self, schema: &Schema, context: &Arc<str>) -> Result<ParsedSchema, ApiError> {
        let mut imports = Vec::new();
        self.collect_imports(schema, context, &mut BTreeSet::new(), &mut imports)?;
        Ok(ParsedSchema::parse(
            schema.schema_type,
            &schema.text,
            &imports,
            self.budget,
        )?)
    }

    fn collect_imports<'s>(
        &self,
        schema: &'s Schema,
        context: &Arc<str>,
        visited: &mut BTreeSet<&'s str>,
        imports: &mut Vec<Import<'s>>,
    ) -> Result<(), ApiError>
    where
        'a: 's,
    {
        for reference in &schema.references {
            if !visited.insert(&reference.name) {
                continue;
            }
            if visited.len() > REFERENCES_MAX {
                return Err(ErrorKind::TooLarge
                    .because(format!("the schema references more than {REFERENCES_MAX} others")));
            }
            let target = reference.target(context);
            let found = self
                .registry
                .versions
                .get(&target)
                .map(|version| &version.schema.content);
            let Some(imported) = found.filter(|imported| imported.schema_type == schema.schema_type) else {
                let message = format!(
                    "the reference {} needs a schema of the type {} in {target}",
                    reference.name, schema.schema_type
                );
                return Err(ErrorKind::InvalidSchema.because(message));
            };
            self.collect_imports(imported, &target.subject.context, visited, imports)?;
            imports.push(Import {
                name: &reference.name,
                text: &imported.text,
            });
        }
        Ok(())
    }
}

/// Returns the error for a subject without versions. Some clients look for these words.
pub fn subject_not_found(subject: &Subject) -> ApiError {
    ErrorKind::SubjectNotFound.because(format!("Subject '{subject}' not found."))
}
