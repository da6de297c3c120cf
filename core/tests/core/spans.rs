//! The span of an acquire, as a subscriber of the crate `tracing` gets it.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use parking_lot::Mutex;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};
use zkcoord_testkit::eventually;

use crate::support::{Sandbox, TIMEOUT, granted, in_own_process, settle, started};

/// The fields of a span, with its `span` name, and `parent` if another was entered when it was made.
#[derive(Clone, Debug, Default)]
struct Fields(BTreeMap<&'static str, String>);

/// All spans, and the name of the one that is entered.
#[derive(Clone, Default)]
struct Spans(Arc<Mutex<(Vec<Fields>, Option<String>)>>);

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.0.insert(field.name(), format!("{value:?}").replace('"', ""));
    }
}

impl Subscriber for Spans {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_span()
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        let (spans, entered) = &mut *self.0.lock();
        let mut fields = Fields([("span", span.metadata().name().into())].into());
        fields.0.extend(entered.clone().filter(|_| span.is_contextual()).map(|parent| ("parent", parent)));
        span.record(&mut fields);
        spans.push(fields);
        Id::from_u64(spans.len() as u64)
    }

    fn record(&self, id: &Id, values: &Record<'_>) {
        values.record(&mut self.0.lock().0[id.into_u64() as usize - 1]);
    }

    fn enter(&self, id: &Id) {
        let (spans, entered) = &mut *self.0.lock();
        *entered = Some(spans[id.into_u64() as usize - 1].0["span"].clone());
    }

    fn exit(&self, _: &Id) {
        self.0.lock().1 = None;
    }

    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn event(&self, _: &Event<'_>) {}
}

#[test]
fn an_acquire_has_one_span_below_that_of_its_caller() {
    // Which spans are wanted is remembered for the whole process.
    in_own_process("spans::an_acquire_has_one_span_below_that_of_its_caller", || {
        for handoff in [0, 5] {
            let (sandbox, spans) = (Sandbox::new(), Spans::default());
            let client = sandbox.client();
            let _subscribed = tracing::subscriber::set_default(spans.clone());
            let _request = tracing::info_span!("request").entered();
            let mutex = client.mutex("/lock").handoff(handoff).name("a");
            let first = mutex.acquire().wait().unwrap();
            let mut waiting = started([mutex.acquire(), mutex.acquire(), mutex.acquire()]);
            sandbox.await_children("/lock", if handoff == 0 { 4 } else { 1 });
            (0..2).for_each(|_| settle(&client));
            drop(waiting.pop());
            let mut tokens = vec![first.token()];
            drop(first);
            tokens.extend(waiting.iter_mut().map(|op| granted(op).token()));

            assert!(eventually(TIMEOUT, || spans.0.lock().0[4].0.contains_key("zkcoord.result")));
            let seen = spans.0.lock().0[1..].to_vec();
            assert_eq!((seen.len(), &*seen[3].0["zkcoord.result"]), (4, "cancelled"));
            for (position, (Fields(fields), token)) in seen.iter().zip(tokens).enumerate() {
                let expected = [
                    ("span", "zkcoord.acquire"),
                    ("parent", "request"),
                    ("zkcoord.kind", "mutex"),
                    ("zkcoord.name", "a"),
                    ("zkcoord.path", "/lock"),
                    ("zkcoord.position", &position.to_string()),
                    ("zkcoord.token", &token.to_string()),
                    ("zkcoord.result", "acquired"),
                ];
                assert_eq!(*fields, expected.map(|(field, value)| (field, value.to_owned())).into());
            }
        }
    });
}
