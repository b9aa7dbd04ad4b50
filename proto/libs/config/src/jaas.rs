//! The parser for `sasl.jaas.config` and JAAS files, compatible with Kafka's. An entry consists of a login module, a
//! flag, options and a semicolon.
//!
//! Errors give only a position, because with a missing quotation mark any part of the text may be the secret.

use std::collections::BTreeMap;
use std::fmt;
use std::iter::Peekable;
use std::str::Chars;

use metadata::secret::Secret;

/// One login module with its options.
#[derive(Clone, PartialEq, Eq)]
pub struct JaasConfig {
    pub module: String,
    /// If an option appears twice, the last value wins.
    pub options: BTreeMap<String, Secret>,
}

/// Omits the option names too, because they contain user names.
impl fmt::Debug for JaasConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JaasConfig")
            .field("module", &self.module)
            .finish_non_exhaustive()
    }
}

const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];

impl JaasConfig {
    /// Parses a JAAS configuration.
    ///
    /// # Errors
    /// The problem and its character position, without any part of the text.
    pub fn parse(text: &str) -> Result<JaasConfig, String> {
        let mut tokens = Tokenizer::new(text);
        let parsed = tokens.next().and_then(|first| {
            let jaas = tokens.login_module(first)?;
            match tokens.next()? {
                Token::End => Ok(jaas),
                _ => Err("only one login module is allowed"),
            }
        });
        parsed.map_err(|what| format!("{what} (at character {})", tokens.position.max(1)))
    }

    /// Formats the login module as a value of `sasl.jaas.config`.
    pub fn render(&self) -> String {
        let option = |(name, value): (&String, &Secret)| {
            let is_word = name.starts_with(char::is_alphabetic) && name.chars().all(is_word_char);
            let name = if is_word { name.clone() } else { quote(name) };
            format!(" {name}={}", quote(value.reveal()))
        };
        let options: String = self.options.iter().map(option).collect();
        format!("{} required{options};", self.module)
    }

    /// Returns the value of an option, if it is set and not empty.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options
            .get(name)
            .map(Secret::reveal)
            .filter(|text| !text.is_empty())
    }
}

/// Quotes an option name or value.
fn quote(text: &str) -> String {
    let escape = |ch: char| match ch {
        '"' | '\\' => format!("\\{ch}"),
        '\n' => "\\n".to_owned(),
        '\r' => "\\r".to_owned(),
        other => other.to_string(),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}

/// Parses a JAAS file, and returns the login modules of each section.
///
/// # Errors
/// The problem and its line, without any part of the text.
pub(crate) fn parse_sections(text: &str) -> Result<BTreeMap<String, Vec<JaasConfig>>, String> {
    let mut tokens = Tokenizer::new(text);
    tokens.sections().map_err(|what| {
        let before = text.chars().take(tokens.position.saturating_sub(1));
        format!("{what} (in line {})", 1 + before.filter(|ch| *ch == '\n').count())
    })
}

const OPTION_EXPECTED: &str =
    "expected an option of the form name=\"value\", with the value in quotation marks";

#[derive(Debug, PartialEq, Eq)]
enum Token {
    /// A bare word or a quoted string. The two are equivalent.
    Word(String),
    Symbol(char),
    End,
}

struct Tokenizer<'a> {
    chars: Peekable<Chars<'a>>,
    /// The number of characters consumed.
    position: usize,
}

impl<'a> Tokenizer<'a> {
    fn new(text: &'a str) -> Self {
        Self {
            chars: text.chars().peekable(),
            position: 0,
        }
    }

    fn sections(&mut self) -> Result<BTreeMap<String, Vec<JaasConfig>>, &'static str> {
        let mut sections = BTreeMap::new();
        loop {
            let name = match self.next()? {
                Token::End => return Ok(sections),
                Token::Symbol(';') => continue,
                Token::Word(name) if self.next()? == Token::Symbol('{') => name,
                _ => return Err("expected the start of a section, such as KafkaServer {"),
            };
            let mut modules = Vec::new();
            loop {
                match self.next()? {
                    Token::Symbol('}') => break,
                    first => modules.push(self.login_module(first)?),
                }
            }
            if sections.insert(name, modules).is_some() {
                return Err("a section appears twice");
            }
        }
    }

    /// Reads a login module up to its semicolon.
    fn login_module(&mut self, first: Token) -> Result<JaasConfig, &'static str> {
        let Token::Word(module) = first else {
            return Err("expected a login module");
        };
        match self.next()? {
            Token::Word(flag) if FLAGS.iter().any(|known| known.eq_ignore_ascii_case(&flag)) => {}
            _ => return Err("expected the word required after the login module"),
        }
        let mut options = BTreeMap::new();
        loop {
            let name = match self.next()? {
                Token::Symbol(';') => return Ok(JaasConfig { module, options }),
                Token::End | Token::Symbol('}') => return Err("expected a semicolon at the end"),
                Token::Word(name) => name,
                Token::Symbol(_) => return Err(OPTION_EXPECTED),
            };
            match (self.next()?, self.next()?) {
                (Token::Symbol('='), Token::Word(value)) => options.insert(name, Secret::new(value)),
                _ => return Err(OPTION_EXPECTED),
            };
        }
    }

    fn next_char(&mut self) -> Option<char> {
        let ch = self.chars.next();
        self.position += usize::from(ch.is_some());
        ch
    }

    fn next(&mut self) -> Result<Token, &'static str> {
        loop {
            let Some(ch) = self.next_char() else {
                return Ok(Token::End);
            };
            match ch {
                blank if blank <= ' ' => {}
                '/' => self.skip_comment(),
                '"' | '\'' => return self.quoted(ch).map(Token::Word),
                // Kafka reads these as the start of a number, and does not accept a number as a value.
                digit if digit.is_ascii_digit() || matches!(digit, '.' | '-') => {
                    return Ok(Token::Symbol(digit));
                }
                first if is_word_char(first) => return Ok(Token::Word(self.word(first))),
                symbol => return Ok(Token::Symbol(symbol)),
            }
        }
    }

    /// Skips a `/* */` comment, or else the rest of the line.
    fn skip_comment(&mut self) {
        if self.chars.peek() != Some(&'*') {
            while self.next_char().is_some_and(|ch| !matches!(ch, '\n' | '\r')) {}
            return;
        }
        self.next_char();
        let mut before = ' ';
        while let Some(ch) = self.next_char() {
            if (before, ch) == ('*', '/') {
                return;
            }
            before = ch;
        }
    }

    fn word(&mut self, first: char) -> String {
        let mut word = String::from(first);
        while let Some(ch) = self.chars.peek().copied().filter(|ch| is_word_char(*ch)) {
            word.push(ch);
            self.next_char();
        }
        word
    }

    fn quoted(&mut self, quote_char: char) -> Result<String, &'static str> {
        let mut text = String::new();
        loop {
            match self.next_char() {
                Some(ch) if ch == quote_char => return Ok(text),
                Some('\\') => text.extend(self.escaped()),
                None | Some('\n' | '\r') => {
                    return Err("a quotation mark is not closed on its line");
                }
                Some(ch) => text.push(ch),
            }
        }
    }

    /// Reads the escape sequence after a backslash. Returns `None` at the end of the text.
    fn escaped(&mut self) -> Option<char> {
        let ch = self.next_char()?;
        let Some(mut number) = ch.to_digit(8) else {
            return Some(match ch {
                'a' => '\u{7}',
                'b' => '\u{8}',
                'f' => '\u{c}',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'v' => '\u{b}',
                other => other,
            });
        };
        // Up to three octal digits, as long as the value fits into a byte.
        let more = if number <= 3 { 2 } else { 1 };
        for _ in 0..more {
            let Some(digit) = self.chars.peek().and_then(|ch| ch.to_digit(8)) else {
                break;
            };
            number = number * 8 + digit;
            self.next_char();
        }
        char::from_u32(number)
    }
}

fn is_word_char(ch: char) -> bool {
    ch.is_ascii_alphanumeric() || matches!(ch, '.' | '-' | '_' | '$') || ch >= '\u{a0}'
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(text: &str) -> (String, Vec<(String, String)>) {
        let jaas = JaasConfig::parse(text).unwrap();
        let plain = |(name, value): (&String, &Secret)| (name.clone(), value.reveal().to_owned());
        (jaas.module.clone(), jaas.options.iter().map(plain).collect())
    }

    fn options(text: &str) -> Vec<(String, String)> {
        read(&format!("a.B required {text};")).1
    }

    fn pairs(provided: &[(&str, &str)]) -> Vec<(String, String)> {
        let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        provided.iter().map(owned).collect()
    }

    #[test]
    fn parses_module_and_options() {
        let text = "org.apache.kafka.common.security.plain.PlainLoginModule required \\\n  username=\"a\"\n password='b' user_alice=\"c d\";";
        let (module, found) = read(&text.replace("\\\n", "\n"));
        assert_eq!(module, "org.apache.kafka.common.security.plain.PlainLoginModule");
        assert_eq!(
            found,
            pairs(&[("password", "b"), ("user_alice", "c d"), ("username", "a")])
        );
    }

    #[test]
    fn quotes_escapes_and_comments_match_kafka() {
        assert_eq!(
            options(r#"a="x\"y\\z\t\101\7;""#),
            pairs(&[("a", "x\"y\\z\tA\u{7};")])
        );
        assert_eq!(
            options(r#"a="\4011" b=true"#),
            pairs(&[("a", " 11"), ("b", "true")])
        );
        assert_eq!(
            options("a=b // c=d;\n /* e=f; */ g=h"),
            pairs(&[("a", "b"), ("g", "h")])
        );
        assert_eq!(
            options(r#""user_a@b.c"="x" a="1"a="2""#),
            pairs(&[("a", "2"), ("user_a@b.c", "x")])
        );
        assert_eq!(
            options(r#"a="/etc/x" b="ü😀""#),
            pairs(&[("a", "/etc/x"), ("b", "ü😀")])
        );
    }

    #[test]
    fn errors_do_not_contain_the_input() {
        for (text, expected) in [
            ("", "expected a login module"),
            ("hunter2", "expected the word required"),
            ("hunter2 hunter2 hunter2;", "expected the word required"),
            (
                "a required hunter2=\"hunter2\"",
                "expected a semicolon at the end",
            ),
            ("a required password=\"hunter2;", "a quotation mark is not closed"),
            (
                "a required password=\"hun\nter2\";",
                "a quotation mark is not closed",
            ),
            ("a required password=2hunter2;", "expected an option"),
            ("a required password hunter2;", "expected an option"),
            ("a required hunter2@x=\"b\";", "expected an option"),
            (
                "a required; hunter2 required;",
                "only one login module is allowed",
            ),
        ] {
            let error = JaasConfig::parse(text).unwrap_err();
            assert!(error.starts_with(expected), "{text}: {error}");
            assert!(!error.contains("hunter2"), "{error}");
        }
    }

    proptest! {
        #[test]
        fn quoted_options_round_trip(provided in prop::collection::btree_map(any::<String>(), any::<String>(), 0..5)) {
            let text: String = provided.iter().map(|(name, value)| format!(" {}={}", quote(name), quote(value))).collect();
            let expected: Vec<(String, String)> = provided.into_iter().collect();
            prop_assert_eq!(options(&text), expected);
            let jaas = JaasConfig::parse(&format!("a.B required {text};")).unwrap();
            let file = format!("KafkaServer {{\n{}\n}};", jaas.render());
            prop_assert_eq!(&parse_sections(&file).unwrap()["KafkaServer"], &[jaas]);
        }

        #[test]
        fn arbitrary_input_parses_or_fails_cleanly(text in "([a-z=;{}/*'\"\\\\0-9 \n.@-]|required|ü){0,40}") {
            if let Err(error) = parse_sections(&text) {
                prop_assert!(error.contains("(in line "));
            }
            if let Ok(jaas) = JaasConfig::parse(&text) {
                prop_assert!(!jaas.module.is_empty() || text.contains(['"', '\'']));
            }
        }
    }
}
