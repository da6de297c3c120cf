/**
 * @file zkcoord/acquire_options.hpp
 * The options of acquiring a lock. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_ACQUIRE_OPTIONS_HPP
#define ZKCOORD_ACQUIRE_OPTIONS_HPP

#include <chrono>
#include <cstdint>
#include <functional>
#include <utility>

#include "async.hpp"
#include "base.hpp"

namespace zkcoord {

/** Options of one call of acquire(), the same for all locks: `mutex.acquire(5s, AcquireOptions().max_waiters(10))`. */
class AcquireOptions : public detail::Settings<AcquireOptions, zkcoord_acquire_options, zkcoord_acquire_options_free,
                                               zkcoord_acquire_options_clone> {
public:
    AcquireOptions() : Settings(zkcoord_acquire_options_new()) {}

    /**
     * Sets how many callers may wait for the lock already. With more of them, the call throws Status::timeout at once and leaves
     * the queue. Holders do not count: with 0 the call waits only as the next in line. Default: any number.
     */
    AcquireOptions &max_waiters(std::int64_t max) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_acquire_options_set_max_waiters, max);
    }

    /**
     * Sets a callback for the position in the queue, where 1 is the next in line, until the subscription is destroyed. It is
     * called when the call has to wait, and again when it learns of another position, without polling. It may still be called
     * when the lock is acquired. Throws Status::invalid_argument for an empty function. zkcoord/async.hpp says what a callback
     * may do.
     */
    Subscription subscribe_queued(std::function<void(std::int64_t)> callback) {
        return detail::subscribe<std::int64_t>(zkcoord_acquire_options_subscribe_queued, capi(), std::move(callback));
    }

    /** Sets how long the lock may be held before it is given up, as by Guard::max_hold(). acquire() refuses 0. */
    AcquireOptions &max_hold(std::chrono::milliseconds limit) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_acquire_options_set_max_hold, limit);
    }
};

}  // namespace zkcoord

#endif  // ZKCOORD_ACQUIRE_OPTIONS_HPP
