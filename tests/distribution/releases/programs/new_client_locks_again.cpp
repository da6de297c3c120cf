// A program stores the guards that a pool's thread has acquired, closes its client, and connects another.
// The new client must get each kind of lock again.
#include <unistd.h>

#include <cstdlib>
#include <ctime>
#include <latch>
#include <thread>
#include <vector>
#include <zkcoord.hpp>

using namespace std::chrono_literals;

static std::vector<zkcoord::Guard> acquire_all(const zkcoord::Client &client, const std::string &root) {
    std::vector<zkcoord::Guard> guards;
    guards.push_back(client.mutex(root + "/mutex").acquire(10s));
    guards.push_back(client.mutex(root + "/kazoo", zkcoord::Scheme::kazoo).acquire(10s));
    guards.push_back(client.reentrant_mutex(root + "/reentrant").acquire(10s));
    guards.push_back(client.multi_mutex({root + "/a", root + "/b", root + "/c"}).acquire(10s));
    guards.push_back(client.rw_lock(root + "/rw").write().acquire(10s));
    guards.push_back(client.semaphore(root + "/semaphore", 3).acquire(3, 10s));
    guards.push_back(client.election(root + "/leader").campaign(10s));
    return guards;
}

int main() {
    const char *hosts = std::getenv("ZKCOORD_HOSTS");
    const auto root = "/new-client-locks-again/" + std::to_string(getpid()) + "-" + std::to_string(std::time(nullptr));
    auto first = zkcoord::Client::connect(hosts, zkcoord::Options().grace_period(500ms));
    std::vector<zkcoord::Guard> stored;
    std::latch acquired(1), finished(1);
    std::jthread pool([&] {
        stored = acquire_all(first, root);
        acquired.count_down();
        finished.wait();
    });
    acquired.wait();
    first.close();

    auto second = zkcoord::Client::connect(hosts);
    for (auto &guard : acquire_all(second, root)) guard.release();
    finished.count_down();
}
