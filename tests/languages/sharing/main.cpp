// Deposits by work that shares a thread. ../sharing.test.mjs describes the output.
#include <atomic>
#include <iostream>
#include <string>
#include <thread>
#include <type_traits>
#include <vector>

#include <asio.hpp>
#include <zkcoord.hpp>

using namespace std::chrono_literals;

constexpr int deposits = 4;

// Gives a semaphore the calls of a mutex.
struct OnePermit {
    zkcoord::Guard acquire(zkcoord::Timeout timeout) { return semaphore.acquire(1, timeout); }
    template <class Done> void acquire_async(zkcoord::Timeout timeout, Done done) {
        semaphore.acquire_async(1, timeout, done);
    }

    zkcoord::Semaphore semaphore;
};

template <class Lock> int by_dispatcher(Lock &lock) {
    std::atomic<int> balance = 0;
    {
        std::vector<std::jthread> workers;
        for (int i = 0; i < deposits; i++) {
            workers.emplace_back([&balance, guard = lock.acquire(60s)] {
                const int before = balance;
                std::this_thread::sleep_for(200ms);
                balance = before + 1;
            });
        }
    }
    return balance;
}

template <class Lock> int by_handlers(Lock &lock) {
    asio::io_context io;
    int balance = 0;
    const auto deposit = [&](zkcoord::Guard guard) {
        auto timer = std::make_shared<asio::steady_timer>(io, 200ms);
        timer->async_wait([&, timer, before = balance, guard = std::move(guard)](auto) { balance = before + 1; });
    };
    for (int i = 0; i < deposits; i++) {
        asio::post(io, [&] {
            const auto executor = asio::prefer(io.get_executor(), asio::execution::outstanding_work.tracked);
            lock.acquire_async(60s, [&, executor](zkcoord::Outcome<zkcoord::Guard> outcome) {
                asio::post(executor, [&, guard = outcome.get()]() mutable { deposit(std::move(guard)); });
            });
        });
    }
    io.run();
    return balance;
}

template <class Lock> void print(const char *kind, Lock &&lock) {
    std::cout << "dispatcher," << kind << ',' << deposits << ',' << by_dispatcher(lock) << '\n';
    std::cout << "Asio," << kind << ',' << deposits << ',' << by_handlers(lock) << '\n';
}

int main(int, char **argv) {
    auto client = zkcoord::Client::connect(argv[1]);
    print("mutex", client.mutex("/cpp/mutex"));
    print("write", client.rw_lock("/cpp/write").write());
    print("semaphore", OnePermit{client.semaphore("/cpp/semaphore", 1)});
    print("multi", client.multi_mutex({"/cpp/one", "/cpp/two"}));
    print("reentrant", client.reentrant_mutex("/cpp/reentrant"));
}
