//! Links within the console. Names go into the query, because browsers rewrite a path segment such as `..`.

use std::fmt;

/// A path with query parameters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Href {
    path: String,
    params: Vec<(String, String)>,
}

impl Href {
    /// Creates a link without parameters.
    pub fn new(path: &str) -> Self {
        Self {
            path: path.to_owned(),
            params: Vec::new(),
        }
    }

    /// Sets a parameter, or removes it if the value is empty.
    pub fn with(mut self, name: &str, value: impl ToString) -> Self {
        self.params.retain(|(other, _)| other != name);
        self.params
            .extend(Some((name.to_owned(), value.to_string())).filter(|(_, value)| !value.is_empty()));
        self
    }

    /// Returns the link to a topic.
    pub fn topic(name: &str) -> Self {
        Self::new("/topic").with("name", name)
    }

    /// Returns the link to a group.
    pub fn group(name: &str) -> Self {
        Self::new("/group").with("name", name)
    }

    /// Returns the link to the records of a topic.
    pub fn records(topic: &str) -> Self {
        Self::new("/records").with("topic", topic)
    }

    /// Returns the link to the records of a partition from an offset.
    pub fn records_at(topic: &str, partition: i32, offset: i64) -> Self {
        Self::records(topic)
            .with("partition", partition)
            .with("from", format!("#{offset}"))
    }

    /// Returns the link to a page or a form about one record.
    pub fn record(path: &str, topic: &str, partition: i32, offset: i64) -> Self {
        Self::new(path)
            .with("topic", topic)
            .with("partition", partition)
            .with("offset", offset)
    }

    /// Returns the link to the configuration of a resource, such as `topic:orders`.
    pub fn config(target: impl ToString) -> Self {
        Self::new("/config").with("target", target)
    }
}

impl fmt::Display for Href {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let query = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(&self.params)
            .finish();
        write!(
            out,
            "{}{}{query}",
            self.path,
            if query.is_empty() { "" } else { "?" }
        )
    }
}
