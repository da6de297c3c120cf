// Static objects that hold locks at the end of a process: their destructors may still use them, and nothing is left. The program
// runs itself as such a process.
#include "wrapper.hpp"

#include <future>

using namespace std::chrono_literals;
using zkcoord::Client;

// A condition of which the exit code of the process must tell.
static void must(bool condition) {
    if (!condition) _exit(1);
}

// Made before the first connection, and destroyed after what was made later.
static struct Application {
    std::optional<Client> client;
    std::optional<zkcoord::Guard> guard;
    std::optional<zkcoord::Subscription> states;

    void start() {
        client = Client::connect(hosts, zkcoord::Options().session_timeout(60s));
        states = client->on_state([this](zkcoord::State) { must(client.has_value()); });
        guard = client->mutex("/lock").acquire(30s);
        must(gets_an_error());
    }

    // The first error makes the category of errors, after this object.
    bool gets_an_error() {
        return throws(zkcoord::Status::invalid_argument, [this] { (void)client->counter("no path"); });
    }

    ~Application() {
        if (!guard) return;
        must(guard->is_held() && gets_an_error());
        must(client->counter("/ends").add_async(1, 30s, zkcoord::use_future).get() > 0);
        guard->release(30s);
        guard = client->mutex("/lock").acquire(30s);
    }
} application;

static int run_application() {
    application.start();
    static auto other = Client::connect(hosts, zkcoord::Options().session_timeout(60s));
    static auto guard = other.mutex("/other").acquire(30s);
    return guard.is_held() ? 0 : 1;
}

static std::string program;

static void static_objects_leave_no_locks() {
    auto client = Client::connect(hosts);
    auto mutex = client.mutex("/lock"), other = client.mutex("/other");
    for (int i = 1; i <= repetitions(10); i++) {
        alarm(120);
        CHECK(std::system((program + " run '" + hosts + "'").c_str()) == 0);
        CHECK(named(mutex.acquire(30s)).is_held() &&
              named(other.acquire(30s)).is_held());  // the session timeout is 60 s
        CHECK(client.counter("/ends").get() == i);
    }
    zkcoord::shutdown(30s);
    CHECK(client.state() == zkcoord::State::closed);
}

int main(int argc, char **argv) {
    if (argc == 3) {
        std::snprintf(hosts, sizeof hosts, "%s", argv[2]);
        return run_application();
    }
    program = argv[0];
    set_up("wrapper_exit");
    RUN(static_objects_leave_no_locks);
    return finish();
}
