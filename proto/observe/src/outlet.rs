//! What a process says about itself, on its way to whoever reads it.
//!
//! Nobody waits for a reader, and nothing fails with one: a thread of its own writes, and until then lines are kept up to a
//! bound. What is lost (nobody reads, the reader has gone, its disk is full) is counted, and told as soon as lines can be
//! written again. Must not: know what a line says.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsFd;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use host::{Clock as _, OsClock};
use parking_lot::{Condvar, Mutex};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime as _, SystemTime};

/// As much is kept for a reader that does not read. The oldest lines go first: the last ones say why a process ended.
const KEPT_BYTES_MAX: usize = 4 << 20;
/// Lines are written together up to this size, which a pipe takes in one piece: several processes may write to one.
const PIECE_BYTES_MAX: usize = 4096;
/// How long a line is held back where another process has made its file one that does not wait.
const NOT_NOW: Duration = Duration::from_millis(20);
/// How long a process that ends waits for a reader that takes nothing in, and for one that does.
const STILL_MAX: Duration = Duration::from_secs(1);
const SETTLING_MAX: Duration = Duration::from_secs(5);
/// How long something may take that waits for no reader.
const BRIEFLY: Duration = Duration::from_millis(100);
/// As much of a pipe everybody may have, and what surely fits into it: the last lines, for a reader that wakes up later.
const PIPE_BYTES_MAX: usize = 1 << 20;
const LAST_BYTES_MAX: usize = PIPE_BYTES_MAX / 2;

/// Where lines go.
pub struct Outlet {
    shared: Arc<Shared>,
    /// The system may have no thread left, just when that is to be said.
    has_thread: bool,
    /// Makes room for the last lines where nobody reads.
    make_room: Box<dyn Fn() + Send + Sync>,
}

struct Shared {
    lines: Mutex<Lines>,
    changed: Condvar,
    end: Mutex<End>,
}

#[derive(Default)]
struct Lines {
    waiting: VecDeque<Vec<u8>>,
    waiting_bytes: usize,
    lost: u64,
    is_writing: bool,
    /// Pieces that were written or lost.
    done: u64,
}

/// The far end.
struct End {
    out: Box<dyn Write + Send>,
    /// It took the first part of a line only.
    is_torn: bool,
}

/// What is written at once.
struct Piece {
    bytes: Vec<u8>,
    lines: u64,
}

/// Standard error, for a process that must not wait for it.
pub fn stderr() -> &'static Outlet {
    static STDERR: OnceLock<Outlet> = OnceLock::new();
    STDERR.get_or_init(|| Outlet::to_stream(io::stderr()))
}

/// Standard output, likewise.
pub fn stdout() -> &'static Outlet {
    static STDOUT: OnceLock<Outlet> = OnceLock::new();
    STDOUT.get_or_init(|| Outlet::to_stream(io::stdout()))
}

/// A standard stream without the buffer and the lock that others may hold.
struct Unbuffered<F>(Arc<F>);

impl<F: AsFd> Write for Unbuffered<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        Ok(rustix::io::write(&self.0, bytes)?)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Outlet {
    fn to_stream(stream: impl AsFd + Send + Sync + 'static) -> Outlet {
        let stream = Arc::new(stream);
        let mut outlet = Outlet::new(Unbuffered(Arc::clone(&stream)));
        outlet.make_room = Box::new(move || {
            // It may be no pipe.
            let _ = rustix::pipe::fcntl_setpipe_size(&*stream, PIPE_BYTES_MAX);
        });
        outlet
    }

    fn new(out: impl Write + Send + 'static) -> Outlet {
        let (out, is_torn) = (Box::new(out), false);
        let shared = Arc::new(Shared {
            lines: Mutex::default(),
            changed: Condvar::new(),
            end: Mutex::new(End { out, is_torn }),
        });
        let writing = Arc::clone(&shared);
        let thread = std::thread::Builder::new().name("log".to_owned());
        let begun = thread.spawn(move || {
            loop {
                writing.write_next();
            }
        });
        Outlet {
            shared,
            has_thread: begun.is_ok(),
            make_room: Box::new(|| ()),
        }
    }

    /// Takes in one line, or several that belong together, with the end of each.
    pub fn say(&self, line: &[u8]) {
        let mut lines = self.shared.lines.lock();
        lines.keep(line.to_vec());
        self.shared.changed.notify_all();
        drop(lines);
        if !self.has_thread {
            self.shared.write_next();
        }
    }

    /// Waits until everything is written, for the end of a process. A reader that takes nothing in is not waited for: the last
    /// lines are left in its pipe, where there is one.
    pub fn settle(&self) {
        self.settle_within(STILL_MAX, SETTLING_MAX);
        let mut lines = self.shared.lines.lock();
        if lines.are_open() {
            lines.keep_last(LAST_BYTES_MAX);
            drop(lines);
            (self.make_room)();
            self.settle_within(STILL_MAX, STILL_MAX);
        }
    }

    /// As [`Self::settle`], in so short a time that one may go on afterwards.
    pub fn settle_briefly(&self) {
        self.settle_within(BRIEFLY, BRIEFLY);
    }

    fn settle_within(&self, still_max: Duration, max: Duration) {
        let clock = OsClock::new();
        let began = clock.now();
        let mut lines = self.shared.lines.lock();
        while lines.are_open() && clock.now().since(began) < max {
            let done = lines.done;
            let mut is_still = |lines: &mut Lines| lines.are_open() && lines.done == done;
            let waited = (self.shared.changed).wait_while_for(&mut lines, &mut is_still, still_max);
            if waited.timed_out() {
                return;
            }
        }
    }
}

impl Write for &Outlet {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.say(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Lines {
    fn are_open(&self) -> bool {
        self.is_writing || !self.waiting.is_empty()
    }

    fn keep(&mut self, line: Vec<u8>) {
        self.waiting_bytes += line.len();
        self.waiting.push_back(line);
        self.keep_last(KEPT_BYTES_MAX);
    }

    fn keep_last(&mut self, bytes_max: usize) {
        while bytes_max < self.waiting_bytes && 1 < self.waiting.len() {
            self.waiting_bytes -= self.waiting.pop_front().map_or(0, |line| line.len());
            self.lost += 1;
        }
    }

    /// The next lines, behind the word that others are lost.
    fn take(&mut self) -> Piece {
        let (mut bytes, mut lines) = (Vec::new(), std::mem::take(&mut self.lost));
        if 0 < lines {
            bytes = lost(lines).into_bytes();
        }
        while let Some(line) = self.waiting.front()
            && (bytes.is_empty() || bytes.len() + line.len() <= PIECE_BYTES_MAX)
        {
            bytes.extend_from_slice(line);
            lines += 1;
            self.waiting_bytes -= line.len();
            self.waiting.pop_front();
        }
        Piece { bytes, lines }
    }
}

/// As a line of the log has it.
fn lost(lines: u64) -> String {
    let mut said = String::new();
    // A text takes everything in.
    let _ = SystemTime.format_time(&mut Writer::new(&mut said));
    said + &format!(
        "  WARN {lines} earlier lines of this log are lost: they could not be written, or nobody read them\n"
    )
}

impl Shared {
    /// Waits for lines and writes some.
    fn write_next(&self) {
        let mut lines = self.lines.lock();
        self.changed
            .wait_while(&mut lines, |lines| lines.waiting.is_empty());
        let piece = lines.take();
        lines.is_writing = true;
        drop(lines);
        let written = self.end.lock().write(&piece.bytes);
        let mut lines = self.lines.lock();
        if written.is_err() {
            // Where to would that be told? With the next lines that can be written.
            lines.lost += piece.lines;
        }
        lines.is_writing = false;
        lines.done += 1;
        self.changed.notify_all();
    }
}

impl End {
    fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        if self.is_torn {
            self.write_all(b"\n")?;
        }
        self.write_all(piece)
    }

    fn write_all(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            match self.out.write(bytes) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(count) => {
                    self.is_torn = bytes[count - 1] != b'\n';
                    bytes = &bytes[count..];
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => std::thread::sleep(NOT_NOW),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::sync::mpsc::{Receiver, Sender, channel};

    use super::*;

    /// A far end that does for each write what it is told to, and waits until it is.
    struct Reader {
        does: Receiver<io::Result<usize>>,
        took: Sender<String>,
    }

    impl Write for Reader {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let count = self.does.recv().unwrap_or(Ok(usize::MAX))?.min(bytes.len());
            let _ = self
                .took
                .send(String::from_utf8_lossy(&bytes[..count]).into_owned());
            Ok(count)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn outlet() -> (Outlet, Sender<io::Result<usize>>, Receiver<String>) {
        let ((does, doing), (taking, took)) = (channel(), channel());
        let reader = Reader {
            does: doing,
            took: taking,
        };
        (Outlet::new(reader), does, took)
    }

    fn settle(outlet: &Outlet) {
        outlet.settle_within(Duration::from_secs(600), Duration::from_secs(600));
    }

    /// Everything that is written until now.
    fn all(outlet: &Outlet, took: &Receiver<String>) -> String {
        settle(outlet);
        took.try_iter().collect()
    }

    /// Whoever logged waited for the reader, and a broker stood still.
    #[test]
    fn a_reader_that_sleeps_holds_nobody_up_and_misses_the_oldest_lines_only() {
        let (outlet, does, took) = outlet();
        let line = |number: usize| format!("{number:0>1023}\n");
        let count = 3 * KEPT_BYTES_MAX / 1024;
        for number in 0..count {
            outlet.say(line(number).as_bytes());
        }
        outlet.settle_briefly();
        assert!(outlet.shared.lines.lock().waiting_bytes <= KEPT_BYTES_MAX);

        drop(does);
        let told = all(&outlet, &took);
        let lost: usize = told
            .split("WARN ")
            .nth(1)
            .unwrap()
            .split(' ')
            .next()
            .unwrap()
            .parse()
            .unwrap();
        let written = told.lines().count() - 1;
        assert_eq!(lost + written, count);
        assert!(
            told.ends_with(&line(count - 1)),
            "the last one says why a process ended"
        );
    }

    /// Whoever comes back after hours still sees why the process ended.
    #[test]
    fn the_last_lines_are_left_in_the_pipe_of_a_reader_that_sleeps() {
        let (mut reader, writer) = io::pipe().unwrap();
        let outlet = Outlet::to_stream(writer);
        for number in 0..30_000 {
            outlet.say(format!("{number:0>99}\n").as_bytes());
        }
        outlet.say(b"the end\n");
        outlet.settle();
        settle(&outlet);
        assert!(!outlet.shared.lines.lock().are_open(), "all is in the pipe");

        let (mut said, mut some) = (Vec::new(), [0; 4096]);
        while !said.ends_with(b"the end\n") {
            let count = reader.read(&mut some).unwrap();
            said.extend_from_slice(&some[..count]);
        }
        let said = String::from_utf8(said).unwrap();
        assert!(said.starts_with(&"0".repeat(99)));
        assert!(said.contains(" WARN "));
    }

    /// That lines were missing was told to nobody.
    #[test]
    fn lines_that_cannot_be_written_are_counted_and_that_is_told_once_they_can_be() {
        let (outlet, does, took) = outlet();
        for kind in [ErrorKind::StorageFull, ErrorKind::BrokenPipe] {
            does.send(Err(kind.into())).unwrap();
            outlet.say(b"lost\n");
            settle(&outlet);
        }
        drop(does);
        outlet.say(b"seen\n");
        let told = all(&outlet, &took);
        assert!(told.contains("WARN 2 earlier lines"), "{told}");
        assert!(told.ends_with("\nseen\n"), "{told}");
        outlet.say(b"also seen\n");
        assert_eq!(all(&outlet, &took), "also seen\n", "told once");
    }

    #[test]
    fn a_torn_line_spoils_no_other_and_what_is_only_late_is_written() {
        let (outlet, does, took) = outlet();
        does.send(Ok(3)).unwrap();
        does.send(Err(ErrorKind::StorageFull.into())).unwrap();
        outlet.say(b"torn in the middle\n");
        settle(&outlet);
        does.send(Err(ErrorKind::WouldBlock.into())).unwrap();
        does.send(Err(ErrorKind::Interrupted.into())).unwrap();
        drop(does);
        outlet.say(b"whole\n");
        let told = all(&outlet, &took);
        assert!(told.starts_with("tor\n2"), "{told}");
        assert!(told.ends_with("\nwhole\n"), "{told}");
    }
}
