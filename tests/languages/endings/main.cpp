// Ends one run of a job in C++. ../endings.test.mjs describes the arguments.
#include <future>
#include <iostream>
#include <zkcoord.hpp>

using namespace std::chrono_literals;

int main(int, char **argv) {
    const std::string method = argv[3], end = argv[4];
    auto client = zkcoord::Client::connect(argv[1]);
    auto job = client.once(argv[2], zkcoord::OnceOptions().every(24h).attempts(1));
    if (method == "begin") {
        job.begin(60s).withdraw();
        std::cout << "called" << std::endl;
        return 0;
    }
    std::promise<void> called;
    const auto work = [&](zkcoord::Guard &guard) {
        std::cout << "called" << std::endl;
        called.set_value();
        if (end != "close") job.leave();
        if (end == "success") return;
        if (end == "error") throw std::runtime_error("failure");
        const auto lost = std::make_shared<std::promise<void>>();
        const auto listening = guard.subscribe_lost([lost] { lost->set_value(); });
        lost->get_future().wait();
        guard.check();
    };
    const auto call =
        std::async(std::launch::async, [&] { method == "serve" ? job.serve(work) : void(job.run(work, 60s)); });
    called.get_future().wait();
    if (end != "close") call.wait();
    client.close();
}
