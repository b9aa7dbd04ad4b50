//! The cells that are compared, by name.

/// Partitions of the topic of every load.
pub const PARTITIONS: i32 = 12;

/// How hard a cluster is driven.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Drive {
    /// As many records as it takes, then read back.
    Full,
    /// Half of what Apache Kafka took at full load, as an open loop, read as it comes.
    Half,
    /// 10,000 records a second without lingering, so that requests are small; nobody reads.
    Small,
    /// 1,000 records a second without lingering, read as they come.
    Calm,
    /// No load: a broker with 10,000 partitions is started again.
    Restart,
}

/// How clients speak to brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// In plain text.
    Plain,
    /// By TLS.
    Tls,
}

/// A cluster that cells need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Setup {
    /// Replicas, and so brokers and controllers.
    pub nodes: u8,
    /// How clients speak to it.
    pub protocol: Protocol,
}

/// One comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cell {
    /// What it is called.
    pub name: &'static str,
    /// On which cluster.
    pub setup: Setup,
    /// Bytes of a value.
    pub record_size: usize,
    /// How hard.
    pub drive: Drive,
}

const fn cell(name: &'static str, nodes: u8, record_size: usize, drive: Drive) -> Cell {
    let protocol = Protocol::Plain;
    Cell {
        name,
        setup: Setup { nodes, protocol },
        record_size,
        drive,
    }
}

/// The same over TLS.
const fn over_tls(name: &'static str, mut plain: Cell) -> Cell {
    plain.name = name;
    plain.setup.protocol = Protocol::Tls;
    plain
}

/// All of them. Names that begin alike stand together.
pub const CELLS: [Cell; 14] = [
    cell("rf1-100b-full", 1, 100, Drive::Full),
    cell("rf1-100b-half", 1, 100, Drive::Half),
    cell("rf1-1k-full", 1, 1024, Drive::Full),
    cell("rf1-1k-half", 1, 1024, Drive::Half),
    cell("rf1-1k-small", 1, 1024, Drive::Small),
    cell("rf1-1k-calm", 1, 1024, Drive::Calm),
    cell("rf3-100b-full", 3, 100, Drive::Full),
    cell("rf3-100b-half", 3, 100, Drive::Half),
    cell("rf3-1k-full", 3, 1024, Drive::Full),
    cell("rf3-1k-half", 3, 1024, Drive::Half),
    cell("rf3-1k-small", 3, 1024, Drive::Small),
    cell("rf3-1k-calm", 3, 1024, Drive::Calm),
    over_tls("tls-rf1-1k-full", cell("", 1, 1024, Drive::Full)),
    cell("restart", 1, 100, Drive::Restart),
];

/// The cells whose names begin so.
///
/// # Errors
/// A sentence with all names, where none does.
pub fn named(text: &str) -> Result<&'static [Cell], String> {
    const ALL: &[Cell] = &CELLS;
    let fits = |cell: &Cell| cell.name.starts_with(text);
    let first = ALL.iter().position(fits);
    let count = ALL.iter().filter(|cell| fits(cell)).count();
    first.map(|first| &ALL[first..first + count]).ok_or_else(|| {
        let names: Vec<&str> = ALL.iter().map(|cell| cell.name).collect();
        format!("one of {}, or how several of them begin", names.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_chosen_by_how_their_names_begin() {
        assert_eq!(named("rf3-1k-half").unwrap(), &CELLS[9..10]);
        assert_eq!(named("tls").unwrap(), &CELLS[12..13]);
        assert_eq!(named("rf1").unwrap(), &CELLS[..6]);
        assert_eq!(named("rf1-100b").unwrap().len(), 2);
        assert!(named("rf2").is_err());
    }
}
