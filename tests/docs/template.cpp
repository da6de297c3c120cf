// The program around a C++ block of the documents, with the names that blocks use without showing them.
#include <atomic>
#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <thread>
#include <zkcoord.hpp>

using namespace std::chrono_literals;

auto client = zkcoord::Client::connect(std::getenv("ZKCOORD_HOSTS"));
std::atomic<bool> has_reported = false;

void write_report(std::uint64_t token) {
    std::printf("report %" PRIu64 "\n", token);
    has_reported = true;
    std::this_thread::sleep_for(50ms);
}

// Returns once work is under way.
void wait_for_work() {
    while (!has_reported) std::this_thread::sleep_for(5ms);
}

// A database with one account.
struct Transaction {
    int stored = 0;
    int balance(const std::string &) const { return stored; }
    void set_balance(const std::string &, int balance) { stored = balance; }
    void commit() const { std::printf("committed %d\n", stored); }
};

// DEFINITIONS

int main() {
    // STATEMENTS
}
