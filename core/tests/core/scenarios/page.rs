//! The tests that README.md names exist, and docs/scenarios.md has the counts and the reasons of its rows.

use std::path::Path;

const ANSWERS: [&str; 3] = ["passes", "differs", "not offered"];
const SCENARIOS: &str = include_str!("README.md");

fn page() -> String {
    std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/scenarios.md")).unwrap()
}

/// The cells of each scenario: what the peer's test checks, the answer, and the tests, the peer's first.
fn rows(page: &str) -> Vec<Vec<&str>> {
    page.lines().filter(|line| line.ends_with("` |")).map(cells).collect()
}

fn cells(row: &str) -> Vec<&str> {
    row.trim_matches('|').split('|').map(str::trim).collect()
}

/// The tests in a text: each is in backticks, as `PROGRAM MODULE::TEST`.
fn named_tests(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split('`')
        .skip(1)
        .step_by(2)
        .filter(|code| code.contains("::"))
        .filter_map(|code| code.split_once(' '))
}

fn exists(program: &str, test: &str) -> bool {
    let (module, function) = test.rsplit_once("::").unwrap();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(program);
    let file = folder.join(format!("{}.rs", module.replace("::", "/")));
    let source = std::fs::read_to_string(file).unwrap_or_default();
    source.contains(&format!("#[test]\nfn {function}()"))
}

#[test]
fn every_named_test_exists() {
    let rows = rows(SCENARIOS);
    let named = rows.iter().flat_map(|row| named_tests(row[2]));
    let missing: Vec<_> = named.filter(|(program, test)| !exists(program, test)).collect();
    assert!(missing.is_empty(), "scenarios/README.md names tests that do not exist: {missing:#?}");
    assert!(!exists("core", "mutex::a_test_that_does_not_exist") && !exists("core", "nothing::at_all"));
}

#[test]
fn every_scenario_has_an_answer_and_a_test_or_a_reason() {
    let page = page();
    for row in rows(SCENARIOS) {
        assert_eq!(row.len(), 3, "{row:?}");
        assert!(ANSWERS.contains(&row[1]), "{row:?}");
        assert!(row[2].starts_with("`Test") || row[2].starts_with("`Kazoo"), "{row:?}");
        // docs/scenarios.md has the reasons.
        let reason = page.lines().map(cells).find(|line| line.len() == 2 && line[0] == row[0]);
        let is_answered = match row[1] {
            "passes" => named_tests(row[2]).count() > 0,
            _ => reason.is_some_and(|line| line[1].len() > 20),
        };
        assert!(is_answered, "{row:?}");
    }
}

#[test]
fn the_counts_are_those_of_the_rows() {
    let page = page();
    for (peer, heading) in [("Curator", "## Curator"), ("kazoo", "## kazoo")] {
        let part = SCENARIOS.split(&format!("\n{heading}\n")).nth(1).expect(heading);
        let part = part.split("\n## ").next().unwrap();
        let rows = rows(part);
        let [passes, differs, not_offered] =
            ANSWERS.map(|answer| rows.iter().filter(|row| row[1] == answer).count());
        let line = format!("| {peer} | {} | {passes} | {differs} | {not_offered} |", rows.len());
        assert!(page.contains(&line), "docs/scenarios.md must have the line {line}");
    }
}
