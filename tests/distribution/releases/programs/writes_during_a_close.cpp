// A program starts many writes, and closes its client when the first has finished.
// Each write must end, those that succeed must be stored, and those that fail with CLOSED must not be.
#include <unistd.h>

#include <cstdlib>
#include <ctime>
#include <future>
#include <iostream>
#include <vector>
#include <zkcoord.hpp>

using namespace std::chrono_literals;

int main() {
    const char *hosts = std::getenv("ZKCOORD_HOSTS");
    const auto root = "/writes-during-a-close/" + std::to_string(getpid()) + "-" + std::to_string(std::time(nullptr));
    const auto path = [&](int number) { return root + "/" + std::to_string(number); };
    auto client = zkcoord::Client::connect(hosts), observer = zkcoord::Client::connect(hosts);
    std::vector<std::future<void>> writes;
    for (int i = 0; i < 100; i++) writes.push_back(client.value(path(i)).set_async("row", 20s, zkcoord::use_future));
    writes.front().wait();
    client.close();

    for (int i = 0; auto &write : writes) {
        const auto value = observer.value(path(i++));
        bool has_succeeded = true;
        try {
            write.get();
        } catch (const zkcoord::Error &error) {
            if (error.status() == zkcoord::Status::indeterminate) continue;
            if (error.status() != zkcoord::Status::closed) throw;
            has_succeeded = false;
        }
        if (value.get(10s).has_value() != has_succeeded) {
            std::cerr << (has_succeeded ? "a successful write is missing\n" : "a refused write is stored\n");
            return 1;
        }
    }
}
