// Stores one object of each kind, prints a line, and holds its locks until stdin ends. It is compiled with the headers of every
// release, so later features are conditional. core/tests/core/stored.rs expects these values.
#include <cstdlib>
#include <iostream>
#include <zkcoord.hpp>

using namespace std::chrono_literals;
using namespace zkcoord;

static Client connect() { return Client::connect(std::getenv("ZKCOORD_HOSTS"), Options().identity("released")); }

static void add_to_stripe(const Client &client, std::int64_t n) {
    auto striped = client.striped_counter("/striped");
    striped.add(n);
    striped.flush();
}

int main() {
    auto client = connect();
    client.counter("/i64").add(-5'000'000'000);
    client.counter("/i32", CounterOptions().format(CounterFormat::i32)).add(32);
    client.counter("/text", CounterOptions().format(CounterFormat::text)).add(1234);
    client.window_counter("/window", 24h, 24).add(300);

    // One stripe of a client that is still there, and one of a client that was closed.
    add_to_stripe(client, 40);
    auto closed = connect();
    add_to_stripe(closed, 2);
    closed.close();

    client.rate_limiter("/limit", 10, 24h).acquire(7);
    client.rate_limiter("/small-burst", 10, 24h, 5).acquire(3);
    client.rate_limiter("/large-burst", 10, 24h, 20).acquire(20);

    auto misses = client.miss_guard("/misses", MissGuardOptions().threshold(2).window(24h).hold(24h));
    for (const char *key : {"twice", "twice", "once"}) {
        misses.load(key, [](const std::string &) { return std::optional<int>(); });
    }

    client.once("/daily", OnceOptions().every(24h)).run([](Guard &) {});
    client.once("/keyed", OnceOptions().key("a")).run([](Guard &) {});

    auto scheduled = client.once("/scheduled", OnceOptions().schedule("30 2 1 * *").tz("Europe/Berlin"));
    // A turn that ends without a success has failed.
    (void)scheduled.begin();
    scheduled.run([](Guard &) {}, 30s);

    client.value("/value").set("stored");
    const auto member = client.group("/group").join("member", "its data");
    auto worker = client.shards("/shards", 2).worker();
    const std::optional<Shard> shards[] = {worker.next(), worker.next()};

    auto given_up = client.once("/given-up", OnceOptions().every(24h).attempts(1));
    given_up.begin(30s).guard().release();
    // The next call stores the time of the failure.
    (void)given_up.begin(30s);

    auto controlled = client.once("/controlled", OnceOptions().every(24h).attempts(3));
    controlled.begin(30s).guard().release();
    controlled.pause();
    controlled.trigger();

    // A triggered run that has failed leaves record.retries.
    auto retried = client.once("/retried", OnceOptions().every(24h));
    retried.run([](Guard &) {}, 30s);
    retried.trigger();
    retried.begin(30s).guard().release();

    const Guard held[] = {
        client.mutex("/mutex").acquire(),
        client.mutex("/kazoo", MutexOptions().scheme(Scheme::kazoo)).acquire(),
        client.rw_lock("/read").read().acquire(),
        client.rw_lock("/write").write().acquire(),
        client.semaphore("/semaphore", 3).acquire(2),
    };
    std::cout << "stored" << std::endl;
    std::cin.get();
}
