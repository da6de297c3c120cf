//! A leader that is stopped, replaced and resumed. Until it notices, it answers reads and `sync` from what it has. A client that
//! has just lost a reply must not conclude from such an answer that its create was never applied.

use std::time::Duration;

use crate::support::{DEADLINE, SESSION, TIMEOUT, setting};
use zkcoord::{Client, ErrorCode, Guard};
use zkcoord_testkit::{Frame, Observer, Op, Proxy, Rule, ZooKeeper, eventually};

/// The step of the client whose reply is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// The create of an acquire that goes on.
    Acquire,
    /// The create of an acquire that times out meanwhile.
    GiveUp,
    /// The delete of a release.
    Release,
}

struct Trio {
    zookeeper: ZooKeeper,
    proxies: Vec<Proxy>,
    client: Client,
    rival: Client,
}

fn connect(hosts: &str) -> Client {
    Client::builder(hosts).session_timeout(SESSION).connect().wait().unwrap()
}

/// Returns the number of handshakes of clients that the server has answered.
fn handshakes(frames: &[Frame]) -> usize {
    frames.iter().filter(|frame| frame.is_reply(Op::Connect)).count()
}

impl Trio {
    fn start() -> Trio {
        // Followers notice soon that the leader is gone, and the leader looks after its followers every half tick.
        let builder = ZooKeeper::builder().nodes(3).tick_time(Duration::from_millis(500));
        let zookeeper = builder.property("syncLimit", "4").start().unwrap();
        let proxies: Vec<_> = (0..3).map(|node| Proxy::start(&zookeeper.host(node)).unwrap()).collect();
        let hosts: Vec<_> = proxies.iter().map(Proxy::address).collect();
        let (client, rival) = (connect(&hosts.join(",")), connect(&zookeeper.hosts()));
        drop(rival.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap());
        Trio { zookeeper, proxies, client, rival }
    }

    fn nodes(&self) -> Vec<String> {
        let observer = Observer::connect(&self.zookeeper.hosts()).unwrap();
        observer.children("/lock").unwrap().unwrap_or_default()
    }

    fn acquire(&self) -> zkcoord::Op<Guard> {
        self.client.mutex("/lock").acquire().timeout(TIMEOUT)
    }

    /// Replaces the leader, loses the reply to a step, resumes the old leader, and lets the client reach no other server at
    /// first. Returns whether the old leader has accepted the client.
    fn round(&self, step: Step) -> bool {
        let old = self.zookeeper.leader().unwrap();
        let others = [(old + 1) % 3, (old + 2) % 3];
        self.proxies[old].refuse(true);
        self.zookeeper.pause(old).unwrap();
        let mode = |node| self.zookeeper.mode(node);
        assert!(eventually(TIMEOUT, || others.iter().any(|node| mode(*node).as_deref() == Some("leader"))));
        // With the new leader: the old one does not know of any of this.
        let mut held = (step == Step::Release).then(|| self.acquire().wait().unwrap());
        self.client.mutex("/other").acquire().timeout(TIMEOUT).wait().unwrap().release().wait().unwrap();
        let lost = if step == Step::Release { Op::Delete } else { Op::Create };
        let rules: Vec<Rule> = others.iter().map(|node| self.proxies[*node].swallow_reply(lost, 1)).collect();
        self.proxies[old].clear_frames();
        let mut acquiring = None;
        let mut releasing = None;
        match step {
            Step::Acquire => acquiring = Some(self.acquire()),
            Step::GiveUp => acquiring = Some(self.acquire().timeout(DEADLINE)),
            Step::Release => releasing = held.take().map(|guard| guard.release().timeout(TIMEOUT)),
        }
        drop(acquiring.as_mut().and_then(|op| op.wait_for(Duration::ZERO)));
        drop(releasing.as_mut().and_then(|op| op.wait_for(Duration::ZERO)));
        assert!(eventually(TIMEOUT, || rules.iter().any(|rule| rule.fired() > 0)));
        others.iter().for_each(|node| self.proxies[*node].refuse(true));
        self.proxies[old].refuse(false);
        let asks = |frames: &[Frame]| frames.iter().any(|frame| frame.is_request(Op::Connect));
        assert!(self.proxies[old].wait_for(TIMEOUT, asks));
        // An attempt that has given up looks for its node in the background, once there is a connection.
        let given_up = (step == Step::GiveUp).then(|| acquiring.take()?.wait_for(TIMEOUT)).flatten();
        self.zookeeper.resume(old).unwrap();
        let accepted = self.proxies[old].wait_for(Duration::from_secs(1), |frames| handshakes(frames) > 0);
        // Until here the old leader may answer what it likes.
        std::thread::sleep(Duration::from_millis(300));
        others.iter().for_each(|node| {
            self.proxies[*node].clear_rules();
            self.proxies[*node].refuse(false);
        });
        let outcome = given_up.or_else(|| acquiring.map(|mut op| op.wait_for(TIMEOUT).unwrap()));
        if let Some(mut releasing) = releasing {
            releasing.wait_for(TIMEOUT).unwrap().unwrap();
        }
        self.zookeeper.wait_ready(TIMEOUT).unwrap();
        match outcome {
            // It was acquired in time, before the other servers refused the client.
            Some(Ok(guard)) if step == Step::GiveUp => drop(guard),
            Some(Ok(guard)) => {
                assert!(guard.is_held());
                let refused = self.rival.mutex("/lock").acquire().timeout(Duration::from_millis(300)).wait();
                assert_eq!(refused.unwrap_err().code(), ErrorCode::Timeout, "two holders");
                assert!(eventually(TIMEOUT, || self.nodes().len() == 1));
                let nodes = self.nodes();
                assert!(
                    nodes.len() == 1 && guard.node().ends_with(&nodes[0]),
                    "{} and {nodes:?}",
                    guard.node()
                );
                guard.release().timeout(TIMEOUT).wait().unwrap();
            }
            Some(Err(error)) => {
                assert_eq!((step, error.code()), (Step::GiveUp, ErrorCode::Timeout), "{error}");
            }
            None => assert_eq!(step, Step::Release),
        }
        assert!(eventually(TIMEOUT, || self.nodes().is_empty()), "{step:?}: left {:?}", self.nodes());
        accepted
    }
}

/// `ZKCOORD_TEST_ROUNDS` sets another number of rounds.
#[test]
fn an_answer_of_a_deposed_leader_decides_nothing() {
    let trio = Trio::start();
    let session = trio.client.session_id().unwrap();
    let rounds = setting("ZKCOORD_TEST_ROUNDS", 3);
    let steps = [Step::GiveUp, Step::Acquire, Step::Release];
    let accepted = (0..rounds).filter(|round| trio.round(steps[round % steps.len()])).count();
    eprintln!("{rounds} rounds; the deposed leader accepted the client in {accepted}");
    assert_eq!(trio.client.session_id().unwrap(), session, "no session may end");
}
