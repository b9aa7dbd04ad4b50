//! The text of `sasl.jaas.config`, as Kafka reads it: a login module, a flag, options and a semicolon.
//!
//! What is wrong is told by its place alone, for any part of a text with a forgotten quotation mark may be the secret.

use std::collections::BTreeMap;
use std::fmt;
use std::iter::Peekable;
use std::str::Chars;

use super::tls::Secret;

/// One login module with its options.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Jaas {
    /// The class of the module.
    pub module: String,
    /// What it is told; of an option given twice the last value counts.
    pub options: BTreeMap<String, Secret>,
}

/// No names of options either: they hold those of users.
impl fmt::Debug for Jaas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Jaas")
            .field("module", &self.module)
            .finish_non_exhaustive()
    }
}

const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];

impl Jaas {
    /// Reads the text.
    ///
    /// # Errors
    /// What is wrong at which letter, without any part of the text.
    pub fn read(text: &str) -> Result<Jaas, String> {
        let mut tokens = Tokens {
            letters: text.chars().peekable(),
            taken: 0,
        };
        let Token::Word(module) = tokens.next()? else {
            return Err(tokens.wrong("a login module is expected"));
        };
        match tokens.next()? {
            Token::Word(flag) if FLAGS.iter().any(|known| known.eq_ignore_ascii_case(&flag)) => {}
            _ => return Err(tokens.wrong("the word required is expected after the login module")),
        }
        let mut options = BTreeMap::new();
        loop {
            let name = match tokens.next()? {
                Token::Sign(';') => break,
                Token::End => return Err(tokens.wrong("a semicolon must end it")),
                Token::Word(name) => name,
                Token::Sign(_) => return Err(tokens.wrong(OPTION)),
            };
            match (tokens.next()?, tokens.next()?) {
                (Token::Sign('='), Token::Word(value)) => options.insert(name, Secret::new(value)),
                _ => return Err(tokens.wrong(OPTION)),
            };
        }
        match tokens.next()? {
            Token::End => Ok(Jaas { module, options }),
            _ => Err(tokens.wrong("there can be only one login module")),
        }
    }

    /// The text of an option, where it is given and not empty.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options
            .get(name)
            .map(Secret::reveal)
            .filter(|text| !text.is_empty())
    }
}

const OPTION: &str = "an option is expected, as name=\"value\" with the value in quotation marks";

#[derive(Debug, PartialEq, Eq)]
enum Token {
    /// A word or a text in quotation marks: both mean the same.
    Word(String),
    Sign(char),
    End,
}

struct Tokens<'a> {
    letters: Peekable<Chars<'a>>,
    /// How many letters were taken.
    taken: usize,
}

impl Tokens<'_> {
    fn wrong(&self, what: &str) -> String {
        format!("{what} (at letter {} of it)", self.taken.max(1))
    }

    fn take(&mut self) -> Option<char> {
        let letter = self.letters.next();
        self.taken += usize::from(letter.is_some());
        letter
    }

    fn next(&mut self) -> Result<Token, String> {
        loop {
            let Some(letter) = self.take() else {
                return Ok(Token::End);
            };
            match letter {
                blank if blank <= ' ' => {}
                '/' => self.skip_comment(),
                '"' | '\'' => return self.quoted(letter).map(Token::Word),
                // Kafka takes these for the beginning of a number, and a number for no value.
                digit if digit.is_ascii_digit() || matches!(digit, '.' | '-') => {
                    return Ok(Token::Sign(digit));
                }
                first if is_of_word(first) => return Ok(Token::Word(self.word(first))),
                sign => return Ok(Token::Sign(sign)),
            }
        }
    }

    /// From `/*` to `*/`, else to the end of the line.
    fn skip_comment(&mut self) {
        if self.letters.peek() != Some(&'*') {
            while self.take().is_some_and(|letter| !matches!(letter, '\n' | '\r')) {}
            return;
        }
        self.take();
        let mut before = ' ';
        while let Some(letter) = self.take() {
            if (before, letter) == ('*', '/') {
                return;
            }
            before = letter;
        }
    }

    fn word(&mut self, first: char) -> String {
        let mut word = String::from(first);
        while let Some(letter) = self.letters.peek().copied().filter(|letter| is_of_word(*letter)) {
            word.push(letter);
            self.take();
        }
        word
    }

    fn quoted(&mut self, mark: char) -> Result<String, String> {
        let mut text = String::new();
        loop {
            match self.take() {
                Some(letter) if letter == mark => return Ok(text),
                Some('\\') => text.extend(self.escaped()),
                None | Some('\n' | '\r') => {
                    return Err(self.wrong("a quotation mark is not closed on its line"));
                }
                Some(letter) => text.push(letter),
            }
        }
    }

    /// What a backslash and the letters after it mean; nothing at the end of the text.
    fn escaped(&mut self) -> Option<char> {
        let letter = self.take()?;
        let Some(mut number) = letter.to_digit(8) else {
            return Some(match letter {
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
        // Up to three octal digits, as far as they make one byte.
        let more = if number <= 3 { 2 } else { 1 };
        for _ in 0..more {
            let Some(digit) = self.letters.peek().and_then(|letter| letter.to_digit(8)) else {
                break;
            };
            number = number * 8 + digit;
            self.take();
        }
        char::from_u32(number)
    }
}

fn is_of_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '.' | '-' | '_' | '$') || '\u{a0}' <= letter
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(text: &str) -> (String, Vec<(String, String)>) {
        let jaas = Jaas::read(text).unwrap();
        let plain = |(name, value): (&String, &Secret)| (name.clone(), value.reveal().to_owned());
        (jaas.module.clone(), jaas.options.iter().map(plain).collect())
    }

    fn options(text: &str) -> Vec<(String, String)> {
        read(&format!("a.B required {text};")).1
    }

    fn pairs(given: &[(&str, &str)]) -> Vec<(String, String)> {
        let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        given.iter().map(owned).collect()
    }

    #[test]
    fn a_module_has_its_options() {
        let text = "org.apache.kafka.common.security.plain.PlainLoginModule required \\\n  username=\"a\"\n password='b' user_alice=\"c d\";";
        let (module, found) = read(&text.replace("\\\n", "\n"));
        assert_eq!(module, "org.apache.kafka.common.security.plain.PlainLoginModule");
        assert_eq!(
            found,
            pairs(&[("password", "b"), ("user_alice", "c d"), ("username", "a")])
        );
    }

    #[test]
    fn quotes_escapes_and_comments_are_those_of_kafka() {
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
    fn what_is_wrong_is_told_without_the_text() {
        for (text, told) in [
            ("", "a login module is expected"),
            ("hunter2", "the word required is expected"),
            ("hunter2 hunter2 hunter2;", "the word required is expected"),
            ("a required hunter2=\"hunter2\"", "a semicolon must end it"),
            ("a required password=\"hunter2;", "a quotation mark is not closed"),
            (
                "a required password=\"hun\nter2\";",
                "a quotation mark is not closed",
            ),
            ("a required password=2hunter2;", "an option is expected"),
            ("a required password hunter2;", "an option is expected"),
            ("a required hunter2@x=\"b\";", "an option is expected"),
            (
                "a required; hunter2 required;",
                "there can be only one login module",
            ),
        ] {
            let error = Jaas::read(text).unwrap_err();
            assert!(error.starts_with(told), "{text}: {error}");
            assert!(!error.contains("hunter2"), "{error}");
        }
    }

    /// Writes an option as an operator would.
    fn written(text: &str) -> String {
        let escape = |letter: char| match letter {
            '"' | '\\' => format!("\\{letter}"),
            '\n' => "\\n".to_owned(),
            '\r' => "\\r".to_owned(),
            other => other.to_string(),
        };
        format!("\"{}\"", text.chars().map(escape).collect::<String>())
    }

    proptest! {
        #[test]
        fn what_is_written_reads_back(given in prop::collection::btree_map(any::<String>(), any::<String>(), 0..5)) {
            let text: String = given.iter().map(|(name, value)| format!(" {}={}", written(name), written(value))).collect();
            let expected: Vec<(String, String)> = given.into_iter().collect();
            prop_assert_eq!(options(&text), expected);
        }

        #[test]
        fn any_text_is_read_or_refused(text in "([a-z=;/*'\"\\\\0-9 \n.@-]|required|ü){0,40}") {
            if let Ok(jaas) = Jaas::read(&text) {
                prop_assert!(!jaas.module.is_empty() || text.contains(['"', '\'']));
            }
        }
    }
}
