//! The sample of the crate's README, and the same calls on smol's executor.

use zkcoord_testkit::{Observer, shared};

use crate::support::{Sandbox, TIMEOUT};

mod readme {
    include!(concat!(env!("OUT_DIR"), "/sample.rs"));

    pub(super) fn run() -> zkcoord::Result<()> {
        main()
    }
}

#[test]
fn the_sample_of_the_readme_runs() {
    readme::run().unwrap();
    let (runs, _) =
        Observer::connect(&shared().hosts()).unwrap().data("/app/counters/runs").unwrap().unwrap();
    assert_eq!(runs, 1i64.to_be_bytes());
}

#[test]
fn tasks_of_smol_share_a_lock_and_a_counter() {
    let client = Sandbox::new().client();
    let tasks: Vec<_> = (0..4)
        .map(|_| {
            let (mutex, counter) = (client.mutex("/lock"), client.counter("/counter"));
            smol::spawn(async move {
                let guard = mutex.acquire().timeout(TIMEOUT).await.unwrap();
                let before = counter.get().await.unwrap();
                smol::Timer::after(std::time::Duration::from_millis(1)).await;
                assert_eq!(counter.increment().await.unwrap(), before + 1);
                guard.release().await.unwrap();
            })
        })
        .collect();
    tasks.into_iter().for_each(smol::block_on);
    assert_eq!(smol::block_on(async { client.counter("/counter").get().await }).unwrap(), 4);
}
