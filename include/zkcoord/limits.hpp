/**
 * @file zkcoord/limits.hpp
 * The rate limiter and the miss guard. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_LIMITS_HPP
#define ZKCOORD_LIMITS_HPP

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "async.hpp"
#include "base.hpp"
#include "stats.hpp"

namespace zkcoord {

/**
 * The outcome of the calls of a limit when no server answers: they fail, or wait for a connection if they wait at all; or they are
 * answered as if there were no limit; or as if it were exhausted.
 */
enum class OnUnreachable { raise, allow, deny };

namespace detail {

/** Options of Client::rate_limiter(), which takes them as arguments. */
class RateLimiterOptions : public Settings<RateLimiterOptions, zkcoord_rate_limiter_options,
                                           zkcoord_rate_limiter_options_free, zkcoord_rate_limiter_options_clone> {
public:
    RateLimiterOptions(std::optional<std::int64_t> burst, OnUnreachable on_unreachable, const std::string &name,
                       bool prefer_stored = false)
        : Settings(zkcoord_rate_limiter_options_new()) {
        set(zkcoord_rate_limiter_options_set_name, text("name", name));
        set(zkcoord_rate_limiter_options_set_prefer_stored, prefer_stored);
        if (burst) set(zkcoord_rate_limiter_options_set_burst, *burst);
        if (on_unreachable != OnUnreachable::raise) {
            set(zkcoord_rate_limiter_options_set_on_unreachable,
                on_unreachable == OnUnreachable::allow ? "allow" : "deny");
        }
    }
};

}  // namespace detail

/**
 * The answer of RateLimiter::check() and RateLimiter::peek(), for HTTP headers such as Retry-After and RateLimit-Remaining.
 * It does not change.
 */
class Decision : public detail::Handle<zkcoord_decision, zkcoord_decision_free> {
public:
    /** Returns whether the permits were granted, or for a peek whether they would have been. */
    bool allowed() const noexcept { return zkcoord_decision_allowed(capi()); }

    /** Returns whether no server responded, so `on_unreachable` decided, or the call timed out. The numbers then mean nothing. */
    bool degraded() const noexcept { return zkcoord_decision_degraded(capi()); }

    /** Returns the permits of each period of the limit in force, which may be another client's. */
    std::int64_t limit() const noexcept { return zkcoord_decision_limit(capi()); }

    /** Returns the period of the limit in force. */
    std::chrono::milliseconds per() const noexcept {
        return std::chrono::milliseconds(zkcoord_decision_per_ms(capi()));
    }

    /** Returns how many permits are still free. */
    std::int64_t remaining() const noexcept { return zkcoord_decision_remaining(capi()); }

    /** Returns the time after which the permits are free if nobody else takes them; zero if the call was allowed. */
    std::chrono::milliseconds retry_after() const noexcept {
        return std::chrono::milliseconds(zkcoord_decision_retry_after_ms(capi()));
    }

    /** Returns the time after which all permits are free if nobody takes any. */
    std::chrono::milliseconds reset_after() const noexcept {
        return std::chrono::milliseconds(zkcoord_decision_reset_after_ms(capi()));
    }

private:
    using Handle::Handle;
};

/**
 * Permits that RateLimiter::reserve() took as an estimate. Call settle() when the real cost is known. A reservation that is
 * destroyed without that costs its estimate.
 */
class PermitReservation : public detail::AsyncHandle<zkcoord_permit_reservation, zkcoord_permit_reservation_free> {
public:
    /** Returns the estimate: the number of permits that were reserved. */
    std::int64_t permits() const noexcept { return zkcoord_permit_reservation_permits(capi()); }

    /** Returns whether no server responded, so `on_unreachable` granted the permits. Settling frees none then. */
    bool degraded() const noexcept { return zkcoord_permit_reservation_degraded(capi()); }

    /**
     * Reports how many permits the call really used. The rest of the estimate becomes free, and an excess counts from now for one
     * period. Waits for the server's answer at most for the timeout, by default for a quarter of the session timeout. Throws
     * Status::invalid_argument if the reservation is already settled.
     */
    void settle(std::int64_t used, Timeout timeout = {}) { call(zkcoord_permit_reservation_settle, used, timeout); }

    /** Starts settle(). */
    template <class Done> auto settle_async(std::int64_t used, Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_permit_reservation_settle_async, used, timeout);
    }

private:
    using AsyncHandle::AsyncHandle;
};

/**
 * Grants a number of permits per period to all clients together: never more in any stretch of time as long as the period,
 * wherever that begins. After an idle time they are granted at once, and evenly when callers have to wait. A permit is used up
 * when it is granted; it is not released.
 */
class RateLimiter : public detail::AsyncHandle<zkcoord_rate_limiter, zkcoord_rate_limiter_free> {
public:
    /**
     * Waits until `permits` permits are granted together. Throws Status::timeout as soon as it is known that they cannot be
     * granted in time, and Status::invalid_argument for more permits than may be used at once.
     */
    void acquire(std::int64_t permits = 1, Timeout timeout = {}) {
        call(zkcoord_rate_limiter_acquire, permits, timeout);
    }

    /**
     * Waits as acquire() does, and returns the permits as an estimate that can be settled later. Unlike acquire(), it can be
     * overtaken by other clients while it waits.
     */
    [[nodiscard]] PermitReservation reserve(std::int64_t permits, Timeout timeout = {}) {
        return result<PermitReservation>(zkcoord_rate_limiter_reserve, permits, timeout);
    }

    /**
     * Acquires `permits` permits if they are free now, and returns whether they were. Waits for the server's answer at most for
     * the timeout, by default for a quarter of the session timeout; throws Status::timeout if there is none.
     */
    [[nodiscard]] bool try_acquire(std::int64_t permits = 1, Timeout timeout = {}) {
        return check(permits, timeout).allowed();
    }

    /**
     * Acquires `permits` permits if they are free now, as try_acquire() does, and returns what to tell the caller: whether they
     * were, how many are left, and when to try again.
     */
    Decision check(std::int64_t permits = 1, Timeout timeout = {}) {
        return result<Decision>(zkcoord_rate_limiter_check, permits, timeout);
    }

    /** Returns what check() would, without acquiring permits. */
    [[nodiscard]] Decision peek(std::int64_t permits = 1, Timeout timeout = {}) const {
        return result<Decision>(zkcoord_rate_limiter_peek, permits, timeout);
    }

    /**
     * Changes the limit for all clients while they run. A value that is not given stays as it is. The limit then holds until the
     * next update, whatever the programs give. An update without any value ends that: the programs' own numbers apply again.
     */
    void update(std::optional<std::int64_t> permits, std::optional<std::chrono::milliseconds> per = {},
                std::optional<std::int64_t> burst = {}, Timeout timeout = {}) {
        call(zkcoord_rate_limiter_update, given("permits", permits), given("per", per), given("burst", burst), timeout);
    }

    /** Forgets the permits that all clients have used or reserved, so that a whole burst is free, and ends a pause. */
    void reset(Timeout timeout = {}) { call(zkcoord_rate_limiter_reset, timeout); }

    /**
     * Grants no permits to any client for a while, for example to obey an upstream's Retry-After. Of two pauses the later end
     * counts. For up to three seconds other clients may still grant permits that they had reserved.
     */
    void pause(std::chrono::milliseconds duration, Timeout timeout = {}) {
        call(zkcoord_rate_limiter_pause, duration, timeout);
    }

    /** Starts acquire(). */
    template <class Done> auto acquire_async(std::int64_t permits, Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_rate_limiter_acquire_async, permits, timeout);
    }

    /** Starts reserve(). */
    template <class Done> auto reserve_async(std::int64_t permits, Timeout timeout, Done &&done) {
        return start<PermitReservation>(std::forward<Done>(done), zkcoord_rate_limiter_reserve_async, permits, timeout);
    }

    /** Starts try_acquire(). */
    template <class Done> auto try_acquire_async(std::int64_t permits, Done &&done) {
        return try_acquire_async(permits, Timeout(), std::forward<Done>(done));
    }

    /** Starts try_acquire() with a timeout. */
    template <class Done> auto try_acquire_async(std::int64_t permits, Timeout timeout, Done &&done) {
        const auto allowed = [](zkcoord_decision *decision) {
            return detail::FromC<Decision>::make(decision).allowed();
        };
        return detail::Completion<zkcoord_decision *>::begin(
            std::forward<Done>(done), allowed, zkcoord_rate_limiter_check_async, capi(), permits, timeout);
    }

    /** Starts check(). */
    template <class Done> auto check_async(std::int64_t permits, Timeout timeout, Done &&done) {
        return start<Decision>(std::forward<Done>(done), zkcoord_rate_limiter_check_async, permits, timeout);
    }

    /** Starts peek(). */
    template <class Done> auto peek_async(std::int64_t permits, Timeout timeout, Done &&done) const {
        return start<Decision>(std::forward<Done>(done), zkcoord_rate_limiter_peek_async, permits, timeout);
    }

    /** Starts reset(). */
    template <class Done> auto reset_async(Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_rate_limiter_reset_async, timeout);
    }

    /** Starts pause(). */
    template <class Done> auto pause_async(std::chrono::milliseconds duration, Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_rate_limiter_pause_async, duration, timeout);
    }

    /** Starts update(). */
    template <class Done>
    auto update_async(std::optional<std::int64_t> permits, std::optional<std::chrono::milliseconds> per,
                      std::optional<std::int64_t> burst, Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_rate_limiter_update_async, given("permits", permits),
                           given("per", per), given("burst", burst), timeout);
    }

#if defined(__cpp_lib_jthread)
    /** Waits as acquire() does. Throws Status::cancelled if the token is asked to stop first. */
    void acquire(std::stop_token stop, std::int64_t permits = 1, Timeout timeout = {}) {
        detail::wait_or_stop<void>(stop, [&](auto done) { return acquire_async(permits, timeout, std::move(done)); });
    }

    /** Waits as reserve() does. Throws Status::cancelled if the token is asked to stop first. */
    [[nodiscard]] PermitReservation reserve(std::stop_token stop, std::int64_t permits, Timeout timeout = {}) {
        return detail::wait_or_stop<PermitReservation>(
            stop, [&](auto done) { return reserve_async(permits, timeout, std::move(done)); });
    }
#endif

    /** Returns the times that acquire() took so far. Costs no round trip. */
    WaitStats stats() const { return result<WaitStats>(zkcoord_rate_limiter_stats); }

private:
    using AsyncHandle::AsyncHandle;

    /** Returns what C takes for a value that may be missing: 0. A 0 of the caller is refused. */
    static std::int64_t given(const char *argument, std::optional<std::int64_t> value) {
        if (value == 0) throw Error(Status::invalid_argument, std::string(argument) + " \"0\": must be at least 1");
        return value.value_or(0);
    }
    static std::int64_t given(const char *argument, std::optional<std::chrono::milliseconds> value) {
        return given(argument, value ? std::optional<std::int64_t>(value->count()) : std::nullopt);
    }
};

/** Options of Client::miss_guard(): `MissGuardOptions().threshold(3).hold(30s)`. */
class MissGuardOptions : public detail::Settings<MissGuardOptions, zkcoord_miss_guard_options,
                                                 zkcoord_miss_guard_options_free, zkcoord_miss_guard_options_clone> {
public:
    MissGuardOptions() : Settings(zkcoord_miss_guard_options_new()) {}

    /** Sets how many misses within the window make a key absent, from 1 to 1000. Default 3. */
    MissGuardOptions &threshold(std::int64_t misses) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_miss_guard_options_set_threshold, misses);
    }

    /** Sets the time in which misses count together, from 1 ms to 24 h. Default 60 s. */
    MissGuardOptions &window(std::chrono::milliseconds window) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_miss_guard_options_set_window, window);
    }

    /** Sets how long an absent key is answered without a load, from 1 ms to 24 h. Default 30 s. */
    MissGuardOptions &hold(std::chrono::milliseconds hold) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_miss_guard_options_set_hold, hold);
    }

    /**
     * Sets whether MissGuard::load() returns the value that another caller of the same client has found while it waited for the
     * key, instead of loading it again. Default true.
     */
    MissGuardOptions &share(bool share) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_miss_guard_options_set_share, share);
    }

    /**
     * Sets how long a caller may load a key before others may load it too, from 1 ms to 24 h. Default 60 s. The slow load goes on,
     * and its value is returned.
     */
    MissGuardOptions &load_timeout(std::chrono::milliseconds timeout) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_miss_guard_options_set_load_timeout, timeout);
    }

    /**
     * Sets what happens when no server answers. Default OnUnreachable::raise: lookups wait for a connection, and throw if the
     * timeout is 0. With allow, the caller loads the key when no server could be reached for a quarter of the session timeout, or
     * at its own timeout if that passes first; with deny, the key is answered absent then.
     * A frozen server takes up to half of the session timeout to notice. A waiting call that times out in the first
     * quarter fails, whatever the choice.
     */
    MissGuardOptions &on_unreachable(OnUnreachable choice) ZKCOORD_LIFETIMEBOUND {
        const auto *name = choice == OnUnreachable::raise ? "raise" : choice == OnUnreachable::allow ? "allow" : "deny";
        return set(zkcoord_miss_guard_options_set_on_unreachable, name);
    }

    /** Sets the label in metrics. */
    MissGuardOptions &name(const std::string &name) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_miss_guard_options_set_name, detail::text("name", name));
    }
};

/**
 * The caller's turn to load a key: no other caller loads it meanwhile, unless the key has just been found.
 * It ends with a verdict, report(), found() or
 * missed(). A load that failed has no verdict: its turn ends when this is destroyed. Threads may share a turn.
 */
class [[nodiscard]] LoadTurn : public detail::AsyncHandle<zkcoord_load_turn, zkcoord_load_turn_free> {
public:
    /** Returns whether the turn has neither ended nor been lost. Costs no round trip. */
    bool is_held() const noexcept { return zkcoord_load_turn_is_held(capi()); }

    /**
     * Reports whether the load found the key, for a caller that returns the value whatever happens to the report. Blocks for
     * a second at most. Does not throw if the servers do not answer, which leaves the report to the background, or refuse.
     */
    void report(bool found, Timeout timeout = {}) { call(zkcoord_load_turn_report, found, timeout); }

    /** Reports that the load found the key, which clears its misses. The turn is over, even if this throws. */
    void found(Timeout timeout = {}) { call(zkcoord_load_turn_found, timeout); }

    /**
     * Reports and records that the load did not find the key, and answers all callers that wait. The turn is over, even if
     * this throws.
     */
    void missed(Timeout timeout = {}) { call(zkcoord_load_turn_missed, timeout); }

    /** Starts report(). */
    template <class Done> auto report_async(bool found, Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_load_turn_report_async, found, timeout);
    }

    /** Starts found(). */
    template <class Done> auto found_async(Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_load_turn_found_async, timeout);
    }

    /** Starts missed(). */
    template <class Done> auto missed_async(Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_load_turn_missed_async, timeout);
    }

private:
    friend class MissGuard;
    using AsyncHandle::AsyncHandle;

    /** Passes `value` to the callers of the same client that wait for the key. */
    void share(void *value, void (*destroy)(void *)) { call(zkcoord_load_turn_share, value, destroy); }
};

/**
 * Stops lookups of keys that do not exist, between a cache and the database behind it. If several callers, in any processes,
 * want the same key at the same time, one loads it while the others wait. A key that was missed several times within a
 * window is answered absent for a while, without a load. A key that has been created is found when that time, the hold, is
 * over, or at once after forget(). Keys are any bytes.
 */
class MissGuard : public detail::AsyncHandle<zkcoord_miss_guard, zkcoord_miss_guard_free> {
public:
    /**
     * Looks up a key with `loader`, unless the key is known to be absent. The loader is called at most once, as
     * `loader(key)` or `loader()`, and returns a std::optional; an empty one is a miss. An exception of the loader reaches
     * the caller, and counts neither as found nor as missed. The timeout applies to the wait for others that load the key.
     * Its result is returned whatever happens to the report of it, for which this waits a second at most.
     *
     * The callers of the same client that wait for the key get a copy of a value that was found, unless MissGuardOptions::share()
     * is off or the value cannot be copied.
     */
    template <class Loader> auto load(const std::string &key, Loader &&loader, Timeout timeout = {}) {
        const auto look_up = [&] {
            if constexpr (std::is_invocable_v<Loader &, const std::string &>) {
                return std::invoke(loader, key);
            } else {
                return std::invoke(loader);
            }
        };
        using Value = decltype(look_up());
        static_assert(is_optional<Value>::value, "the loader must return a std::optional");
        if constexpr (std::is_copy_constructible_v<Value>) {
            while (true) {
                auto turn = result<std::optional<LoadTurn>>(zkcoord_miss_guard_begin_shared, detail::bytes(key),
                                                            key.size(), timeout);
                if (!turn) return Value();
                const auto *shared = static_cast<const SharedValue *>(zkcoord_load_turn_value(turn->capi()));
                if (!shared) return report(*turn, look_up(), timeout);
                // Another caller may load the same key as another type.
                if (shared->type == &type<Value>) return static_cast<const SharedValueOf<Value> *>(shared)->value;
            }
        } else {
            auto turn = begin(key, timeout);
            if (!turn) return Value();
            Value value = look_up();
            turn->report(value.has_value(), timeout);
            return value;
        }
    }

    /**
     * Asks for a key, and waits while others load it. Returns nothing if the key is absent, otherwise the turn in which the
     * caller is to load it. A thread that has a turn and asks for the same key again gets Status::would_deadlock.
     */
    Maybe<LoadTurn> begin(const std::string &key, Timeout timeout = {}) {
        return result<Maybe<LoadTurn>>(zkcoord_miss_guard_begin, detail::bytes(key), key.size(), timeout);
    }

    /** Starts begin(). */
    template <class Done> auto begin_async(const std::string &key, Timeout timeout, Done &&done) {
        return start<std::optional<LoadTurn>>(std::forward<Done>(done), zkcoord_miss_guard_begin_async,
                                              detail::bytes(key), key.size(), timeout);
    }

#if defined(__cpp_lib_jthread)
    /** Waits as begin() does. Throws Status::cancelled if the token is asked to stop first. */
    Maybe<LoadTurn> begin(std::stop_token stop, const std::string &key, Timeout timeout = {}) {
        auto turn = detail::wait_or_stop<std::optional<LoadTurn>>(
            stop, [&](auto done) { return begin_async(key, timeout, std::move(done)); });
        return turn ? Maybe<LoadTurn>(std::move(*turn)) : Maybe<LoadTurn>();
    }
#endif

    /** Forgets the misses of a key. Call it after you create the key: the next caller then loads it again. */
    void forget(const std::string &key, Timeout timeout = {}) {
        call(zkcoord_miss_guard_forget, detail::bytes(key), key.size(), timeout);
    }

    /** Starts forget(). */
    template <class Done> auto forget_async(const std::string &key, Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_miss_guard_forget_async, detail::bytes(key), key.size(),
                           timeout);
    }

private:
    using AsyncHandle::AsyncHandle;

    /** A value that callers of the same client share. */
    struct SharedValue {
        const char *type;
    };
    template <class Value> struct SharedValueOf : SharedValue {
        Value value;
    };
    /** Its address stands for the type. */
    template <class Value> static inline const char type = 0;

    /** Shares a value that was found, and reports the result of the load. */
    template <class Value> static Value report(LoadTurn &turn, Value value, Timeout timeout) {
        if (value) {
            const auto destroy = [](void *shared) {
                detail::tsan::acquire(detail::tsan::holders);
                delete static_cast<SharedValueOf<Value> *>(static_cast<SharedValue *>(shared));
            };
            SharedValue *shared = new SharedValueOf<Value>{{&type<Value>}, value};
            turn.share(shared, destroy);
        }
        turn.report(value.has_value(), timeout);
        return value;
    }

    template <class T> struct is_optional : std::false_type {};
    template <class T> struct is_optional<std::optional<T>> : std::true_type {};
};

}  // namespace zkcoord

#endif  // ZKCOORD_LIMITS_HPP
