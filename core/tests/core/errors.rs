//! The table of error codes, and the errors that programs make themselves.

use std::borrow::Cow;
use std::path::Path;

use zkcoord::{Error, ErrorCode};

#[test]
fn the_page_has_the_rows_of_the_table() {
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/troubleshooting.md");
    let page = std::fs::read_to_string(page).unwrap();
    let rows: Vec<Vec<String>> = page
        .lines()
        .skip_while(|line| !line.starts_with("| --- | --- | --- | --- | --- |"))
        .skip(1)
        .take_while(|line| line.starts_with('|'))
        .map(|line| line.trim_matches('|').split('|').map(|cell| cell.trim().to_owned()).collect())
        .collect();
    let documented: Vec<_> =
        rows.iter().map(|row| (&*row[0], row[1].parse().unwrap(), &*row[2], &*row[4])).collect();
    let table: Vec<_> =
        ErrorCode::ALL.iter().map(|code| (code.name(), code.value(), code.class(), code.meaning())).collect();
    assert_eq!(documented, table);
}

#[test]
fn the_value_of_an_invalid_argument_may_have_any_usual_type() {
    let errors = [
        Error::invalid_argument("n", 7u16, "is odd"),
        Error::invalid_argument("n", 7.0, "is odd"),
        Error::invalid_argument("n", '7', "is odd"),
        Error::invalid_argument("n", Cow::from("7"), "is odd"),
        Error::invalid_argument("n", Path::new("7").display(), "is odd"),
        Error::invalid_argument("n", format_args!("{}", 3 + 4), "is odd"),
    ];
    for error in errors {
        assert_eq!(error.message(), "n \"7\": is odd");
    }
}
