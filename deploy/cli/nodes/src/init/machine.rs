//! A machine of a cluster, as written on the command line: `HOST` or `HOST=RACK`.

use std::fmt;
use std::str::FromStr;

use cli_io::address::Address;

use crate::certificates::san::SubjectAltName;

/// Longer than the name of any cloud's zone.
const RACK_BYTES_MAX: usize = 128;

/// A host with its rack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Machine {
    pub host: SubjectAltName,
    pub rack: Option<String>,
}

impl Machine {
    /// Returns the machine's address with a port.
    pub fn address(&self, port: u16) -> String {
        let host = self.host.to_string();
        Address { host, port }.to_string()
    }

    /// Returns true if a word is another machine of the same series, domain or network.
    pub fn is_named_like(&self, word: &str) -> bool {
        let Ok(other) = word.parse::<Machine>() else {
            return false;
        };
        let pattern = |machine: &Machine| {
            let host = machine.host.to_string();
            let domain = host.split_once('.').map_or(&*host, |(_, domain)| domain);
            domain.replace(|letter: char| letter.is_ascii_digit(), "")
        };
        let is_numbered = word.contains(|letter: char| letter == '.' || letter.is_ascii_digit());
        other.rack.is_some() || (is_numbered && pattern(&other) == pattern(self))
    }
}

impl FromStr for Machine {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (host, rack) = match text.split_once('=') {
            Some((host, rack)) => (host, Some(parse_rack(rack.trim())?)),
            None => (text, None),
        };
        let host: SubjectAltName = host.trim().parse()?;
        let is_one_remote_machine = match &host {
            SubjectAltName::Dns(name) => name != "localhost" && !name.starts_with('*'),
            SubjectAltName::Ip(address) => !address.is_loopback() && !address.is_unspecified(),
        };
        if !is_one_remote_machine {
            return Err(format!(
                "other machines cannot reach one machine at {host}; for a cluster on this machine, run `millrace up`"
            ));
        }
        Ok(Self { host, rack })
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.rack {
            Some(rack) => write!(f, "{}={rack}", self.host),
            None => self.host.fmt(f),
        }
    }
}

fn parse_rack(text: &str) -> Result<String, String> {
    let is_plain = |character: char| character.is_alphanumeric() || "-_./:".contains(character);
    if text.is_empty() || text.len() > RACK_BYTES_MAX || !text.chars().all(is_plain) {
        return Err(format!(
            "{text:?}: a rack has 1 to {RACK_BYTES_MAX} letters, digits, '-', '_', '.', '/' and ':'"
        ));
    }
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// The host names a folder, and the text is stored in a list.
        #[test]
        fn accepted_machine_is_a_plain_name_and_round_trips(text in "[aZ1.:/=,* \\[\\]\n-]{0,9}") {
            if let Ok(machine) = text.parse::<Machine>() {
                let host = machine.host.to_string();
                prop_assert!(!host.contains(['/', '*']) && !host.starts_with(['.', '-']));
                prop_assert!(!machine.to_string().contains([',', '\n']));
                prop_assert_eq!(machine.to_string().parse(), Ok(machine));
            }
        }
    }
}
