//! The value of `--topic` where Kafka takes a regular expression.

use std::str::FromStr;

use regex::Regex;

/// A topic's name, or a pattern for whole names.
#[derive(Clone)]
pub struct TopicPattern {
    pub text: String,
    /// `None` for a list of valid names. Unlike in Kafka, deleting `a.b` thus never deletes `a-b`.
    regex: Option<Regex>,
}

impl TopicPattern {
    /// Returns true if the pattern only lists names.
    pub const fn is_name(&self) -> bool {
        self.regex.is_none()
    }

    /// Returns true if the pattern matches the whole name.
    pub fn matches(&self, name: &str) -> bool {
        match &self.regex {
            Some(regex) => regex.is_match(name),
            None => self.text.split(',').any(|listed| listed == name),
        }
    }
}

/// As in Kafka, a comma means `|`, and spaces and surrounding quotes are ignored.
impl FromStr for TopicPattern {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.replace(' ', "").trim_matches(['"', '\'']).to_owned();
        if text
            .chars()
            .all(|ch| ch.is_ascii_alphanumeric() || "._-,".contains(ch))
        {
            return Ok(Self { text, regex: None });
        }
        let alternatives = text.replace(',', "|");
        // The first check keeps `a)|(b` from escaping the anchors.
        let regex = Regex::new(&alternatives).and_then(|_| Regex::new(&format!("^(?:{alternatives})$")));
        let regex =
            regex.map_err(|_| "expected a name, or a regular expression such as orders.*".to_owned())?;
        Ok(Self {
            text,
            regex: Some(regex),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_whole_names_and_a_name_only_itself() {
        let matching = |text: &str| {
            let pattern: TopicPattern = text.parse().unwrap();
            Vec::from_iter(
                ["a.b", "a-b", "a", "b"]
                    .into_iter()
                    .filter(|name| pattern.matches(name)),
            )
        };
        assert_eq!(matching("a.b"), ["a.b"]);
        assert_eq!(matching("'a.+'"), ["a.b", "a-b"]);
        assert_eq!(matching("a.b, b"), ["a.b", "b"]);
        assert!("*".parse::<TopicPattern>().is_err());
        assert!("a)|(b".parse::<TopicPattern>().is_err());
    }
}
