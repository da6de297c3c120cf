use std::panic::catch_unwind;

use super::PARSERS;
use super::damage::damaged;

#[test]
fn parsers_keep_their_properties_for_damaged_input() {
    let rounds = if std::env::var("ZKCOORD_FULL").is_ok_and(|full| full == "1") { 100_000 } else { 1500 };
    let mut failures = Vec::new();
    for parser in &PARSERS {
        let (name, samples, mut random) = (parser.name, (parser.samples)(), fastrand::Rng::with_seed(35));
        for sample in &samples {
            assert!(parser.check(sample), "{name} refuses its sample \"{}\"", sample.escape_ascii());
        }
        let accepted = (0..rounds).try_fold(0, |accepted, _| {
            let input = damaged(&samples, &mut random);
            catch_unwind(|| accepted + usize::from(parser.check(&input))).map_err(|_| input)
        });
        match accepted {
            Ok(accepted) if (rounds / 100..rounds - rounds / 100).contains(&accepted) => {}
            Ok(accepted) => {
                failures.push(format!("{name} accepts {accepted} of {rounds}, which tests little"));
            }
            Err(input) => failures.push(format!("{name} fails for \"{}\"", input.escape_ascii())),
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
