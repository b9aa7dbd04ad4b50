//! Splits the input into lines as an editor would show them.
//!
//! This module must not change the contents of a line, or wait for input beyond the next line.

use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

use bytes::{Bytes, BytesMut};
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};

/// The maximum line length: ten times a broker's default request limit.
const LINE_BYTES_MAX: u64 = 1 << 30;

/// The most input that one read takes.
const READ_BYTES: usize = 256 << 10;

const RAW_HINT: &str = "use --raw to send the bytes unchanged";

/// The format of the input.
#[derive(Debug, Clone, Copy)]
pub enum InputFormat {
    /// Bytes separated by line feeds.
    Raw,
    /// Text in its detected encoding, otherwise in the given one, otherwise passed through unchanged.
    Text(Option<&'static Encoding>),
}

/// Calls `on_line` for each line, without its line ending, until it returns false.
///
/// # Errors
/// Fails if the next line cannot be read.
pub fn for_each_line<'a>(
    input: impl BufRead + 'a,
    format: InputFormat,
    mut on_line: impl FnMut(Bytes) -> bool,
) -> io::Result<()> {
    let (mut input, end): (Box<dyn BufRead + 'a>, u8) = match format {
        InputFormat::Raw => (Box::new(input), b'\n'),
        InputFormat::Text(configured) => {
            let mut input = decoding_reader(input, configured)?;
            // A lone carriage return ends a line only if the input has no line feed at all. Otherwise it is data.
            let first = read_until(b'\n', &mut input)?;
            if first.ends_with(b"\n") {
                (Box::new(Cursor::new(first).chain(input)), b'\n')
            } else {
                if first.contains(&b'\r') {
                    eprint(&format!(
                        "the input has no line feed, so it is split at carriage returns; {RAW_HINT}"
                    ));
                }
                (Box::new(Cursor::new(first)), b'\r')
            }
        }
    };
    let mut reader = ChunkReader::default();
    while let Some(chunk) = reader.next_chunk(&mut input, end)? {
        if !split_lines(&chunk, end, format).all(&mut on_line) {
            break;
        }
    }
    Ok(())
}

/// Reads a file, or standard input for `-`, as one value. It has the limit of a line.
///
/// # Errors
/// A usage error that names the file.
pub fn read_whole(path: &Path) -> Result<Bytes, CliError> {
    let mut value = Vec::new();
    let read = if path == Path::new("-") {
        io::stdin().take(LINE_BYTES_MAX).read_to_end(&mut value)
    } else {
        host::open_sequential(path).and_then(|file| file.take(LINE_BYTES_MAX).read_to_end(&mut value))
    };
    let reason = match read {
        Ok(size) if (size as u64) < LINE_BYTES_MAX => return Ok(value.into()),
        Ok(_) => "a record must be smaller than 1 GiB".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(CliError::invalid_file(path, reason))
}

/// Reads whole lines, as many at once as are available.
#[derive(Default)]
struct ChunkReader {
    /// The start of the next line, and then room for the next read.
    buffer: BytesMut,
    filled: usize,
    has_ended: bool,
}

impl ChunkReader {
    /// Returns at least one line. Only the last line of the input may lack its `end`.
    fn next_chunk(&mut self, input: &mut dyn Read, end: u8) -> io::Result<Option<Bytes>> {
        while !self.has_ended {
            if self.filled as u64 >= LINE_BYTES_MAX {
                return Err(line_too_long());
            }
            if self.buffer.len() - self.filled < READ_BYTES / 4 {
                self.buffer.resize(self.filled + READ_BYTES, 0);
            }
            let start = self.filled;
            match input.read(&mut self.buffer[start..]) {
                Ok(0) => self.has_ended = true,
                Ok(read) => self.filled += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
            if let Some(last) = memchr::memrchr(end, &self.buffer[start..self.filled]) {
                return Ok(Some(self.take(start + last + 1)));
            }
        }
        Ok((self.filled > 0).then(|| self.take(self.filled)))
    }

    fn take(&mut self, size: usize) -> Bytes {
        self.filled -= size;
        self.buffer.split_to(size).freeze()
    }
}

fn split_lines(chunk: &Bytes, end: u8, format: InputFormat) -> impl Iterator<Item = Bytes> {
    let text = chunk.strip_suffix(&[end]).unwrap_or(chunk);
    let mut start = 0;
    memchr::memchr_iter(end, text)
        .chain([text.len()])
        .map(move |stop| {
            let mut line = &text[start..stop];
            while let (InputFormat::Text(_), [rest @ .., b'\r']) = (format, line) {
                line = rest;
            }
            start = stop + 1;
            chunk.slice_ref(line)
        })
}

fn line_too_long() -> io::Error {
    io::Error::other("the line is longer than 1 GiB")
}

fn read_until(end: u8, input: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    match input.take(LINE_BYTES_MAX).read_until(end, &mut line)? as u64 {
        LINE_BYTES_MAX => Err(line_too_long()),
        _ => Ok(line),
    }
}

fn decoding_reader<'a>(
    mut input: impl BufRead + 'a,
    configured: Option<&'static Encoding>,
) -> io::Result<Box<dyn BufRead + 'a>> {
    let mut first = read_until(b'\n', &mut input)?;
    // A terminal reports end of input only once.
    let rest = input.take(if first.ends_with(b"\n") { u64::MAX } else { 0 });
    let (detected, bom_len) = host::detect_encoding(&first)?.unzip();
    if let Some(detected) = detected.filter(|detected| *detected != UTF_8) {
        // Warn, because binary data can start with the same bytes.
        eprint(&format!(
            "the input is {} and is converted to UTF-8; {RAW_HINT}",
            detected.name()
        ));
    }
    first.drain(..bom_len.unwrap_or(0));
    let input = Cursor::new(first).chain(rest);
    Ok(
        match detected.or(configured).filter(|encoding| *encoding != UTF_8) {
            None => Box::new(input),
            Some(encoding) => Box::new(BufReader::new(DecodingReader {
                input,
                decoder: encoding.new_decoder_without_bom_handling(),
                ended: None,
            })),
        },
    )
}

/// Converts an input to UTF-8. Malformed input is an error; nothing is replaced.
struct DecodingReader<R> {
    input: R,
    decoder: Decoder,
    ended: Option<DecoderResult>,
}

impl<R: BufRead> Read for DecodingReader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.ended.is_none() {
            let bytes = self.input.fill_buf()?;
            let is_last = bytes.is_empty();
            let (result, read, written) = self
                .decoder
                .decode_to_utf8_without_replacement(bytes, into, is_last);
            self.input.consume(read);
            self.ended =
                Some(result).filter(|result| is_last || matches!(result, DecoderResult::Malformed(..)));
            if written > 0 {
                return Ok(written);
            }
        }
        let name = self.decoder.encoding().name();
        match self.ended {
            Some(DecoderResult::Malformed(..)) => Err(io::Error::other(format!(
                "the input is not valid {name}; {RAW_HINT}"
            ))),
            _ => Ok(0),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    struct Trickle<'a>(&'a [u8]);

    impl Read for Trickle<'_> {
        fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
            (&mut self.0).take(3).read(into)
        }
    }

    /// Reads an input that arrives in three-byte chunks.
    fn read(bytes: &[u8], format: InputFormat) -> (Vec<Vec<u8>>, io::Result<()>) {
        let mut found = Vec::new();
        let ended = for_each_line(BufReader::with_capacity(3, Trickle(bytes)), format, |line| {
            found.push(line.to_vec());
            true
        });
        (found, ended)
    }

    #[test]
    fn bytes_within_a_line_are_preserved() {
        assert_eq!(
            read(b" a\rb \r\r\n\n\xc4\0", InputFormat::Text(None)).0,
            [&b" a\rb "[..], b"", b"\xc4\0"]
        );
        assert_eq!(read(b"\xff\xfea\r\n", InputFormat::Raw).0, [b"\xff\xfea\r"]);
        assert_eq!(
            read(b"\xc4\n", InputFormat::Text(Some(encoding_rs::WINDOWS_1252))).0,
            ["Ä".as_bytes()]
        );
    }

    #[test]
    fn lines_are_whole_across_reads_whatever_their_length() {
        let sizes = [
            5,
            READ_BYTES - 7,
            0,
            0,
            3 * READ_BYTES,
            1,
            READ_BYTES / 2,
            READ_BYTES,
            9,
        ];
        let typed = Vec::from_iter(sizes.iter().zip(b'a'..).map(|(size, letter)| vec![letter; *size]));
        let mut found = Vec::new();

        let ended = for_each_line(&typed.join(&b"\r\n"[..])[..], InputFormat::Text(None), |line| {
            found.push(line);
            true
        });

        ended.unwrap();
        assert!(found == typed);
    }

    #[test]
    fn malformed_input_fails_after_the_preceding_lines() {
        for bytes in [&b"\xff\xfea\0\n\0\x00\xdcb\0\n\0"[..], b"\xff\xfea\0\n\0b"] {
            let (found, ended) = read(bytes, InputFormat::Text(None));
            assert_eq!(found, [b"a"]);
            assert!(ended.unwrap_err().to_string().contains("UTF-16LE"));
        }
    }

    proptest! {
        #[test]
        fn lines_are_independent_of_encoding_and_line_ending(typed in proptest::collection::vec("[a ;Ä上😀]{0,6}", 0..6), end in "\n|\r\n|\r") {
            let text = typed.iter().fold("\u{feff}".to_owned(), |text, line| text + line + &end);
            let wide = |order: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(order).collect::<Vec<u8>>();
            for saved in [text.as_bytes(), &text.as_bytes()[3..], &wide(u16::to_le_bytes), &wide(u16::to_be_bytes)] {
                prop_assert_eq!(read(saved, InputFormat::Text(None)).0, typed.iter().map(String::as_bytes).collect::<Vec<_>>());
            }
        }
    }
}
