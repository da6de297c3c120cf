/**
 * @file zkcoord/once.hpp
 * Jobs that run once per period, per time of a schedule, or per key. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_ONCE_HPP
#define ZKCOORD_ONCE_HPP

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "async.hpp"
#include "base.hpp"
#include "guard.hpp"
#include "job_result.hpp"
#include "run_loop.hpp"

namespace zkcoord {

/** The moment from which the run of a job counts. A run that does not count is repeated by the next client that asks. */
enum class Counted {
    /** It counts once it has succeeded. */
    success,
    /** It counts from its start, even if it fails. The job is never started twice. */
    start,
};

/** Options of Client::once(): `OnceOptions().every(24h)`. Without a period, schedule or key the job runs only once. */
class OnceOptions : public detail::Settings<OnceOptions, zkcoord_once_options, zkcoord_once_options_free,
                                            zkcoord_once_options_clone> {
public:
    OnceOptions() : Settings(zkcoord_once_options_new()) {}

    /**
     * Runs the job once in each period, from a millisecond to a century. Starts that vary by less than a quarter of a period
     * neither repeat a run nor leave one out. Only the clock of the ensemble's leader counts.
     */
    OnceOptions &every(std::chrono::milliseconds period) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_once_options_set_every, period);
    }

    /**
     * Runs the job once for each time of a cron expression, like "0 2 1 * *". It is due if it has never run, or if one of these
     * times has come since the last run began. Once::serve() runs it at these times.
     */
    OnceOptions &schedule(const std::string &expression) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_once_options_set_schedule, detail::text("schedule", expression));
    }

    /** Sets the time zone of the schedule, by its IANA name, like "Europe/Berlin". Default "UTC". */
    OnceOptions &tz(const std::string &name) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_once_options_set_tz, detail::text("tz", name));
    }

    /** Skips a scheduled time once it is older than this, even if the job has never run or its run has failed. */
    OnceOptions &max_delay(std::chrono::milliseconds delay) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_once_options_set_max_delay, delay);
    }

    /**
     * Starts at most this many runs for one scheduled time, period or key, over all hosts; a crash counts too. After a failure,
     * all hosts wait for 10 s, doubling up to 6 minutes. By default there is no limit.
     */
    OnceOptions &attempts(std::uint32_t attempts) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_once_options_set_attempts, attempts);
    }

    /** Runs the job once for each key, such as the date or the name of a release. */
    OnceOptions &key(const std::string &key) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_once_options_set_key, detail::text("key", key));
    }

    /** Sets from when on a run counts. Default Counted::success. */
    OnceOptions &counted(Counted from) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_once_options_set_counted, from == Counted::start ? "start" : "success");
    }

    /** Sets the label in metrics. */
    OnceOptions &name(const std::string &name) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_once_options_set_name, detail::text("name", name));
    }
};

/** The past and the next run of a job. Returned by Once::status(). Times are by the clock of the ensemble's leader. */
struct JobStatus {
    /** The time at which the last successful run ended. */
    std::optional<std::chrono::system_clock::time_point> last_success;
    /** The time at which the last failed run began. A run has failed too if its process died. */
    std::optional<std::chrono::system_clock::time_point> last_failure;
    /** The duration of the last successful run. */
    std::optional<std::chrono::milliseconds> duration;
    /** The identity of the client that runs the job, or began the last run. */
    std::optional<std::string> by;
    /** True if a client runs the job. */
    bool running;
    /** The time of the next run that is to begin, which may have passed. There is none without a period or a schedule. */
    std::optional<std::chrono::system_clock::time_point> next_due;
    /** True if the job has never run, has failed, or is late; see zkcoord_job_status_overdue(). */
    bool overdue;
    /** True if the job is paused. It is not overdue then. */
    bool paused = false;
    /** True from a trigger until its run starts. */
    bool triggered = false;
    /** The number of attempts at the last run; 0 once it has succeeded, and without OnceOptions::attempts(). */
    std::uint32_t attempts = 0;
    /** True from when the last attempt has failed until the job's next time. */
    bool given_up = false;
};

namespace detail {

/** The status of a job, which is freed in C when its contents are copied. */
template <> struct FromC<JobStatus> {
    using Raw = zkcoord_job_status *;
    static JobStatus make(Raw raw) {
        const std::unique_ptr<zkcoord_job_status, void (*)(zkcoord_job_status *)> owned(raw, zkcoord_job_status_free);
        const auto time = [](std::int64_t ms) -> std::optional<std::chrono::system_clock::time_point> {
            if (ms == 0) return std::nullopt;
            return std::chrono::system_clock::time_point(std::chrono::milliseconds(ms));
        };
        JobStatus status{};
        status.last_success = time(zkcoord_job_status_last_success(raw));
        status.last_failure = time(zkcoord_job_status_last_failure(raw));
        if (const auto ms = zkcoord_job_status_duration_ms(raw); ms >= 0) status.duration.emplace(ms);
        if (const char *by = zkcoord_job_status_by(raw)) status.by = by;
        status.running = zkcoord_job_status_running(raw);
        status.next_due = time(zkcoord_job_status_next_due(raw));
        status.overdue = zkcoord_job_status_overdue(raw);
        status.paused = zkcoord_job_status_paused(raw);
        status.triggered = zkcoord_job_status_triggered(raw);
        status.attempts = zkcoord_job_status_attempts(raw);
        status.given_up = zkcoord_job_status_given_up(raw);
        return status;
    }
};

}  // namespace detail

/**
 * The answer of Once::begin(), which is true if it is the caller's turn to run the job. Then no other client runs it until this
 * is destroyed. Without succeed() the run has failed, and the next client that asks runs the job. Without start()
 * either, that prints a warning.
 */
class [[nodiscard]] Turn : public detail::AsyncHandle<zkcoord_turn, zkcoord_turn_free> {
public:
    /** Returns whether it is the caller's turn. A temporary cannot be tested, because its turn ends at once. */
    explicit operator bool() const & noexcept { return guard_.has_value(); }
    explicit operator bool() const && = delete;

    /**
     * Returns the guard of the job's lock, with the fencing token. The job must stop when it is lost. Throws
     * std::bad_optional_access if it is not the caller's turn.
     */
    Guard &guard() { return guard_.value(); }

    /** Returns why it is not: "running", "done", "paused", "backing_off" or "given_up". Otherwise empty. */
    std::string why() const { return guard_ ? "" : zkcoord_turn_why(capi()); }

    /** Returns the identity of the client that runs, has run or has paused the job; empty if it is the caller's turn. */
    std::string by() const { return guard_ ? "" : zkcoord_turn_by(capi()); }

    /** Returns the time at which that client did so, by the server's clock. */
    std::chrono::system_clock::time_point since() const {
        return std::chrono::system_clock::time_point(std::chrono::milliseconds(zkcoord_turn_since(capi())));
    }

    /**
     * Announces that the job is about to run on this thread, so that Client::close() waits for it; Once::run() does that by
     * itself. `can_stop` says that the job watches its guard. If this throws, the job must not run; see zkcoord_turn_start().
     */
    void start(bool can_stop = true) { call(zkcoord_turn_start, can_stop); }

    /**
     * Reports that the job has succeeded, and releases its lock. Throws Status::lock_lost if the lock was lost before: another
     * client may run the job again. Throws Status::indeterminate if the timeout passes first, or without one the session
     * timeout, and Status::invalid_argument if it is not the caller's turn or was called before.
     */
    void succeed(Timeout timeout = {}) { call(zkcoord_turn_succeed, timeout); }

    /** Starts succeed(). */
    template <class Done> auto succeed_async(Timeout timeout, Done &&done) {
        return AsyncHandle::start<void>(std::forward<Done>(done), zkcoord_turn_succeed_async, timeout);
    }

    /**
     * Gives the turn up because the job could not be started, and releases its lock. The run neither counts, even with
     * Counted::start, nor has it failed. Throws what succeed() throws.
     */
    void withdraw(Timeout timeout = {}) { call(zkcoord_turn_withdraw, timeout); }

    /** Starts withdraw(). */
    template <class Done> auto withdraw_async(Timeout timeout, Done &&done) {
        return AsyncHandle::start<void>(std::forward<Done>(done), zkcoord_turn_withdraw_async, timeout);
    }

private:
    friend struct detail::Factory;
    explicit Turn(zkcoord_turn *turn)
        : AsyncHandle(turn), guard_(detail::FromC<std::optional<Guard>>::make(zkcoord_turn_guard(turn))) {}

    std::optional<Guard> guard_;
};

/**
 * A job that runs at most once per period, per time of a schedule, or per key, over all clients:
 *
 *     client.once("/jobs/report", OnceOptions().every(24h)).run([](Guard &guard) { write_report(guard.token()); });
 */
class Once : public detail::AsyncHandle<zkcoord_once, zkcoord_once_free> {
public:
    /**
     * Calls `job(guard)`, unless the job has been run or another client runs it, and returns whether it was called. If it throws,
     * the run has failed, and the next client that asks runs the job. While another client runs the job, this stands by
     * as begin() does. Throws what begin(), Turn::start() and Turn::succeed() throw.
     *
     * A job that does not recur, such as a migration, is skipped only if it is done, or with a timeout of 0 while it runs
     * elsewhere or backs off. Otherwise this throws Status::not_done.
     *
     * If the job returns a future, this calls its `get()` while the lock is held. If it returns a coroutine or an awaitable that
     * has not finished, the run has failed, and this throws Status::invalid_argument.
     */
    template <class Job> bool run(Job job, Timeout timeout = {}) {
        return take_turn(job, [&] { return result<Turn>(zkcoord_once_begin_checked, timeout); });
    }

    /**
     * Calls `job(guard)` on this thread for each scheduled time or period, until leave() is called or the client is closed. Call
     * it on every replica: one runs the job, and another takes over if that one fails or dies. A new schedule waits for its
     * first time. An exception of `job` goes to stderr, and the run is retried after 1 to 30 seconds, except with Counted::start.
     *
     * Throws Status::invalid_argument without a schedule or a period, and what begin() throws, but not because of an outage.
     */
    template <class Job> void serve(Job job) { serve(std::move(job), detail::print_job_failure); }

    /** Like serve(job), and passes each exception to `on_error(std::exception_ptr)`. If the handler throws, so does this. */
    template <class Job, class OnError> void serve(Job job, OnError on_error) {
        drive(detail::NoStopToken(), job, on_error);
    }

#if defined(__cpp_lib_jthread)
    /** Like run(job, timeout). Throws Status::cancelled if the token is asked to stop before the job starts. */
    template <int = 0, class Job> bool run(std::stop_token stop, Job job, Timeout timeout = {}) {
        return take_turn(job, [&] { return ask_or_stop(zkcoord_once_begin_checked_async, stop, timeout); });
    }

    /** Like serve(job). When the token is asked to stop, this call ends as after leave(); other calls go on. */
    template <int = 0, class Job> void serve(std::stop_token stop, Job job) {
        drive(stop, job, detail::print_job_failure);
    }

    /** Like serve(job, on_error), until the token is asked to stop. */
    template <int = 0, class Job, class OnError> void serve(std::stop_token stop, Job job, OnError on_error) {
        drive(stop, job, on_error);
    }
#endif

    /**
     * Ends serve(), even if it has not started yet. A run that is under way finishes first. From now on, calls without a timeout
     * no longer stand by. Does not wait.
     */
    void leave() const noexcept { zkcoord_once_leave(capi()); }

    /**
     * Asks for the turn to run the job. While another client runs it, this stands by, to take over if that client fails: for
     * the timeout, or without one until the next run is due. A timeout of 0 skips a job that is running.
     *
     * Without a timeout, a call skips a recurring job if eight others have stood by for its run for 30 s. A standby takes over 10 s
     * after a failure. Closing the client ends any standby for a recurring job with a skip.
     *
     * Throws Status::timeout if the servers do not answer in time, or without a timeout Status::connection_lost if none answers
     * for the connect timeout. Throws Status::bad_data if the job's record was written by another program.
     * With Counted::start it throws Status::indeterminate if the start may have been recorded.
     */
    Turn begin(Timeout timeout = {}, CallSite site = CallSite::current()) {
        site.announce();
        return result<Turn>(zkcoord_once_begin, timeout);
    }

    /** Starts begin(). */
    template <class Done> auto begin_async(Timeout timeout, Done &&done) {
        return start<Turn>(std::forward<Done>(done), zkcoord_once_begin_async, timeout);
    }

#if defined(__cpp_lib_jthread)
    /** Waits as begin() does. Throws Status::cancelled if the token is asked to stop first, and withdraws the turn. */
    Turn begin(std::stop_token stop, Timeout timeout = {}, CallSite site = CallSite::current()) {
        site.announce();
        return ask_or_stop(zkcoord_once_begin_async, stop, timeout);
    }
#endif

    /** Returns the past and the next run. Without a period or a schedule in the options, that of the last run counts. */
    JobStatus status(Timeout timeout = {}) const { return result<JobStatus>(zkcoord_once_status, timeout); }

    /** Starts status(). */
    template <class Done> auto status_async(Timeout timeout, Done &&done) const {
        return start<JobStatus>(std::forward<Done>(done), zkcoord_once_status_async, timeout);
    }

    /** Forgets all runs and attempts, so that the job is due at once. A run that is under way will count, and a pause stays. */
    void forget(Timeout timeout = {}) { call(zkcoord_once_forget, timeout); }

    /** Starts forget(). */
    template <class Done> auto forget_async(Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_once_forget_async, timeout);
    }

    /**
     * Pauses the job on all hosts, until resume(). Only trigger() then starts a run; one that is under way finishes. Throws
     * Status::invalid_argument if no job has been run or served at this path.
     */
    void pause(Timeout timeout = {}) { call(zkcoord_once_pause, timeout); }

    /** Starts pause(). */
    template <class Done> auto pause_async(Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_once_pause_async, timeout);
    }

    /** Ends a pause. One run then makes up for the times that were missed. Throws what pause() throws. */
    void resume(Timeout timeout = {}) { call(zkcoord_once_resume, timeout); }

    /** Starts resume(). */
    template <class Done> auto resume_async(Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_once_resume_async, timeout);
    }

    /** Makes one more run due, even if the job is done, paused or given up. Does not wait for it. Throws as pause() does. */
    void trigger(Timeout timeout = {}) { call(zkcoord_once_trigger, timeout); }

    /** Starts trigger(). */
    template <class Done> auto trigger_async(Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_once_trigger_async, timeout);
    }

private:
    using AsyncHandle::AsyncHandle;

#if defined(__cpp_lib_jthread)
    template <class Ask> Turn ask_or_stop(Ask ask, const std::stop_token &stop, Timeout timeout) {
        auto turn =
            detail::wait_or_stop<Turn>(stop, [&](auto done) { return start<Turn>(std::move(done), ask, timeout); });
        if (!turn || !stop.stop_requested()) return turn;
        turn.withdraw_async({}, [](Outcome<void>) {});
        throw Error(Status::cancelled, "the stop token was asked to stop before the job started");
    }
#endif

    template <class Job, class Ask> static bool take_turn(Job &job, Ask ask) {
        try {
            Turn turn = ask();
            if (!turn) return false;
            turn.start();
            detail::run_to_end([&]() -> decltype(auto) { return job(turn.guard()); });
            turn.succeed();
            return true;
        } catch (...) {
            // An uncaught exception need not unwind, and only freeing the turn holds it back while the process exits.
            throw;
        }
    }

    template <class Stop, class Job, class OnError> void drive(const Stop &stop, Job &job, OnError &on_error) {
        detail::check_not_empty("job", job);
        detail::check_not_empty("on_error", on_error);
        const auto loop = result<detail::RunLoop>(zkcoord_once_run_loop);
        [[maybe_unused]] const auto leaving = loop.leave_on(stop);
        while (const auto work = loop.next()) {
            work->run([&](Guard &guard) { detail::run_to_end([&]() -> decltype(auto) { return job(guard); }); },
                      on_error);
        }
    }
};

}  // namespace zkcoord

#endif  // ZKCOORD_ONCE_HPP
