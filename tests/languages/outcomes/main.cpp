// Plays cells of the table of outcomes in C++. ../outcomes.test.mjs describes the commands.
#include <atomic>
#include <cstdio>
#include <future>
#include <iostream>
#include <map>
#include <thread>
#include <vector>
#include <zkcoord.hpp>

using namespace std::chrono_literals;

static std::string name_of(std::exception_ptr thrown) {
    try {
        std::rethrow_exception(thrown);
    } catch (const zkcoord::Error &error) {
        if (error.code() == zkcoord::Status::lock_lost) return "LOCK_LOST";
        return error.code() == zkcoord::Status::closed ? "CLOSED" : error.what();
    } catch (const std::exception &error) {
        return error.what();
    }
}

struct Cell {
    std::string path, recipe, ending, when;
    zkcoord::Client client;
    zkcoord::Election election = client.election(path);
    zkcoord::Shards shards = client.shards(path, 1);
    zkcoord::Once job = client.once(path);
    std::atomic<int> calls{0};

    void say(const std::string &event) const { std::printf("%s %s\n", path.c_str(), event.c_str()); }

    void throw_loss(zkcoord::Guard &guard) {
        if (when == "at_once" && calls == 1) {
            auto other = client.mutex(path + "-other").acquire();
            other.release();
            other.check();
        }
        const auto lost = std::make_shared<std::promise<void>>();
        const auto listening = guard.subscribe_lost([lost] { lost->set_value(); });
        lost->get_future().wait();
        guard.check();
    }

    void work(zkcoord::Guard &guard) {
        calls++;
        say("called");
        try {
            throw_loss(guard);
        } catch (const zkcoord::Error &) {
            std::this_thread::sleep_for(100ms);
            say("ending");
            if (ending == "returns" || calls > 1) return;
            if (ending == "reports_loss") throw;
            if (ending == "wraps_loss") std::throw_with_nested(std::runtime_error("wrapper"));
        }
        throw std::runtime_error("failure");
    }

    bool run_recipe() {
        const auto lead = [&](zkcoord::Guard &guard) { work(guard); };
        const auto work_on = [&](std::int64_t, zkcoord::Guard &guard) { work(guard); };
        const auto report = [&](std::exception_ptr error) { say("reports " + name_of(error)); };
        if (recipe == "job") return job.run(lead, 1h);
        if (recipe == "election") return election.run(lead);
        if (recipe == "election_on_error") return election.run(lead, report);
        if (recipe == "shards") shards.run(work_on);
        if (recipe == "shards_on_error")
            shards.run(work_on, [&](std::int64_t, std::exception_ptr error) { report(error); });
        return false;
    }

    void run() {
        try {
            say(run_recipe() ? "returns value" : "returns nothing");
        } catch (...) {
            say("raises " + name_of(std::current_exception()));
        }
    }
};

int main(int, char **argv) {
    zkcoord::Options options;
    options.session_timeout(std::chrono::milliseconds(std::stoi(argv[2])));
    std::map<std::string, std::unique_ptr<Cell>> cells;
    std::vector<std::thread> threads;
    std::setvbuf(stdout, nullptr, _IOLBF, BUFSIZ);
    std::puts("ready");
    for (std::string path, command, recipe, ending, when; std::cin >> path >> command;) {
        if (command == "open") std::cin >> recipe >> ending >> when;
        threads.emplace_back([=, &options, &cell = cells[path]] {
            if (command == "open")
                cell.reset(new Cell{path, recipe, ending, when, zkcoord::Client::connect(argv[1], options)});
            if (command == "run") cell->run();
            if (command == "leave") cell->recipe.find("shards") == 0 ? cell->shards.leave() : cell->election.leave();
            if (command == "close") cell->client.close();
            cell->say("did " + command);
        });
    }
    for (auto &thread : threads) thread.join();
}
