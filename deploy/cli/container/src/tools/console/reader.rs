//! Turns lines into records, with the properties of Kafka's `LineMessageReader`.

use bytes::Bytes;
use cli_io::error::CliError;
use cli_records::producer::ProducerRecord;
use memchr::memmem;

use super::properties::Properties;

/// The layout of a line: the headers, the key and the value.
pub struct LineReader {
    /// `None` if the lines have no headers.
    headers_delimiter: Option<String>,
    headers_separator: String,
    headers_key_separator: String,
    /// `None` if the lines have no key.
    key_separator: Option<String>,
    null_marker: Option<String>,
    ignores_errors: bool,
}

impl LineReader {
    /// Takes its keys from the properties.
    pub fn new(properties: &mut Properties) -> Result<Self, CliError> {
        let has_headers = properties.flag("parse.headers")?;
        let has_key = properties.flag("parse.key")?;
        let mut separator = |key: &str, default: &str| match properties.take(key) {
            Some(text) if text.is_empty() => Err(CliError::usage(format!("{key} must not be empty"))),
            text => Ok(text.unwrap_or_else(|| default.to_owned())),
        };
        Ok(Self {
            headers_delimiter: has_headers.then_some(separator("headers.delimiter", "\t")?),
            headers_separator: separator("headers.separator", ",")?,
            headers_key_separator: separator("headers.key.separator", ":")?,
            key_separator: has_key.then_some(separator("key.separator", "\t")?),
            null_marker: properties.take("null.marker"),
            ignores_errors: properties.flag("ignore.error")?,
        })
    }

    /// Fills in a record. The error names the separator that the line lacks.
    pub fn read(&self, line: &Bytes, record: &mut ProducerRecord) -> Result<(), &'static str> {
        let mut rest = line.clone();
        let headers = self.split_off(&mut rest, self.headers_delimiter.as_deref(), "headers delimiter")?;
        let key = self.split_off(&mut rest, self.key_separator.as_deref(), "key separator")?;
        record.key = key.and_then(|key| self.nullable(key));
        record.value = self.nullable(rest);
        let mut headers = headers
            .and_then(|headers| self.nullable(headers))
            .unwrap_or_default();
        while !headers.is_empty() {
            let mut pair = split_at(&mut headers, &self.headers_separator)
                .unwrap_or_else(|| std::mem::take(&mut headers));
            match self.split_off(
                &mut pair,
                Some(&self.headers_key_separator),
                "header key separator",
            )? {
                Some(name) => record.headers.push((name, self.nullable(pair))),
                None => record.headers.push((pair, None)),
            }
        }
        Ok(())
    }

    fn split_off(
        &self,
        rest: &mut Bytes,
        separator: Option<&str>,
        name: &'static str,
    ) -> Result<Option<Bytes>, &'static str> {
        let Some(separator) = separator else {
            return Ok(None);
        };
        match split_at(rest, separator) {
            None if !self.ignores_errors => Err(name),
            field => Ok(field),
        }
    }

    fn nullable(&self, field: Bytes) -> Option<Bytes> {
        if self.null_marker.as_ref().is_some_and(|marker| *marker == field) {
            return None;
        }
        Some(field)
    }
}

/// Removes the first field and its separator.
fn split_at(rest: &mut Bytes, separator: &str) -> Option<Bytes> {
    let at = memmem::find(rest, separator.as_bytes())?;
    Some(rest.split_to(at + separator.len()).slice(..at))
}

#[cfg(test)]
mod tests {
    use cli_records::producer::Origin;
    use proptest::prelude::*;

    use super::*;

    fn read(settings: &str, line: &str) -> Result<ProducerRecord, &'static str> {
        let pairs = settings
            .split(' ')
            .map(|pair| cli_client::options::parse_key_value(pair).unwrap());
        let reader = LineReader::new(&mut Properties::load(None, &Vec::from_iter(pairs)).unwrap()).unwrap();
        let mut record = ProducerRecord::new(Origin::Line(1), 0);
        reader.read(&line.to_owned().into(), &mut record).map(|()| record)
    }

    #[test]
    fn a_line_without_its_separator_is_an_error_or_a_value() {
        assert_eq!(read("parse.key=true", "v").unwrap_err(), "key separator");
        let record = read("parse.key=TRUE ignore.error=true", "v").unwrap();
        assert_eq!((record.key, record.value), (None, Some("v".into())));
    }

    proptest! {
        #[test]
        fn every_field_is_read_back(
            headers in prop::collection::vec(("[ab]{1,2}", prop::option::of("[a:]{0,3}")), 0..3),
            key in prop::option::of("[aé,\t]{0,3}"),
            value in prop::option::of("[a|\t]{0,5}"),
        ) {
            let text = |field: &Option<String>| field.clone().unwrap_or("NULL".to_owned());
            let pairs = Vec::from_iter(headers.iter().map(|(name, value)| format!("{name}:{}", text(value))));
            let line = format!("{}\t{}||{}", pairs.join(","), text(&key), text(&value));
            let record = read("parse.headers=true parse.key=true key.separator=|| null.marker=NULL", &line).unwrap();
            let headers = Vec::from_iter(headers.into_iter().map(|(name, value)| (Bytes::from(name), value.map(Bytes::from))));
            prop_assert_eq!((record.headers, record.key, record.value), (headers, key.map(Bytes::from), value.map(Bytes::from)));
        }
    }
}
