/**
 * @file zkcoord/shards.hpp
 * Work that is spread over the live workers. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_SHARDS_HPP
#define ZKCOORD_SHARDS_HPP

#include <chrono>
#include <cstdint>
#include <exception>
#include <future>
#include <list>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "async.hpp"
#include "base.hpp"
#include "guard.hpp"
#include "job_result.hpp"
#include "locks.hpp"
#include "run_loop.hpp"

namespace zkcoord {

/** The number of a shard, and its guard. */
using Shard = std::pair<std::int64_t, Guard>;

/** The owner of each shard that has one. */
using ShardOwners = std::map<std::int64_t, Contender>;

namespace detail {

template <> struct FromC<Shard> {
    using Raw = zkcoord_guard *;
    static Shard make(Raw guard) { return {zkcoord_guard_shard(guard), FromC<Guard>::make(guard)}; }
};

template <> struct FromC<ShardOwners> {
    using Raw = zkcoord_queue *;
    static ShardOwners make(Raw seen) {
        std::vector<std::int64_t> shards;
        for (std::size_t i = 0; i < zkcoord_queue_count(seen); i++) shards.push_back(zkcoord_queue_shard(seen, i));
        auto queue = FromC<Queue>::make(seen);
        ShardOwners owners;
        for (std::size_t i = 0; i < shards.size(); i++) owners.emplace(shards[i], std::move(queue.contenders[i]));
        return owners;
    }
};

}  // namespace detail

/** One worker of Shards. Made by Shards::worker(). It leaves when it is destroyed, and joins again after its session has expired. */
class [[nodiscard]] ShardWorker : public detail::AsyncHandle<zkcoord_shard_worker, zkcoord_shard_worker_free> {
public:
    /**
     * Waits until the worker gets a shard, and returns it, or nothing when the worker has left. Work on the shard until its guard
     * is lost, then destroy the guard. Throws Status::timeout if the timeout passes first; the next call then continues to wait.
     * Throws Status::invalid_argument if live workers have another count, Status::bad_data if the path holds other data, and what
     * Mutex::acquire() throws; then the worker has left. See zkcoord_shard_worker_next().
     */
    std::optional<Shard> next(Timeout timeout = {}) {
        return result<std::optional<Shard>>(zkcoord_shard_worker_next, timeout);
    }

    /** Starts next(). */
    template <class Done> auto next_async(Timeout timeout, Done &&done) {
        return start<std::optional<Shard>>(std::forward<Done>(done), zkcoord_shard_worker_next_async, timeout);
    }

#if defined(__cpp_lib_jthread)
    /** Waits as next() does. Throws Status::cancelled if the token is asked to stop first. */
    std::optional<Shard> next(std::stop_token stop, Timeout timeout = {}) {
        return detail::wait_or_stop<std::optional<Shard>>(
            stop, [&](auto done) { return next_async(timeout, std::move(done)); });
    }
#endif

    /** Lets the worker leave: its guards are lost, and other workers get its shards. Does not wait. */
    void leave() const noexcept { zkcoord_shard_worker_leave(capi()); }

private:
    using AsyncHandle::AsyncHandle;
};

/**
 * Pieces of work, numbered from 0, that are spread evenly over the live workers of a path. Each shard is a lock, so it never has
 * two owners. The guard of a shard that moves is lost. The next owner gets the shard when the work has ended.
 */
class Shards : public detail::AsyncHandle<zkcoord_shards, zkcoord_shards_free> {
public:
    /**
     * Joins as a worker, and calls `work(shard, guard)` for each shard that it gets, each on a thread of its own. The work must
     * end when the guard is lost; an exception then goes to stderr. Work that returns earlier is called again, at most once a
     * second. Returns after leave(), when all work has ended.
     *
     * If the work throws while it has its shard, the worker leaves, so that others take its shards. This throws that exception
     * when the rest of the work has ended. It also throws what ShardWorker::next() throws.
     */
    template <class Work> void run(Work work) {
        drive(detail::NoStopToken(), work, false, [](std::int64_t, const std::exception_ptr &) {});
    }

    /**
     * Like run(work), but an exception of the work goes to `on_error(shard, std::exception_ptr)`, on the shard's thread. That
     * shard is retried after 1 to 30 seconds, and the others go on. If the handler throws, so does this.
     */
    template <class Work, class OnError> void run(Work work, OnError on_error) {
        detail::check_not_empty("work", work);
        detail::check_not_empty("on_error", on_error);
        drive(detail::NoStopToken(), work, true, on_error);
    }

#if defined(__cpp_lib_jthread)
    /** Like run(work). When the token is asked to stop, this call ends as after leave(); other calls go on. */
    template <int = 0, class Work> void run(std::stop_token stop, Work work) {
        detail::check_not_empty("work", work);
        drive(stop, work, false, [](std::int64_t, const std::exception_ptr &) {});
    }

    /** Like run(work, on_error), until the token is asked to stop. */
    template <int = 0, class Work, class OnError> void run(std::stop_token stop, Work work, OnError on_error) {
        detail::check_not_empty("work", work);
        detail::check_not_empty("on_error", on_error);
        drive(stop, work, true, on_error);
    }
#endif

    /** Starts a worker, which joins in the background. For programs that have their own threads or tasks. */
    ShardWorker worker() const { return detail::result<ShardWorker>(zkcoord_shard_worker_new, capi()); }

    /** Lets all workers of this object leave, which ends run(). Does not wait. */
    void leave() const noexcept { zkcoord_shards_leave(capi()); }

    /** Returns the owner of each shard that has one. */
    ShardOwners owners(Timeout timeout = {}) const { return result<ShardOwners>(zkcoord_shards_owners, timeout); }

    /** Starts owners(). */
    template <class Done> auto owners_async(Timeout timeout, Done &&done) const {
        return start<ShardOwners>(std::forward<Done>(done), zkcoord_shards_owners_async, timeout);
    }

private:
    using AsyncHandle::AsyncHandle;

    template <class Stop, class Function, class OnError>
    void drive(const Stop &stop, Function &function, bool retry, OnError &&on_error) {
        const auto loop = result<detail::RunLoop>(zkcoord_shards_run_loop, retry);
        [[maybe_unused]] const auto leaving = loop.leave_on(stop);
        const auto work_on = [&](detail::Work work) {
            auto shard = work.shard();
            const auto call_with = [&](Guard &guard) {
                detail::run_to_end([&]() -> decltype(auto) { return function(shard, guard); });
            };
            try {
                work.run(call_with, [&](std::exception_ptr error) { on_error(shard, error); });
            } catch (...) {
                loop.leave();
                throw;
            }
        };
        // Their destructors wait for the threads. Shared, so that get() can throw an exception again.
        std::list<std::shared_future<void>> running;
        try {
            std::size_t collect_at = 0;
            while (auto work = loop.next()) {
                running.push_back(std::async(std::launch::async, work_on, std::move(*work)));
                if (running.size() > collect_at) collect_at = 2 * collect(running);
            }
        } catch (...) {
            loop.leave();
            // An exception of the work takes precedence.
            for (auto &one : running) one.get();
            throw;
        }
        for (auto &one : running) one.get();
    }

    /** Removes the work that has ended, and throws its exception. Returns how much is left. */
    static std::size_t collect(std::list<std::shared_future<void>> &running) {
        running.remove_if([](const std::shared_future<void> &one) {
            if (one.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return false;
            one.get();
            return true;
        });
        return running.size();
    }
};

}  // namespace zkcoord

#endif  // ZKCOORD_SHARDS_HPP
