//! Names to addresses, by the system's resolver. It may take many seconds over a name and cannot be interrupted, while a dial
//! waits for less than one and comes again at once.
//!
//! So questions have threads of their own, which hold up neither files nor the end of the process; only a few are open for one
//! name; and whoever waits takes the first answer, also one to a dial that has given up. Must not remember an answer.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::broadcast;

/// Questions that may be open for one name. More than one, for a question may have been lost.
const OPEN_MAX: usize = 4;

type Name = (String, u16);
type Answer = Result<Vec<SocketAddr>, (io::ErrorKind, String)>;

/// How many questions are open for each name, and where their answers go.
static OPEN: Mutex<BTreeMap<Name, (usize, broadcast::Sender<Answer>)>> = Mutex::new(BTreeMap::new());

/// The addresses that a host has now.
///
/// # Errors
/// The resolver's; `TimedOut` when it says nothing within `patience`.
pub async fn resolve(host: &str, port: u16, patience: Duration) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, port)]);
    }
    let mut answers = ask((host.to_owned(), port), |name| {
        Ok(name.to_socket_addrs()?.collect())
    })?;
    let silent = |_| io::Error::new(io::ErrorKind::TimedOut, "the name is not resolved in time");
    let first = async {
        loop {
            match answers.recv().await {
                // There is a newer one.
                Err(broadcast::error::RecvError::Lagged(_)) => {}
                answer => return answer.map_err(io::Error::other),
            }
        }
    };
    let answer = tokio::time::timeout(patience, first).await.map_err(silent)??;
    answer.map_err(|(kind, why)| io::Error::new(kind, why))
}

/// Asks, unless enough others have; gives the answers from now on.
fn ask(
    name: Name,
    resolver: impl FnOnce(&Name) -> io::Result<Vec<SocketAddr>> + Send + 'static,
) -> io::Result<broadcast::Receiver<Answer>> {
    let mut open = OPEN.lock();
    let (count, answers) = open
        .entry(name.clone())
        .or_insert_with(|| (0, broadcast::Sender::new(1)));
    if *count < OPEN_MAX {
        let thread = std::thread::Builder::new().name("resolve".into());
        thread.spawn(move || answered(&name, resolver(&name)))?;
        *count += 1;
    }
    Ok(answers.subscribe())
}

fn answered(name: &Name, answer: io::Result<Vec<SocketAddr>>) {
    let mut open = OPEN.lock();
    let Some((count, answers)) = open.get_mut(name) else {
        return;
    };
    // All may have given up.
    let _ = answers.send(answer.map_err(|error| (error.kind(), error.to_string())));
    *count -= 1;
    if *count == 0 {
        open.remove(name);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    fn at(last: u8) -> Vec<SocketAddr> {
        vec![SocketAddr::from(([127, 0, 0, last], 1))]
    }

    #[test]
    fn a_silent_resolver_holds_few_threads_and_its_late_answer_serves_a_later_dial() {
        let question = |_| {
            let (speak, silence) = mpsc::channel();
            let answers = ask(("slow".into(), 1), move |_| {
                silence.recv().map_err(io::Error::other)
            });
            (speak, answers.unwrap())
        };
        let (speakers, mut dials): (Vec<_>, Vec<_>) = (0..100).map(question).unzip();
        speakers[0].send(at(7)).unwrap();
        assert_eq!(dials[99].blocking_recv().unwrap(), Ok(at(7)));
        let still_asking = speakers[1..].iter().filter(|speak| speak.send(at(8)).is_ok());
        assert_eq!(still_asking.count(), OPEN_MAX - 1);
    }

    #[test]
    fn no_answer_is_remembered() {
        for last in [1, 2] {
            let mut answers = ask(("moving".into(), 1), move |_| Ok(at(last))).unwrap();
            assert_eq!(answers.blocking_recv().unwrap(), Ok(at(last)));
        }
    }
}
