// Awaits zkcoord's calls in Asio coroutines. With libzkcoord (docs/cpp.md) and Asio installed:
//   c++ -std=c++20 examples/runtimes/asio.cpp $(pkg-config --cflags --libs zkcoord) -o asio && ./asio
#include <cstdlib>
#include <iostream>
#include <utility>

#include <asio.hpp>
#include <zkcoord.hpp>

using namespace std::chrono_literals;

// Awaits the call that `start(done)` starts, and resumes on the coroutine's executor. The io_context must outlive the call, so let
// run() return by itself. Closing the client ends all calls.
template <class T, class Start> asio::awaitable<T> await_call(Start start) {
    auto executor = asio::prefer(co_await asio::this_coro::executor, asio::execution::outstanding_work.tracked);
    auto initiate = [&](auto handler) {
        auto done = [executor,
                     resume = std::make_shared<decltype(handler)>(std::move(handler))](zkcoord::Outcome<T> outcome) {
            asio::post(executor, [resume, outcome = std::move(outcome)]() mutable { (*resume)(std::move(outcome)); });
        };
        try {
            start(done);
        } catch (const zkcoord::Error &error) {  // refused at once, as for an invalid argument
            done(error);
        }
    };
    auto outcome = co_await asio::async_initiate<decltype(asio::use_awaitable), void(zkcoord::Outcome<T>)>(
        initiate, asio::use_awaitable);
    co_return outcome.get();
}

asio::awaitable<void> write_report(zkcoord::Mutex &mutex) {
    // Unlike a std::unique_lock, a Guard may be held across co_await.
    auto guard = co_await await_call<zkcoord::Guard>([&](auto done) { mutex.acquire_async(30s, done); });
    std::cout << "writing with token " << guard.token() << '\n';
    asio::steady_timer work(co_await asio::this_coro::executor, 50ms);
    co_await work.async_wait(asio::use_awaitable);
    guard.check();
    std::cout << "written\n";
    co_await await_call<void>([&](auto done) { guard.release_async(30s, done); });
}

int main() {
    const char *hosts = std::getenv("ZKCOORD_HOSTS");
    auto client = zkcoord::Client::connect(hosts ? hosts : "localhost:2181");
    auto mutex = client.mutex("/examples/asio");
    asio::io_context io;
    int failures = 0;
    for (int i = 0; i < 3; i++) {
        asio::co_spawn(io, write_report(mutex), [&](std::exception_ptr thrown) {
            try {
                if (thrown) std::rethrow_exception(thrown);
            } catch (const std::exception &error) {
                std::cerr << error.what() << '\n';
                failures++;
            }
        });
    }
    io.run();
    return failures;
}
