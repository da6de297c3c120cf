// zkcoord/limits.hpp, zkcoord/once.hpp, zkcoord/election.hpp and zkcoord/shards.hpp, under C++17 and C++20.
#include "wrapper.hpp"

#include <atomic>
#include <fstream>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#if defined(__cpp_impl_coroutine)
#include <coroutine>
#endif

using namespace std::chrono_literals;
using zkcoord::Client;
using zkcoord::Contender;
using zkcoord::Guard;
using zkcoord::MissGuardOptions;
using zkcoord::OnceOptions;
using zkcoord::Outcome;
using zkcoord::Status;
using zkcoord::use_future;

static_assert(std::is_nothrow_move_constructible_v<zkcoord::MissGuard> && std::is_move_assignable_v<zkcoord::LoadTurn>);

static void permits_are_for_all_clients_together() {
    auto client = Client::connect(hosts), other = Client::connect(hosts);
    auto mine = client.rate_limiter("/limit", 3, 1h), theirs = other.rate_limiter("/limit", 3, 60min);
    mine.acquire();
    CHECK(theirs.try_acquire(2) && !mine.try_acquire());
    CHECK(throws(Status::timeout, [&] { theirs.acquire(1, 200ms); }));
    CHECK(mine.stats().count() == 1 && mine.stats().timeouts() == 0);
    auto smooth = client.rate_limiter("/smooth", 100, 1h, 2);
    CHECK(smooth.try_acquire(2) && !smooth.try_acquire());
    CHECK(throws(Status::invalid_argument, [&] { smooth.acquire(3); }));
}

static void a_limiter_decides_and_changes() {
    auto client = Client::connect(hosts);
    auto limiter = client.rate_limiter("/decisions", 3, 1h, {}, zkcoord::OnUnreachable::allow);
    CHECK(limiter.peek().remaining() == 3);
    auto decision = limiter.check(3);
    CHECK(decision.allowed() && decision.remaining() == 0 && decision.retry_after() == 0ms);
    CHECK(decision.limit() == 3 && decision.per() == 1h && decision.reset_after() > 50min);
    auto other = Client::connect(hosts);
    CHECK(throws(Status::invalid_argument, [&] { other.rate_limiter("/stored").acquire(); }));
    CHECK(!other.rate_limiter("/stored", 7, 1h).check().degraded());
    CHECK(other.rate_limiter("/stored").check().limit() == 7);
    CHECK(!limiter.check().allowed() && limiter.check().retry_after() > 50min);
    limiter.update(5);
    CHECK(limiter.try_acquire(2) && !limiter.try_acquire());
    CHECK(throws(Status::invalid_argument, [&] { limiter.update(0); }));
    CHECK(throws(Status::invalid_argument, [&] { limiter.update({}, -1ms); }));
    limiter.reset();
    CHECK(limiter.try_acquire(5));
}

static void a_limiter_reserves_settles_and_pauses() {
    auto client = Client::connect(hosts);
    auto limiter = client.rate_limiter("/tokens", 1000, 1h);
    auto reservation = limiter.reserve(400);
    CHECK(reservation.permits() == 400 && !reservation.degraded());
    reservation.settle(20, 30s);
    CHECK(throws(Status::invalid_argument, [&] { reservation.settle(20); }));
    limiter.reserve(100).settle(700, 30s);
    CHECK(limiter.peek(1, 30s).remaining() == 280);
    limiter.pause(3h);
    std::optional<std::chrono::milliseconds> retry_after;
    try {
        limiter.acquire(1, 30s);
    } catch (const zkcoord::Error &error) {
        retry_after = error.retry_after();
    }
    CHECK(retry_after > 2h && retry_after < 4h);
    CHECK(!zkcoord::Error(Status::timeout, "a lock is taken").retry_after());
}

static void missing_keys_are_not_loaded_again() {
    auto client = Client::connect(hosts), other = Client::connect(hosts);
    MissGuardOptions options;
    options.threshold(2).window(1min).hold(1h);
    auto mine = client.miss_guard("/misses", options), theirs = other.miss_guard("/misses", options);
    int loads = 0;
    const std::string key("a\0b", 3);
    const auto nothing = [&](const std::string &asked) {
        CHECK(asked == key);
        loads++;
        return std::optional<int>();
    };
    for (int i = 0; i < 3; i++) CHECK(!mine.load(key, nothing) && !theirs.load(key, nothing, 30s));
    CHECK(loads == 2);
    theirs.forget(key, 30s);
    CHECK(mine.load(key, [] { return std::optional(7); }) == 7);
    CHECK(!mine.load(key, nothing) && loads == 3);
}

static void a_loader_may_throw() {
    auto client = Client::connect(hosts);
    auto misses = client.miss_guard("/throws", MissGuardOptions().threshold(1));
    bool thrown = false;
    try {
        misses.load("key", []() -> std::optional<int> { throw std::runtime_error("from the database"); });
    } catch (const std::runtime_error &error) {
        thrown = std::string(error.what()) == "from the database";
    }
    CHECK(thrown && misses.load("key", [] { return std::optional(7); }) == 7);
}

static void a_value_is_returned_although_it_cannot_be_reported() {
    auto client = Client::connect(hosts);
    auto misses = client.miss_guard("/kept");
    misses.load("key", [] { return std::optional<int>(); });
    const auto closing = [&] {
        client.close();
        return std::optional(7);
    };
    CHECK(misses.load("key", closing) == 7);
}

// Returns whether a thread of this process waits.
static bool is_asleep(pid_t thread) {
    std::string stat;
    std::getline(std::ifstream("/proc/self/task/" + std::to_string(thread) + "/stat"), stat);
    return stat.find(") S ") != std::string::npos;
}

static void waiting_callers_share_a_found_value() {
    auto client = Client::connect(hosts);
    auto misses = client.miss_guard("/shared", MissGuardOptions().share(true).load_timeout(1min));
    std::atomic<pid_t> threads[2] = {0, 0};
    std::future<std::optional<int>> waiters[2];
    std::atomic<int> loads{0};
    const auto load = [&] { return std::optional(++loads); };
    const auto first = misses.load("key", [&] {
        for (int index : {0, 1}) {
            waiters[index] = std::async(std::launch::async, [&, index] {
                threads[index] = gettid();
                return misses.load("key", load);
            });
            EVENTUALLY(is_asleep(threads[index]));
        }
        (void)client.counter("/later").get();  // the client begins its calls in order
        return load();
    });
    /* The waiters came during the first load, so they share the second. */
    CHECK(first == 1 && waiters[0].get() == 2 && waiters[1].get() == 2);
    /* A value that cannot be copied is not shared. */
    const auto unique = [] { return std::optional(std::make_unique<int>(7)); };
    CHECK(**misses.load("key", unique) == 7);
    CHECK(
        throws(Status::invalid_argument, [&] { (void)client.miss_guard("/m", MissGuardOptions().load_timeout(0s)); }));
}

static void a_miss_guard_goes_on_without_servers() {
    auto client = Client::connect(hosts);
    const auto guard = [&](zkcoord::OnUnreachable choice) {
        return client.miss_guard("/unreachable", MissGuardOptions().on_unreachable(choice));
    };
    for (auto choice : {zkcoord::OnUnreachable::raise, zkcoord::OnUnreachable::allow, zkcoord::OnUnreachable::deny}) {
        CHECK(guard(choice).load("key", [] { return std::optional(7); }) == 7);
    }
}

static void one_caller_loads_at_a_time() {
    auto client = Client::connect(hosts), other = Client::connect(hosts);
    auto mine = client.miss_guard("/turns"), theirs = other.miss_guard("/turns");
    {
        auto turn = mine.begin("");
        CHECK(turn && turn->is_held());
        CHECK(throws(Status::timeout, [&] { (void)theirs.begin("", 200ms); }));
        turn->missed(30s);
        CHECK(!turn->is_held() && throws(Status::invalid_argument, [&] { turn->found(); }));
    }
    named(theirs.begin(""))->found();
    CHECK(named(mine.begin("", 30s)).has_value());
    CHECK(named(theirs.begin("", 30s)).has_value());
}

static void the_future_of_a_job_is_part_of_the_job() {
    auto client = Client::connect(hosts);
    auto job = client.once("/future");
    const auto fail = [] { throw zkcoord::Error(Status::timeout, "failed"); };
    for (auto launch : {std::launch::deferred, std::launch::async})
        CHECK(throws(Status::timeout, [&] { job.run([&](Guard &) { return std::async(launch, fail); }); }));
    bool was_held = false;
    CHECK(job.run([&](Guard &guard) {
        const auto work = [&] { was_held = guard.is_held(); };
        return std::async(std::launch::deferred, [=] { return std::async(std::launch::deferred, work).share(); });
    }));
    CHECK(was_held && job.begin().why() == "done");
    CHECK(client.once("/empty").run([](Guard &) { return std::future<int>(); }));
    CHECK(client.once("/value").run([](Guard &) { return std::make_unique<int>(7); }));
}

#if defined(__cpp_impl_coroutine)
// A coroutine that cannot be awaited, and that begins as `Start` says.
template <class Start> struct Coroutine {
    struct promise_type {
        Coroutine get_return_object() {
            const auto destroy = [](void *frame) { std::coroutine_handle<>::from_address(frame).destroy(); };
            return {{std::coroutine_handle<promise_type>::from_promise(*this).address(), destroy}};
        }
        Start initial_suspend() { return {}; }
        std::suspend_always final_suspend() noexcept { return {}; }
        void return_void() {}
        void unhandled_exception() {}
    };
    std::shared_ptr<void> frame;
};

struct Task {
    std::suspend_always operator co_await() && { return {}; }
};

static void a_job_that_is_suspended_does_not_count() {
    auto client = Client::connect(hosts);
    auto job = client.once("/coroutine");
    const auto is_refused = [&](auto work) { return throws(Status::invalid_argument, [&] { job.run(work); }); };
    CHECK(is_refused([](Guard &) -> Coroutine<std::suspend_always> { co_return; }));
    CHECK(is_refused([](Guard &) { return std::suspend_always(); }));
    CHECK(is_refused([](Guard &) { return Task(); }));
    CHECK(job.run([](Guard &) -> Coroutine<std::suspend_never> { co_return; }));
    CHECK(client.once("/ready").run([](Guard &) { return std::suspend_never(); }));
}
#endif

static void a_job_runs_once_unless_it_throws() {
    auto client = Client::connect(hosts), other = Client::connect(hosts, zkcoord::Options().identity("other"));
    auto mine = client.once("/job", OnceOptions().every(24h)), theirs = other.once("/job", OnceOptions().every(24h));
    CHECK(throws(Status::timeout, [&] { mine.run([](Guard &) { throw zkcoord::Error(Status::timeout, "failed"); }); }));
    std::future<bool> standby;
    {
        auto turn = theirs.begin_async(30s, use_future).get();
        CHECK(turn && turn.guard().is_held() && turn.why().empty() && turn.by().empty());
        auto running = mine.begin(0s);
        CHECK(!running && running.why() == "running" && running.by() == "other" &&
              running.since().time_since_epoch() > 1h);
        CHECK(!mine.run([](Guard &) { CHECK(!"called"); }, 0s));
        standby = std::async(std::launch::async, [&] { return mine.run([](Guard &guard) { guard.check(); }); });
        EVENTUALLY(client.mutex("/job/lock").inspect().contenders.size() == 2);
    }
    CHECK(standby.get());
    CHECK(theirs.begin().why() == "done");
    theirs.forget();
    auto again = theirs.begin();
    again.succeed_async({}, use_future).get();
    CHECK(throws(Status::invalid_argument, [&] { again.succeed(); }));
    mine.forget_async({}, use_future).get();
    auto starts = client.once("/job", OnceOptions().key("a").counted(zkcoord::Counted::start));
    starts.begin().withdraw();
    starts.begin().withdraw_async({}, use_future).get();
    CHECK(named(starts.begin()) && !named(starts.begin(0s)));
    auto leap = other.once("/leap", OnceOptions().schedule("0 9 29 2 *").tz("Asia/Tokyo"));
    const auto never = leap.status();
    CHECK(never.overdue && !never.last_success && !never.duration && !never.by);
    CHECK(leap.run([&](Guard &) { CHECK(leap.status().running); }));
    const auto status = leap.status_async(30s, use_future).get();
    CHECK(status.last_success && !status.last_failure && status.duration && status.by == "other" && !status.overdue);
    CHECK(status.next_due > status.last_success && status.next_due->time_since_epoch() % 24h == 0h);
#if defined(__cpp_lib_jthread)
    std::stop_source stop;
    {
        auto turn = mine.begin(stop.get_token(), 30s);
        CHECK(turn && theirs.begin(stop.get_token(), 0s).why() == "running");
    }
    stop.request_stop();
    CHECK(throws(Status::cancelled, [&] { (void)mine.begin(stop.get_token()); }));
#endif
}

static void run_throws_for_a_key_that_is_given_up() {
    auto job = Client::connect(hosts).once("/given-up", OnceOptions().key("v2").attempts(1));
    CHECK(
        throws(Status::overflow, [&] { job.run([](Guard &) { throw zkcoord::Error(Status::overflow, "failed"); }); }));
    CHECK(throws(Status::not_done, [&] { job.run([](Guard &) {}); }));
#if defined(__cpp_lib_jthread)
    CHECK(throws(Status::not_done, [&] { job.run(std::stop_token(), [](Guard &) {}); }));
    CHECK(job.begin(std::stop_token()).why() == "given_up");
#endif
    job.trigger();
    CHECK(job.run([](Guard &) {}) && !job.run([](Guard &) {}));
}

static void a_job_is_given_up_paused_triggered_and_resumed() {
    auto client = Client::connect(hosts);
    auto job = client.once("/controlled", OnceOptions().schedule("0 0 29 2 *").attempts(1));
    CHECK(throws(Status::invalid_argument, [&] { job.pause(); }));
    const auto due = job.begin(30s).guard().due();
    CHECK(due && due->time_since_epoch() % 24h == 0h && job.begin(30s).why() == "given_up");
    job.pause();
    job.trigger();
    const auto status = job.status();
    CHECK(status.paused && status.triggered && status.attempts == 1);
    CHECK(!status.last_success && status.last_failure && !status.duration && !status.running && !status.overdue);
    CHECK(job.begin(30s).guard().due() == due);
    job.resume_async({}, use_future).get();
    CHECK(job.begin(30s).why() == "given_up");
    job.pause_async({}, use_future).get();
    CHECK(job.begin(30s).why() == "paused");
    job.trigger_async({}, use_future).get();
    CHECK(job.run([](Guard &) {}, 30s));
    job.resume();
    CHECK(job.begin(30s).why() == "done" && !job.status().given_up && !client.mutex("/plain").acquire().due());
}

static void one_candidate_leads() {
    auto client = Client::connect(hosts), other = Client::connect(hosts, zkcoord::Options().identity("other"));
    auto mine = client.election("/leader", zkcoord::Scheme::kazoo), theirs = other.election("/leader");
    auto leaders = mine.watch();
    CHECK(!leaders.next() && !mine.leader());
    std::atomic<bool> other_leads{false};
    auto subscription = mine.on_change([&](Outcome<std::optional<Contender>> leader) {
        const auto now = leader.get();
        other_leads = now && now->identity == "other";
    });
    auto guard = mine.campaign(30s);
    CHECK(guard.node().find("__lock__") != std::string::npos && mine.is_leader() && leaders.next()->is_holder);
    auto next = theirs.campaign_async(30s, {}, use_future);
    CHECK(mine.resign() && !guard.is_held() && !mine.is_leader());
    guard.release();
    auto leading = next.get();
    CHECK(leading.token() > guard.token() && theirs.is_leader() && mine.leader()->identity == "other");
    EVENTUALLY(other_leads);
    CHECK(leaders.next_async(30s, use_future).get()->identity == "other");
    CHECK(throws(Status::timeout, [&] { leaders.next(50ms); }));
    CHECK(mine.leader_async(30s, use_future).get()->is_holder);
#if defined(__cpp_lib_jthread)
    leading.release();
    CHECK(named(mine.campaign(std::stop_token(), 30s)).is_held());
    std::stop_source stop;
    stop.request_stop();
    CHECK(throws(Status::cancelled, [&] { leaders.next(stop.get_token()); }));
#endif
}

static void workers_share_shards() {
    auto client = Client::connect(hosts);
    auto shards = client.shards("/shards", 4, zkcoord::MutexOptions().identity("10.0.0.7").name("orders"));
    std::atomic<int> working{0};
    auto running = std::async(std::launch::async, [&] {
        shards.run([&](std::int64_t, Guard &guard) {
            working++;
            while (guard.is_held()) std::this_thread::sleep_for(5ms);
            working--;
            guard.check();
        });
    });
    EVENTUALLY(working == 4);
    CHECK(shards.owners().at(3).identity == "10.0.0.7" && shards.owners_async(30s, use_future).get().size() == 4);
    const auto fail = [](std::int64_t, Guard &) { throw zkcoord::Error(Status::bad_data, "the work failed"); };
    CHECK(throws(Status::bad_data, [&] { client.shards("/shards", 4).run(fail); }));
    CHECK(throws(Status::invalid_argument, [&] { client.shards("/shards", 5).run(fail); }));
    EVENTUALLY(working == 4);
    auto worker = client.shards("/shards", 4).worker();
    const auto shard = worker.next_async(30s, use_future).get();
    CHECK(shard->second.is_held() && shards.owners().at(shard->first).node == shard->second.node());
    shards.leave();
    running.get();
    CHECK(working == 0);
}

static void arguments_are_checked() {
    auto client = Client::connect(hosts);
    CHECK(throws(Status::invalid_argument, [&] { (void)client.rate_limiter("no/slash", 1); }));
    CHECK(throws(Status::invalid_argument, [&] { (void)client.rate_limiter("/l", 0); }));
    CHECK(throws(Status::invalid_argument, [&] { (void)client.rate_limiter("/l", 1, -1ms); }));
    CHECK(throws(Status::invalid_argument, [&] { (void)client.rate_limiter("/l", 1, 1s, 0); }));
    CHECK(throws(Status::invalid_argument, [&] { (void)client.miss_guard("no/slash"); }));
    CHECK(throws(Status::invalid_argument, [] { MissGuardOptions().threshold(-1); }));
    CHECK(throws(Status::invalid_argument, [] { MissGuardOptions().window(-1ms); }));
    CHECK(throws(Status::invalid_argument, [&] { (void)client.miss_guard("/m", MissGuardOptions().threshold(0)); }));
    CHECK(throws(Status::invalid_argument, [&] { (void)client.miss_guard("/m", MissGuardOptions().hold(25h)); }));
}

static void names_arrive_in_the_metrics() {
    auto client = Client::connect(hosts);
    client.counter("/named/counter", zkcoord::CounterOptions().name("a")).add(1);
    client.window_counter("/named/window", 1min, 60, "a").add(1);
    auto striped = client.striped_counter("/named/striped", 1min, "a");
    striped.add();
    striped.flush();
    client.rate_limiter("/named/limiter", 1, 1h, {}, zkcoord::OnUnreachable::raise, "a").acquire();
    const auto misses = client.miss_guard("/named/misses", MissGuardOptions().name("a"));
    const auto job = client.once("/named/job", OnceOptions().name("a"));
    const auto metrics = client.metrics();
    CHECK(metrics.value("zkcoord.counters.changes", {{"name", "a"}, {"result", "ok"}}) == 3);
    CHECK(metrics.value("zkcoord.limit.decisions", {{"name", "a"}}) == 1);
    CHECK(throws(Status::invalid_argument, [&] { metrics.value("decisions"); }));
    CHECK(client.metrics_text().find("{kind=\"miss_guard\",name=\"a\"") != std::string::npos);
    CHECK(client.metrics_text().find("zkcoord_job_runs_total{name=\"a\"") != std::string::npos);
}

static void keys_give_the_paths_of_the_shared_table() {
    std::ifstream table("tests/languages/keys.tsv");
    for (std::string key, path; std::getline(table, key, '\t') && std::getline(table, path);) {
        CHECK(zkcoord::key_path("/keys", key) == path);
    }
    CHECK(table.eof());
    CHECK(zkcoord::key_path("/orders", 8231, "a/b") == "/orders/8231/a%2Fb");
}

int main() {
    set_up("limits");
    RUN(keys_give_the_paths_of_the_shared_table);
    RUN(permits_are_for_all_clients_together);
    RUN(a_limiter_decides_and_changes);
    RUN(a_limiter_reserves_settles_and_pauses);
    RUN(missing_keys_are_not_loaded_again);
    RUN(a_loader_may_throw);
    RUN(a_value_is_returned_although_it_cannot_be_reported);
    RUN(waiting_callers_share_a_found_value);
    RUN(a_miss_guard_goes_on_without_servers);
    RUN(one_caller_loads_at_a_time);
    RUN(a_job_runs_once_unless_it_throws);
    RUN(the_future_of_a_job_is_part_of_the_job);
#if defined(__cpp_impl_coroutine)
    RUN(a_job_that_is_suspended_does_not_count);
#endif
    RUN(run_throws_for_a_key_that_is_given_up);
    RUN(a_job_is_given_up_paused_triggered_and_resumed);
    RUN(one_candidate_leads);
    RUN(names_arrive_in_the_metrics);
    RUN(workers_share_shards);
    RUN(arguments_are_checked);
    return finish();
}
