/**
 * @file zkcoord/lock_base.hpp
 * The members that the locks share. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_LOCK_BASE_HPP
#define ZKCOORD_LOCK_BASE_HPP

#include <chrono>
#include <cstdio>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <thread>
#include <utility>

#include "acquire_options.hpp"
#include "async.hpp"
#include "base.hpp"
#include "guard.hpp"
#include "stats.hpp"

namespace zkcoord {

namespace detail {

/**
 * The guards of one lock that threads hold by lock(). By thread, because after a loss the next thread may already hold the
 * lock while the one that lost it is still working.
 */
class GuardsByThread {
public:
    /** Returns the guard that this thread has added last; nullptr if it has none. */
    Guard *latest() {
        const std::lock_guard lock(mutex_);
        const auto found = find_latest();
        return found == guards_.end() ? nullptr : &found->second;
    }

    /** Adds a guard of this thread. */
    void add(Guard guard) {
        const std::lock_guard lock(mutex_);
        guards_.emplace(std::this_thread::get_id(), std::move(guard));
    }

    /** Destroys the guard that this thread has added last, and returns whether there was one. */
    bool remove_latest() {
        const std::lock_guard lock(mutex_);
        const auto found = find_latest();
        if (found == guards_.end()) return false;
        guards_.erase(found);
        return true;
    }

    /** Returns whether no thread has a guard. */
    bool empty() {
        const std::lock_guard lock(mutex_);
        return guards_.empty();
    }

private:
    using Guards = std::multimap<std::thread::id, Guard>;

    Guards::iterator find_latest() {
        const auto [first, end] = guards_.equal_range(std::this_thread::get_id());
        return first == end ? guards_.end() : std::prev(end);
    }

    std::mutex mutex_;
    Guards guards_;
};

/**
 * Prevents a livelock of std::lock() and std::scoped_lock, one object for each thread. Those wait for one lock and try the
 * others; if one is refused, they release all and wait for that one. Because locks are granted in order of arrival, two
 * threads that want the same locks in opposite order could swap them like this forever. Therefore a thread that was refused
 * a lock while it held another one sleeps for a random time before it waits for the refused one. The limit of that time
 * doubles with each refusal in a row, because it must grow beyond the time of a few round trips.
 */
class LockBackoff {
public:
    static LockBackoff &of_this_thread() {
        static thread_local LockBackoff backoff;
        return backoff;
    }

    void lock_acquired() noexcept { held_++; }
    void lock_released() noexcept { held_--; }

    void lock_refused(const void *lock) noexcept {
        if (held_ > 0) refused_ = lock;
    }

    /** Sleeps if `lock` is the one that was refused last. */
    void before_waiting_for(const void *lock) {
        if (std::exchange(refused_, nullptr) != lock) {
            limit_us_ = first_limit_us;
            return;
        }
        std::this_thread::sleep_for(std::chrono::microseconds(std::uniform_int_distribution(0, limit_us_)(random_)));
        if (limit_us_ < 1'000'000) limit_us_ *= 2;
    }

private:
    static constexpr int first_limit_us = 20'000;

    int limit_us_ = first_limit_us;
    int held_ = 0;
    const void *refused_ = nullptr;
    std::minstd_rand random_{std::random_device{}()};
};

/** Returns the options that make an acquire a try. */
inline AcquireOptions only_if_free() {
    AcquireOptions options;
    call(zkcoord_acquire_options_set_only_if_free, options.capi(), true);
    return options;
}

/** Calls `acquire(arguments..., options, &guard, &err)` as a try. */
template <class Function, class... Arguments> Maybe<Guard> try_acquire(Function acquire, Arguments... arguments) {
    try {
        return result<Guard>(acquire, arguments..., only_if_free().capi());
    } catch (const Error &error) {
        if (error.status() != Status::timeout || error.is_unreachable()) throw;
        return std::nullopt;
    }
}

/** Starts try_acquire(). */
template <class Done, class Function, class... Arguments>
auto start_try(Done &&done, Function acquire, Arguments... arguments) {
    return Completion<zkcoord_guard *>::begin(std::forward<Done>(done), FromTry(), acquire, arguments...,
                                              only_if_free().capi());
}

/**
 * The members of a Mutex, ReentrantMutex and MultiMutex. It can be used in two ways. acquire() and its variants return a
 * Guard, which any thread may release. lock() and its variants make it a TimedLockable, for std::unique_lock,
 * std::scoped_lock and so on; the thread that has locked it must unlock it.
 *
 * `Functions` has the Handle of the lock, returns the functions of zkcoord.h that it calls, and tells whether the thread
 * that holds it may acquire it again.
 */
template <class Functions> class Lock : public Functions::Handle {
    /** Leaves the place to the program, because `std::lock_guard` hides the caller of lock(). */
    static constexpr CallSite announced = CallSite::current(nullptr, 0, nullptr);

public:
    /**
     * Waits until the lock is held. Throws Status::timeout if the timeout passes first: then nothing is held. Throws
     * Status::would_deadlock if this thread holds the path as another kind of lock of the same client, or through
     * RwLock::lock().
     */
    Guard acquire(Timeout timeout = {}, CallSite site = CallSite::current()) {
        site.announce();
        return this->template result<Guard>(Functions::acquire(), timeout, nullptr);
    }

    /** Waits as acquire() does, with options. */
    Guard acquire(Timeout timeout, const AcquireOptions &options, CallSite site = CallSite::current()) {
        site.announce();
        return this->template result<Guard>(Functions::acquire(), timeout, options.capi());
    }

    /**
     * Acquires the lock if it is free, without waiting for its holder. Waits for the server's answer at most for the timeout,
     * by default for a quarter of the session timeout. Throws Status::timeout if there is none, and Status::connection_lost if
     * not connected.
     */
    Maybe<Guard> try_acquire(Timeout timeout = {}, CallSite site = CallSite::current()) {
        site.announce();
        return detail::try_acquire(Functions::acquire(), this->capi(), timeout);
    }

    /** Starts acquire(). */
    template <class Done> auto acquire_async(Timeout timeout, Done &&done) {
        return this->template start<Guard>(std::forward<Done>(done), Functions::acquire_async(), timeout, nullptr);
    }

    /** Starts acquire() with options. */
    template <class Done> auto acquire_async(Timeout timeout, const AcquireOptions &options, Done &&done) {
        return this->template start<Guard>(std::forward<Done>(done), Functions::acquire_async(), timeout,
                                           options.capi());
    }

    /** Starts try_acquire(). */
    template <class Done> auto try_acquire_async(Done &&done) {
        return try_acquire_async(Timeout(), std::forward<Done>(done));
    }

    /** Starts try_acquire() with a timeout. */
    template <class Done> auto try_acquire_async(Timeout timeout, Done &&done) {
        return start_try(std::forward<Done>(done), Functions::acquire_async(), this->capi(), timeout);
    }

#if defined(__cpp_lib_jthread)
    /** Waits as acquire() does. Throws Status::cancelled if the token is asked to stop first. */
    Guard acquire(std::stop_token stop, Timeout timeout = {}, CallSite site = CallSite::current()) {
        site.announce();
        return wait_or_stop<Guard>(stop, [&](auto done) { return acquire_async(timeout, std::move(done)); });
    }

    /** Waits as acquire() does, with options. Throws Status::cancelled if the token is asked to stop first. */
    Guard acquire(std::stop_token stop, Timeout timeout, const AcquireOptions &options,
                  CallSite site = CallSite::current()) {
        site.announce();
        return wait_or_stop<Guard>(stop, [&](auto done) { return acquire_async(timeout, options, std::move(done)); });
    }
#endif

    /** Returns the times that acquire() took so far, and for which the lock was held. Costs no round trip. */
    WaitStats stats() const { return this->template result<WaitStats>(Functions::stats()); }

    /**
     * Acquires the lock for this thread. Throws Status::would_deadlock if this thread has locked it and may not do so again.
     */
    void lock() {
        if (would_deadlock_itself()) {
            throw Error(Status::would_deadlock,
                        "already locked by this thread; only a ReentrantMutex can be locked again");
        }
        LockBackoff::of_this_thread().before_waiting_for(guards_.get());
        const ThreadOwner owner(ThreadOwner::named);
        keep(acquire(Timeout(), announced));
    }

    /** Acquires the lock for this thread if it is free, and returns whether it was. */
    [[nodiscard]] bool try_lock() {
        const ThreadOwner owner(ThreadOwner::named);
        const bool locked = !would_deadlock_itself() && keep(try_acquire(Timeout(), announced));
        if (!locked) LockBackoff::of_this_thread().lock_refused(guards_.get());
        return locked;
    }

    /** Acquires the lock for this thread, and returns false if the duration passes first. */
    template <class Rep, class Period> bool try_lock_for(const std::chrono::duration<Rep, Period> &duration) {
        const ThreadOwner owner(ThreadOwner::named);
        return !would_deadlock_itself() && keep(unless_timeout([&] { return acquire(duration, announced); }));
    }

    /** Acquires the lock for this thread, and returns false if the point in time passes first. */
    template <class Clock, class Duration> bool try_lock_until(const std::chrono::time_point<Clock, Duration> &until) {
        return try_lock_for(until - Clock::now());
    }

    /**
     * Releases, in the background, the lock that this thread has locked last. If only other threads have locked it, it stays held,
     * and the mistake is reported on stderr. It is not thrown, because destructors call this.
     */
    void unlock() {
        if (guards_->remove_latest()) {
            LockBackoff::of_this_thread().lock_released();
        } else if (!guards_->empty()) {
            std::fputs("zkcoord: unlock() was called on a thread that has not locked, so the lock stays held; "
                       "use acquire(), whose Guard any thread may release\n",
                       stderr);
        }
    }

    /**
     * Returns the guard of this thread's latest lock(), for its token and whether it is lost; nullptr if this thread has not
     * locked. It lives until unlock().
     */
    Guard *locked() noexcept { return guards_->latest(); }

protected:
    using Base = typename Functions::Handle;
    using Base::Base;

private:
    /** Returns whether this thread holds a lock that it may not acquire again. */
    bool would_deadlock_itself() { return !Functions::is_reentrant && guards_->latest(); }

    /** Keeps the guard until unlock(), and returns whether there is one. */
    bool keep(std::optional<Guard> guard) {
        if (!guard) return false;
        guards_->add(std::move(*guard));
        LockBackoff::of_this_thread().lock_acquired();
        return true;
    }

    std::unique_ptr<GuardsByThread> guards_ = std::make_unique<GuardsByThread>();
};

}  // namespace detail

}  // namespace zkcoord

#endif  // ZKCOORD_LOCK_BASE_HPP
