//! Separates the comments and string literals of a schema from its other text.

/// What a byte belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Region {
    Code,
    Literal,
    Comment,
}

/// Splits a text into regions. Literals are in single or double quotes, and comments are those of C++. A line may
/// end in just a carriage return.
pub fn regions(mut text: &str) -> impl Iterator<Item = (Region, &str)> {
    std::iter::from_fn(move || {
        let (region, end) = match text.as_bytes() {
            [] => return None,
            [b'/', b'/', ..] => (Region::Comment, text.find(['\n', '\r'])),
            [b'/', b'*', ..] => match text[2..].find("*/") {
                Some(at) => (Region::Comment, Some(at + 4)),
                None => (Region::Code, None),
            },
            [quote @ (b'"' | b'\''), rest @ ..] => (Region::Literal, literal_end(*quote, rest)),
            [_, rest @ ..] => {
                let next = rest.iter().position(|byte| b"/\"'".contains(byte));
                (Region::Code, next.map(|at| at + 1))
            }
        };
        let (first, rest) = text.split_at(end.unwrap_or(text.len()));
        text = rest;
        Some((region, first))
    })
}

/// Returns the length of a literal with both quotes. `rest` follows the opening quote.
fn literal_end(quote: u8, rest: &[u8]) -> Option<usize> {
    let mut is_escaped = false;
    for (at, byte) in rest.iter().enumerate() {
        if *byte == b'\n' || (*byte == quote && !is_escaped) {
            return Some(at + 2);
        }
        is_escaped = *byte == b'\\' && !is_escaped;
    }
    None
}

/// Replaces the comments by blanks, so that errors keep their line numbers.
pub fn blank_comments(text: &str) -> String {
    let mut blanked = String::with_capacity(text.len());
    for (region, part) in regions(text) {
        if region == Region::Comment {
            blanked.extend(part.chars().map(|ch| if ch == '\n' { ch } else { ' ' }));
        } else {
            blanked.push_str(part);
        }
    }
    blanked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comment_marker_in_a_literal_stays() {
        assert_eq!(
            blank_comments("/*é\n*/[\"a\\\"//b\"]//c"),
            "   \n  [\"a\\\"//b\"]   "
        );
    }

    proptest::proptest! {
        #[test]
        fn the_regions_make_up_the_text(text in "[/*\"'\\\\\naé]{0,24}") {
            let joined: String = regions(&text).map(|(_, part)| part).collect();
            assert_eq!(joined, text);
        }
    }
}
