/**
 * @file zkcoord/election.hpp
 * The election of a leader. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_ELECTION_HPP
#define ZKCOORD_ELECTION_HPP

#include <exception>
#include <functional>
#include <optional>
#include <type_traits>
#include <utility>

#include "acquire_options.hpp"
#include "async.hpp"
#include "base.hpp"
#include "guard.hpp"
#include "job_result.hpp"
#include "locks.hpp"
#include "run_loop.hpp"

namespace zkcoord {

namespace detail {

/** The leader of an election, which C returns as a queue that contains nobody else; NULL if there is no candidate. */
template <> struct FromC<std::optional<Contender>> {
    using Raw = zkcoord_queue *;
    static std::optional<Contender> make(Raw leader) {
        return leader ? std::optional(FromC<Queue>::make(leader).contenders.at(0)) : std::nullopt;
    }
};

}  // namespace detail

/** The leaders of an election, one after another. Made by Election::watch(). */
class LeaderWatch : public detail::AsyncHandle<zkcoord_leader_watch, zkcoord_leader_watch_free> {
public:
    /**
     * Waits until another candidate leads than the one that the call before returned, and returns it, or nothing if there is no
     * candidate. The first call returns the current leader at once. If leaders follow each other faster than they are asked for,
     * some are left out, but never the latest. Throws Status::timeout if the timeout passes first; the next call then continues
     * to wait.
     */
    std::optional<Contender> next(Timeout timeout = {}) {
        return result<std::optional<Contender>>(zkcoord_leader_watch_next, timeout);
    }

    /** Starts next(). */
    template <class Done> auto next_async(Timeout timeout, Done &&done) {
        return start<std::optional<Contender>>(std::forward<Done>(done), zkcoord_leader_watch_next_async, timeout);
    }

#if defined(__cpp_lib_jthread)
    /** Waits as next() does. Throws Status::cancelled if the token is asked to stop first. */
    std::optional<Contender> next(std::stop_token stop, Timeout timeout = {}) {
        return detail::wait_or_stop<std::optional<Contender>>(
            stop, [&](auto done) { return next_async(timeout, std::move(done)); });
    }
#endif

private:
    using AsyncHandle::AsyncHandle;
};

/**
 * An election of one leader among all clients of a path. Candidates lead in the order in which they campaign. On the same path
 * it elects one leader together with Curator's LeaderSelector or, with Scheme::kazoo, kazoo's Election.
 */
class Election : public detail::AsyncHandle<zkcoord_election, zkcoord_election_free> {
public:
    /**
     * Waits until this client leads, and calls `lead(guard)` on this thread. If it ends while it leads, the next candidate takes
     * over, and this ends as `lead` did: with its value in a std::optional, with true if it is void, or with its exception.
     * Returns nothing, or false, after resign() or leave(). A future is waited for, as by Once::run().
     *
     * When the guard is lost, `lead` must return, or throw Status::lock_lost or Status::cancelled, which may be nested in another
     * exception. It is called again when this client leads again. This also throws what campaign() throws.
     */
    template <class Lead> auto run(Lead lead) {
        return drive(detail::NoStopToken(), lead, false, [](const std::exception_ptr &) {});
    }

    /**
     * Like run(lead), but an exception of `lead` goes to `on_error(std::exception_ptr)`. The candidate steps down, waits for 1 to
     * 30 seconds, and campaigns again. If the handler throws, so does this.
     */
    template <class Lead, class OnError> auto run(Lead lead, OnError on_error) {
        detail::check_not_empty("on_error", on_error);
        return drive(detail::NoStopToken(), lead, true, on_error);
    }

#if defined(__cpp_lib_jthread)
    /** Like run(lead). When the token is asked to stop, this call ends as after leave(); other calls go on. */
    template <int = 0, class Lead> auto run(std::stop_token stop, Lead lead) {
        return drive(stop, lead, false, [](const std::exception_ptr &) {});
    }

    /** Like run(lead, on_error), until the token is asked to stop. */
    template <int = 0, class Lead, class OnError> auto run(std::stop_token stop, Lead lead, OnError on_error) {
        detail::check_not_empty("on_error", on_error);
        return drive(stop, lead, true, on_error);
    }
#endif

    /** Waits until this client leads. It leads for as long as the guard is held. Throws what Mutex::acquire() throws. */
    Guard campaign(Timeout timeout = {}, const AcquireOptions &options = {}, CallSite site = CallSite::current()) {
        site.announce();
        return result<Guard>(zkcoord_election_campaign, timeout, options.capi());
    }

    /** Starts campaign(). */
    template <class Done> auto campaign_async(Timeout timeout, const AcquireOptions &options, Done &&done) {
        return start<Guard>(std::forward<Done>(done), zkcoord_election_campaign_async, timeout, options.capi());
    }

#if defined(__cpp_lib_jthread)
    /** Waits as campaign() does. Throws Status::cancelled if the token is asked to stop first. */
    Guard campaign(std::stop_token stop, Timeout timeout = {}, const AcquireOptions &options = {},
                   CallSite site = CallSite::current()) {
        site.announce();
        return detail::wait_or_stop<Guard>(
            stop, [&](auto done) { return campaign_async(timeout, options, std::move(done)); });
    }
#endif

    /** Returns whether this client leads for certain at this moment, by a campaign with this object. Costs no round trip. */
    bool is_leader() const noexcept { return zkcoord_election_is_leader(capi()); }

    /**
     * Stops leading: the guard is lost, and the next candidate leads when the function of run() has ended. The guard of a
     * campaign() keeps the lock until it is released, for the grace period at most.
     * Returns whether this client led by a campaign with this object. Does not wait.
     * It also ends run(), but not a campaign() that is waiting.
     */
    bool resign() const noexcept { return zkcoord_election_resign(capi()); }

    /**
     * Like resign(), but if no run() of this object has started yet, the first one ends at once. Use it to shut down, since a
     * signal may arrive before run() starts.
     */
    void leave() const noexcept { zkcoord_election_leave(capi()); }

    /** Returns the leader, or nothing if there is no candidate. */
    std::optional<Contender> leader(Timeout timeout = {}) const {
        return result<std::optional<Contender>>(zkcoord_election_leader, timeout);
    }

    /** Starts leader(). */
    template <class Done> auto leader_async(Timeout timeout, Done &&done) const {
        return start<std::optional<Contender>>(std::forward<Done>(done), zkcoord_election_leader_async, timeout);
    }

    /** Returns a watch on the leader. Sends no request. */
    LeaderWatch watch() const { return detail::result<LeaderWatch>(zkcoord_leader_watch_new, capi()); }

    /**
     * Calls `callback` with the leader, soon, and then with each new one, until the subscription is destroyed, which keeps the
     * client's session open until then. If leaders follow each other faster than `callback` returns, some are left out, but never
     * the latest. An error, such as Status::closed, is the last outcome. Throws Status::invalid_argument for an empty function.
     * zkcoord/async.hpp says what a callback may do.
     */
    Subscription on_change(std::function<void(Outcome<std::optional<Contender>>)> callback) const {
        detail::check_not_empty("callback", callback);
        using Leader = std::optional<Contender>;
        auto done =
            detail::Completion<zkcoord_queue *>::completing<Leader>(std::move(callback), detail::FromC<Leader>::make);
        return subscribe<zkcoord_status, zkcoord_queue *, const zkcoord_error *>(zkcoord_election_on_change,
                                                                                 std::move(done));
    }

private:
    using AsyncHandle::AsyncHandle;

    template <class Stop, class Lead, class OnError>
    auto drive(const Stop &stop, Lead &lead, bool retry, OnError &&on_error) {
        using Value = typename detail::JobValue<std::invoke_result_t<Lead &, Guard &>>::Type;
        using Result = std::conditional_t<std::is_void_v<Value>, bool, std::optional<Value>>;
        detail::check_not_empty("lead", lead);
        const auto loop = result<detail::RunLoop>(zkcoord_election_run_loop, retry);
        [[maybe_unused]] const auto leaving = loop.leave_on(stop);
        while (const auto work = loop.next()) {
            Result kept{};
            const auto call_with = [&](Guard &guard) {
                const auto job = [&]() -> decltype(auto) { return lead(guard); };
                if constexpr (std::is_void_v<Value>) {
                    detail::run_to_end(job);
                    kept = true;
                } else {
                    detail::run_to_end(job, [&](auto &&value) { kept.emplace(std::forward<decltype(value)>(value)); });
                }
            };
            if (work->run(call_with, on_error)) return kept;
        }
        return Result{};
    }
};

}  // namespace zkcoord

#endif  // ZKCOORD_ELECTION_HPP
