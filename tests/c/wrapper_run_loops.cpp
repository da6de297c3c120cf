// What `run` does with the results, exceptions and threads of C++.
#include "wrapper.hpp"

#include <atomic>
#include <future>
#include <stdexcept>

using namespace std::chrono_literals;
using zkcoord::Client;
using zkcoord::Guard;
using zkcoord::Status;

static Client connect() { return Client::connect(hosts, zkcoord::Options().session_timeout(60s)); }

static void a_leader_returns_its_value() {
    auto election = connect().election("/values");
    const auto nothing = [](Guard &) {};
    election.leave();
    CHECK(!election.run(nothing));
    CHECK(election.run(nothing));
    const auto deferred = [](Guard &guard) {
        return std::async(std::launch::deferred, [&] { return std::make_unique<bool>(guard.is_held()); });
    };
    CHECK(*election.run(deferred).value());
    CHECK(!election.run([&](Guard &) { return election.resign(); }).has_value());
}

static void a_served_job_reports_its_exceptions() {
    auto job = connect().once("/served", zkcoord::OnceOptions().schedule("* * * * * *").max_delay(1h));
    int calls = 0, errors = 0;
    const auto fail_once = [&](Guard &) {
        if (++calls == 1) throw std::runtime_error("failed");
        job.leave();
    };
    job.serve(fail_once, [&](std::exception_ptr) { errors++; });
    CHECK(calls == 2 && errors == 1 && job.status().last_success);
    job.serve(fail_once);
    CHECK(calls == 3);
}

static void a_nested_loss_is_no_failure() {
    int terms = 0, thrown = 0;
    const auto lead = [&](Guard &guard) {
        if (++terms == 2) throw 7;
        if (terms == 3) return terms;
        guard.remove(guard.node());
        try {
            for (;; pause_ms(5)) guard.check();
        } catch (...) {
            std::throw_with_nested(std::runtime_error("wrapped"));
        }
    };
    const auto on_error = [&](std::exception_ptr error) {
        try {
            std::rethrow_exception(error);
        } catch (int number) {
            thrown = number;
        }
    };
    CHECK(connect().election("/nested").run(lead, on_error) == 3 && thrown == 7);
}

static void a_shard_is_retried_until_its_handler_throws() {
    std::atomic<int> healthy{0}, failures{0};
    const auto work = [&](std::int64_t shard, Guard &guard) {
        if (shard == 1) throw zkcoord::Error(Status::bad_data, "a bad row");
        healthy++;
        EVENTUALLY(!guard.is_held());
        throw std::runtime_error("only printed");
    };
    const auto on_error = [&](std::int64_t shard, std::exception_ptr error) {
        CHECK(shard == 1);
        EVENTUALLY(healthy > 0);
        if (++failures == 2) std::rethrow_exception(error);
    };
    CHECK(throws(Status::bad_data, [&] { connect().shards("/shards", 2).run(work, on_error); }));
    CHECK(healthy == 1);
}

static void a_close_waits_for_a_job_but_not_for_its_caller() {
    auto client = connect();
    std::atomic<bool> has_started{false}, is_closing{false};
    auto job = std::async(std::launch::async, [&] {
        const auto outlast = [&](Guard &) {
            has_started = true;
            EVENTUALLY(is_closing);
        };
        return client.once("/job").run(outlast, 30s);
    });
    EVENTUALLY(has_started);
    const auto lead = [&](Guard &guard) {
        const auto listening = guard.subscribe_lost([&] { is_closing = true; });
        const auto start = now_ms();
        client.close();
        CHECK(now_ms() - start < 22500);  // the grace period
    };
    CHECK(throws(Status::closed, [&] { client.election("/closing").run(lead); }));
    CHECK(job.get() && connect().once("/job").begin(30s).why() == "done");
}

static void the_grace_period_bounds_a_hand_over() {
    const auto connect_with = [](std::chrono::milliseconds period) {
        return Client::connect(hosts, zkcoord::Options().session_timeout(60s).grace_period(period));
    };
    CHECK(throws(Status::invalid_argument, [&] { (void)connect_with(-1ms); }));
    CHECK(throws(Status::invalid_argument, [&] { (void)connect_with(25h); }));
    auto election = connect_with(0ms).election("/grace");
    const auto guard = election.campaign(30s);
    election.resign();
    CHECK(named(connect().election("/grace").campaign(20s)).is_held());  // the default is 22.5 s
}

#if defined(__cpp_lib_jthread)
static void a_turn_that_arrives_after_a_stop_is_withdrawn() {
    auto client = connect();
    auto job = client.once("/stopped", zkcoord::OnceOptions().counted(zkcoord::Counted::start));
    // The turn has to queue behind this callback.
    std::stop_source stop;
    std::atomic<bool> is_blocking{false};
    const auto blocker = client.counter("/n").get_async(30s, [&](auto) {
        is_blocking = true;
        EVENTUALLY(stop.stop_requested());
    });
    EVENTUALLY(is_blocking);
    const auto stopper = std::async(std::launch::async, [&] {
        EVENTUALLY(job.status().running);
        stop.request_stop();
    });
    CHECK(throws(Status::cancelled, [&] { (void)job.begin(stop.get_token(), 30s); }));
    blocker.wait();
    EVENTUALLY(named(job.begin(30s)));
}
#endif

int main() {
    set_up("wrapper_run_loops");
    RUN(a_leader_returns_its_value);
    RUN(a_served_job_reports_its_exceptions);
    RUN(the_grace_period_bounds_a_hand_over);
    RUN(a_nested_loss_is_no_failure);
    RUN(a_shard_is_retried_until_its_handler_throws);
    RUN(a_close_waits_for_a_job_but_not_for_its_caller);
#if defined(__cpp_lib_jthread)
    RUN(a_turn_that_arrives_after_a_stop_is_withdrawn);
#endif
    return finish();
}
