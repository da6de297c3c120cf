//! The cells of the grid: which faults meet which servers and clients.

use zkcoord_memory_server::ensemble::Millis;

use crate::faults::{self, Fault};

/// The clients of an ordinary cell, each with an address of its own. More clients are a *crowd* behind one address.
const FEW: usize = 8;

/// The ways to name the servers, with the connect string and the number of servers.
const LAYOUTS: [(&str, &str, usize); 3] = [
    ("one", "127.0.0.1:1", 1),
    ("list", "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3", 3),
    ("balancer", "127.0.0.1:2181", 3),
];

pub struct Cell {
    /// Everything but the second fault, in five words, such as `list plain 8 restart 5s`.
    pub section: String,
    /// The name of the second fault.
    pub name: &'static str,
    pub hosts: &'static str,
    pub servers: usize,
    pub is_secured: bool,
    pub clients: usize,
    pub first: Fault,
    /// The time from the clients' recovery to the second fault.
    pub gap: Millis,
    pub second: Fault,
}

pub fn all() -> Vec<Cell> {
    let mut cells = Vec::new();
    for (layout, hosts, servers) in LAYOUTS {
        let faults = || faults::ALL.into_iter().filter(|(_, fault)| servers > 1 || !fault.needs_ensemble());
        for (handshake, is_secured) in [("plain", false), ("secured", true)] {
            for (first_name, first) in faults() {
                for &(clients, gap) in sizes_and_gaps(first) {
                    let section = format!("{layout} {handshake} {clients} {first_name} {}s", gap / 1000);
                    cells.extend(faults().filter(|(_, second)| *second != Fault::Calm).map(
                        |(name, second)| {
                            let section = section.clone();
                            Cell { section, name, hosts, servers, is_secured, clients, first, gap, second }
                        },
                    ));
                }
            }
        }
    }
    cells
}

/// Crowds and long gaps are slow to simulate, so they follow only the two faults that leave most behind: a pause makes clients
/// move, and a crashed server makes them abandon a handshake.
fn sizes_and_gaps(first: Fault) -> &'static [(usize, Millis)] {
    match first {
        Fault::Calm => &[(FEW, 5000), (28, 5000), (48, 5000)],
        Fault::Pause(4000) | Fault::CrashedServer => &[(FEW, 5000), (FEW, 70_000), (48, 5000)],
        _ => &[(FEW, 5000)],
    }
}

impl Cell {
    pub fn is_crowd(&self) -> bool {
        self.clients > FEW
    }

    /// Returns the six words that name the cell.
    pub fn label(&self) -> String {
        format!("{} {}", self.section, self.name)
    }

    /// Derives the seed of a run from the label (FNV-1a), so that a cell keeps its runs when others are added.
    pub fn seed(&self, round: u64) -> u64 {
        let mix = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
        self.label().bytes().fold(0xcbf2_9ce4_8422_2325, mix).wrapping_add(round)
    }
}

/// Returns whether each word of a pattern matches the word at its place in a label. `*` matches any, and `a|b` either.
pub fn matches(pattern: &str, label: &str) -> bool {
    let mut pairs = pattern.split_whitespace().zip(label.split(' '));
    pairs.all(|(choices, word)| choices == "*" || choices.split('|').any(|choice| choice == word))
}
