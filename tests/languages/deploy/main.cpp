// A worker with long batches. deploy.test.mjs describes it.
#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <iostream>
#include <string>
#include <thread>
#include <zkcoord.hpp>

int main(int, char **argv) {
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stop, nullptr);

    const int log = open(argv[2], O_WRONLY | O_APPEND);
    const std::chrono::milliseconds batch(std::stoi(argv[4]));
    auto client = zkcoord::Client::connect(argv[1]);
    auto shards = client.shards("/shards", std::stoi(argv[3]));
    const auto work = [&](std::int64_t shard, zkcoord::Guard &guard) {
        const auto path = "/positions/" + std::to_string(shard);
        int position = std::stoi(client.value(path).get().value().data);
        const auto record = [&](const char *event) {
            dprintf(log, "%s %d %d %d\n", event, getpid(), static_cast<int>(shard), position);
        };
        while (guard.is_held()) {
            position++;
            record("begin");
            std::this_thread::sleep_for(batch);
            record("end");
            guard.set_data(path, std::to_string(position));
        }
    };
    std::thread worker([&] { shards.run(work); });
    std::cout << "ready" << std::endl;
    int number = 0;
    sigwait(&stop, &number);
    shards.leave();
    worker.join();
    client.close();
}
