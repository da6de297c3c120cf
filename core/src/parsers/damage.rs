//! Makes inputs that are nearly right, and so get past the first checks of a parser.

use fastrand::Rng;

const WORDS: [&str; 24] = [
    " ",
    "\n",
    "\0",
    "/",
    "/.",
    "..",
    "//",
    ":",
    ",",
    ";",
    "@",
    "=",
    "?",
    "[",
    "]",
    "*",
    "+",
    "-",
    "tcp://",
    "tcp+tls://",
    "ü",
    "İ",
    "\u{ff0c}",
    "\u{1f512}",
];

/// Returns one of the samples with one to three changes.
pub(crate) fn damaged(samples: &[Vec<u8>], random: &mut Rng) -> Vec<u8> {
    let mut bytes = samples[random.usize(..samples.len())].clone();
    for _ in 0..random.usize(1..=3) {
        let at = random.usize(..=bytes.len());
        let up_to = |length: usize| at..bytes.len().min(at + length);
        let (place, new) = match random.u8(..10) {
            0 => (at..bytes.len(), Vec::new()),
            1 => (up_to(random.usize(1..9)), Vec::new()),
            2 => (up_to(1), vec![random.u8(..)]),
            3 => (at..at, WORDS[random.usize(..WORDS.len())].into()),
            4 => (at..at, piece(&samples[random.usize(..samples.len())], random)),
            5 => (up_to(4), (boundary_value(random) as i32).to_be_bytes().into()),
            6 => (up_to(8), boundary_value(random).to_be_bytes().into()),
            _ => (next_number(&bytes, at), boundary_value(random).to_string().into()),
        };
        bytes.splice(place, new);
    }
    bytes
}

/// Returns a boundary value: a number near 0 or near a power of two, often at the limit of an integer type.
fn boundary_value(random: &mut Rng) -> i64 {
    let power = [0, 31, 32, 63, 63, random.u32(..64)][random.usize(..6)];
    let number = (1_i64 << power).wrapping_add(random.i64(-2..=1));
    if random.u8(..4) == 0 { number.wrapping_neg() } else { number }
}

fn piece(bytes: &[u8], random: &mut Rng) -> Vec<u8> {
    let start = random.usize(..=bytes.len());
    bytes[start..random.usize(start..=bytes.len())].to_vec()
}

/// Returns the range of the first run of decimal digits that ends after `at`.
fn next_number(bytes: &[u8], at: usize) -> std::ops::Range<usize> {
    let digit = at + bytes[at..].iter().take_while(|byte| !byte.is_ascii_digit()).count();
    let is_digit = |byte: &&u8| byte.is_ascii_digit();
    digit - bytes[..digit].iter().rev().take_while(is_digit).count()
        ..digit + bytes[digit..].iter().take_while(is_digit).count()
}
