// Eight clients try the same four free paths at the same moment, first new paths and then ones that were used before.
// In each round, exactly one of them must get the locks.
#include <unistd.h>

#include <array>
#include <atomic>
#include <barrier>
#include <cstdlib>
#include <ctime>
#include <iostream>
#include <thread>
#include <vector>
#include <zkcoord.hpp>

using namespace std::chrono_literals;

constexpr int clients = 8, rounds = 10;

int main() {
    const auto root = "/simultaneous-tries/" + std::to_string(getpid()) + "-" + std::to_string(std::time(nullptr));
    std::array<std::atomic<int>, rounds> winners{};
    std::barrier together(clients);
    const auto compete = [&] {
        auto client = zkcoord::Client::connect(std::getenv("ZKCOORD_HOSTS"));
        for (int round = 0; round < rounds; round++) {
            const auto base = root + "/" + std::to_string(round / 2);
            auto all = client.multi_mutex({base + "/a", base + "/b", base + "/c", base + "/d"});
            together.arrive_and_wait();
            auto guard = all.try_acquire(10s);
            together.arrive_and_wait();
            if (guard) {
                winners[round]++;
                guard->release();
                // Wait until the losers have left the queues too.
                all.acquire(10s).release();
            }
        }
    };
    std::vector<std::thread> threads;
    for (int i = 0; i < clients; i++) threads.emplace_back(compete);
    for (auto &thread : threads) thread.join();
    for (const int count : winners) {
        if (count != 1) {
            std::cerr << "a round had " << count << " winners\n";
            return 1;
        }
    }
}
