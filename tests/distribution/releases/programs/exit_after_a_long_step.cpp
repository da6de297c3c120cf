// A service closes its client and exits, while a worker is in a step that outlasts the grace period.
// Its lock must be freed without a wait for the session to expire.
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>
#include <latch>
#include <thread>
#include <zkcoord.hpp>

using namespace std::chrono_literals;

static void serve(const char *hosts, const std::string &path) {
    auto client = zkcoord::Client::connect(hosts, zkcoord::Options().session_timeout(40s).grace_period(500ms));
    static std::latch working(1);
    std::thread([mutex = client.mutex(path)]() mutable {
        auto guard = mutex.acquire(10s);
        working.count_down();
        std::this_thread::sleep_for(1h);
    }).detach();
    working.wait();
    client.close();
}

int main() {
    const char *hosts = std::getenv("ZKCOORD_HOSTS");
    const auto path = "/exit-after-a-long-step/" + std::to_string(getpid()) + "-" + std::to_string(std::time(nullptr));
    const pid_t service = fork();
    if (service == 0) {
        serve(hosts, path);
        return 0;
    }
    int status;
    if (waitpid(service, &status, 0) != service || status != 0) return 1;
    zkcoord::Client::connect(hosts).mutex(path).acquire(15s).release();
}
