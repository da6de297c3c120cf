//! A callback that can be registered in several places, and cancelled.

use std::sync::Arc;

use parking_lot::Mutex;

type Function<T> = Box<dyn FnOnce(T) + Send>;

/// A callback that is called at most once. Its clones share the function, which is dropped with the last of them.
#[derive(Clone)]
pub(crate) struct OnceCallback<T>(Arc<Mutex<Option<Function<T>>>>);

impl<T: 'static> OnceCallback<T> {
    pub(crate) fn new(function: impl FnOnce(T) + Send + 'static) -> OnceCallback<T> {
        OnceCallback(Arc::new(Mutex::new(Some(Box::new(function)))))
    }

    /// Calls the function, unless it has been called or cancelled.
    pub(crate) fn call(self, argument: T) {
        // Take the function out first, so that the mutex is not held while it runs.
        let function = self.0.lock().take();
        if let Some(function) = function {
            function(argument);
        }
    }

    /// Returns a function that cancels the callback. It does not keep the callback alive.
    pub(crate) fn canceller(&self) -> impl Fn() + Send + Sync + use<T> {
        let slot = Arc::downgrade(&self.0);
        move || drop(slot.upgrade().and_then(|slot| slot.lock().take()))
    }

    /// Appends the callback to a list. Before the list grows, cancelled callbacks are removed, so that they do not pile up.
    pub(crate) fn add_to(self, list: &mut Vec<OnceCallback<T>>) {
        if list.len() == list.capacity() {
            list.retain(|callback| callback.0.lock().is_some());
            // Make room for as many again. If only a few were removed, the next calls would otherwise scan the list too.
            list.reserve(list.len());
        }
        list.push(self);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cancelled_callbacks_do_not_pile_up() {
        let (sender, receiver) = std::sync::mpsc::channel();
        let mut list = vec![OnceCallback::new(move |()| sender.send(()).unwrap())];
        for _ in 0..1000 {
            let callback = OnceCallback::new(|()| panic!("called after it was cancelled"));
            let cancel = callback.canceller();
            callback.add_to(&mut list);
            cancel();
        }
        assert!(list.len() < 10);
        list.into_iter().for_each(|callback| callback.call(()));
        assert_eq!(receiver.iter().count(), 1);
    }

    #[test]
    fn an_almost_full_list_is_not_scanned_for_each_callback() {
        let mut list = Vec::with_capacity(1024);
        list.extend((1..list.capacity()).map(|_| OnceCallback::new(|()| ())));
        let mut scans = 0;
        for _ in 0..1000 {
            scans += usize::from(list.len() == list.capacity());
            let callback = OnceCallback::new(|()| ());
            let cancel = callback.canceller();
            callback.add_to(&mut list);
            cancel();
        }
        assert_eq!(scans, 1);
    }
}
