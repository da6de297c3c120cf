// The calls of the guides, in C++. With libzkcoord installed (docs/cpp.md):
//   c++ -std=c++17 examples/recipes.cpp $(pkg-config --cflags --libs zkcoord) -o recipes && ./recipes
#include <cstdlib>
#include <iostream>
#include <zkcoord.hpp>

using namespace std::chrono_literals;

int main() try {
    const char *hosts = std::getenv("ZKCOORD_HOSTS");
    auto client = zkcoord::Client::connect(hosts ? hosts : "localhost:2181", zkcoord::Options().session_timeout(20s));

    // Locks, which are released at the end of the scope
    {
        auto mutex = client.mutex("/examples/report");
        auto guard = mutex.acquire(5s, zkcoord::AcquireOptions().max_waiters(10).max_hold(1min));
        auto listening = guard.subscribe_lost([] { std::cerr << "the lock is lost\n"; });
        std::cout << "held by " << mutex.inspect().contenders.at(0).identity << '\n';

        auto reading = client.rw_lock("/examples/catalogue").read().acquire(5s);
        auto two_gpus = client.semaphore("/examples/gpus", 4).acquire(2, 5s);
        auto both = client.multi_mutex({"/examples/accounts/12", "/examples/accounts/7"}).acquire(5s);
    }

    // Counters
    auto stock = client.counter("/examples/stock", zkcoord::CounterOptions().min(0));
    stock.set(10);
    auto left = stock.decrement();
    auto id = client.counter("/examples/request-ids").block(1000).next();
    auto failed = client.window_counter("/examples/failures", 1min).add(1);
    std::cout << left << " left, request " << id << ", " << failed << " failed\n";
    client.striped_counter("/examples/served").add(1);

    // A rate limit
    auto decision = client.rate_limiter("/examples/requests", 100, 1s).check(1, 5s);
    if (decision.allowed()) std::cout << "allowed\n";
    else std::cout << "retry in " << decision.retry_after() / 1ms << " ms\n";

    // A group
    auto group = client.group("/examples/workers");
    auto membership = group.join("web-1", "10.0.0.7:8080", 30s);
    for (const auto &member : group.members()) std::cout << member.name << " is alive\n";

    // A value
    auto primary = client.value("/examples/primary");
    primary.set("db-1");
    if (auto stored = primary.get()) primary.compare_and_set(stored->version, "db-2");
    std::cout << "primary: " << primary.get().value().data << '\n';

    // A job
    auto job = client.once("/examples/daily", zkcoord::OnceOptions().every(24h));
    job.run([](zkcoord::Guard &guard) { std::cout << "report " << guard.token() << '\n'; });

    client.close();
} catch (const zkcoord::Error &error) {
    std::cerr << error.what() << '\n';
    return 1;
}
