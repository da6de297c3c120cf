// A service whose callbacks borrow its members is stopped and loses its session. It runs under each sanitizer.
#include "wrapper.hpp"

#include <atomic>

#include "kit.h"

using namespace std::chrono_literals;
using zkcoord::Client;
using zkcoord::Guard;
using zkcoord::Status;

static char server[TEXT];

// Counts without ordering any threads, so that it hides no race.
class Count {
public:
    void add() { count_.fetch_add(1, std::memory_order_relaxed); }
    int get() const { return count_.load(std::memory_order_relaxed); }

private:
    std::atomic<int> count_{0};
};

class Service {
public:
    Client client = Client::connect(hosts);
    Count uploads, runs, terms, shards;

private:
    void upload(const std::stop_token &stop) {
        std::vector<std::string> notes{"started"};
        const auto guard = client.mutex("/upload").acquire(stop);
        const auto losing = guard.subscribe_lost([&] {
            pause_ms(2);  // lets the holder leave the scope
            notes.push_back("aborted");
        });
        client.counter("/uploads").add_async(1, 30s, zkcoord::use_future).get();
        uploads.add();
        while (guard.is_held()) {
            if (stop.stop_requested()) guard.max_hold(0ms);
            pause_ms(3);
        }
    }

    void keep_uploading(const std::stop_token &stop) {
        while (!stop.stop_requested()) {
            try {
                upload(stop);
            } catch (const zkcoord::Error &error) {
                CHECK(error.status() != Status::internal);
            }
        }
    }

    static void work(Count &count, Guard &guard) {
        std::string state = "working";
        const std::stop_callback stopping(guard.lost(), [&] { state = "stopping"; });
        count.add();
        while (guard.is_held()) pause_ms(2);
    }

    std::vector<std::string> lines_;
    std::vector<zkcoord::State> states_;
    zkcoord::Subscription log_ =
        zkcoord::subscribe_log(zkcoord::LogLevel::debug, [this](auto, auto &line) { lines_.push_back(line); });
    zkcoord::Subscription state_ = client.on_state([this](auto state) { states_.push_back(state); });
    std::jthread uploader_{[this](std::stop_token stop) { keep_uploading(stop); }};
    std::jthread server_{[this](std::stop_token stop) {
        client.once("/job", zkcoord::OnceOptions().every(50ms)).serve(stop, [&](Guard &) { runs.add(); });
    }};
    std::jthread leader_{[this](std::stop_token stop) {
        client.election("/leader").run(stop, [&](Guard &guard) { work(terms, guard); });
    }};
    std::jthread worker_{[this](std::stop_token stop) {
        client.shards("/shards", 1).run(stop, [&](auto, Guard &guard) { work(shards, guard); });
    }};
};

static void wait_for_round(const Service &service, int round) {
    alarm(120);  // for each round, instead of the whole test
    const int runs = service.runs.get();
    EVENTUALLY(service.uploads.get() > round && service.terms.get() > round && service.shards.get() > round &&
               service.runs.get() > runs);
}

static void a_service_is_stopped() {
    for (int round = 0; round < (is_full() ? 200 : 5); round++) wait_for_round(*std::make_unique<Service>(), 0);
}

static void a_service_outlives_its_sessions() {
    const auto service = std::make_unique<Service>();
    wait_for_round(*service, 0);
    for (int round = 1; round <= repetitions(20); round++) {
        const auto session = ",\"session_id\":" + std::to_string(service->client.session_id());
        call("zookeeper.expire", "zookeeper", server, session.c_str());
        wait_for_round(*service, round);
    }
}

static void a_token_that_has_stopped_starts_nothing() {
    auto client = Client::connect(hosts);
    auto election = client.election("/early/leader");
    auto job = client.once("/early/job", zkcoord::OnceOptions().every(24h));
    const auto never = [](auto &&...) { CHECK(false); };
    std::stop_source source;
    source.request_stop();
    const auto stop = source.get_token();
    CHECK(!election.run(stop, never, never));
    client.shards("/early/shards", 2).run(stop, never, never);
    job.serve(stop, never, never);
    CHECK(throws(Status::cancelled, [&] { job.run(stop, never); }));
    // Later calls are not affected, and the forms without a token can still be named.
    const auto nothing = [](Guard &) {};
    CHECK(job.run(std::stop_token(), nothing, 30s));
    CHECK(std::invoke(&zkcoord::Election::run<decltype(nothing)>, election, nothing));
}

static void locks_loads_and_errors_order_their_threads() {
    auto client = Client::connect(hosts);
    auto keys = client.miss_guard("/keys");
    auto mutex = client.mutex("/total");
    int total = 0;
    const auto add = [&] {
        for (int i = 0; i < 20; i++) {
            CHECK(keys.load("key", [] { return std::optional(std::string(40, 'x')); })->size() == 40);
            const auto guard = mutex.acquire();
            try {
                (void)mutex.acquire_async(1ms, zkcoord::use_future).get();
            } catch (const zkcoord::Error &error) {
                total += error.status() == Status::timeout && *error.what();
            }
        }
    };
    { const std::jthread one(add), two(add); }
    CHECK(total == 40);
}

int main() {
    const pid_t kit = start_kit();
    start_own_server(server);
    RUN(a_service_is_stopped);
    RUN(a_service_outlives_its_sessions);
    RUN(a_token_that_has_stopped_starts_nothing);
    RUN(locks_loads_and_errors_order_their_threads);
    stop_kit(kit);
    return finish();
}
