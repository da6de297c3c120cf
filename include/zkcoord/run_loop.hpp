/**
 * @file zkcoord/run_loop.hpp
 * Calls the functions that a run loop asks for, and reports how they ended. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_RUN_LOOP_HPP
#define ZKCOORD_RUN_LOOP_HPP

#include <cstdint>
#include <cstdio>
#include <exception>
#include <optional>
#include <string>

#include "base.hpp"
#include "guard.hpp"

namespace zkcoord::detail {

/** Returns whether an exception reports a loss, a cancellation or a close, itself or as a std::nested_exception. */
inline bool is_interruption(const std::exception_ptr &thrown) noexcept {
    if (!thrown) return false;
    try {
        try {
            std::rethrow_exception(thrown);
        } catch (const Error &error) {
            const auto status = error.status();
            if (status == Status::lock_lost || status == Status::cancelled || status == Status::closed) return true;
            throw;
        }
    } catch (const std::nested_exception &wrapper) {
        return is_interruption(wrapper.nested_ptr());
    } catch (...) {
        return false;
    }
}

/** Returns the message of an exception. */
inline std::string message_of(const std::exception_ptr &thrown) {
    try {
        std::rethrow_exception(thrown);
    } catch (const std::exception &error) {
        return error.what();
    } catch (...) {
        return "an exception that is not a std::exception";
    }
}

/** Returns the messages of an exception and of those nested in it, among which the library looks for an outage. */
inline std::string message_with_causes(const std::exception_ptr &thrown) {
    try {
        std::rethrow_exception(thrown);
    } catch (const std::nested_exception &wrapper) {
        const auto cause = wrapper.nested_ptr();
        return message_of(thrown) + (cause ? "; caused by " + message_with_causes(cause) : "");
    } catch (...) {
        return message_of(thrown);
    }
}

/** The error handler of a job that is served without one. */
inline void print_job_failure(const std::exception_ptr &thrown) {
    std::fprintf(stderr, "zkcoord: a job failed: %s\n", message_of(thrown).c_str());
}

/** One call of a function. */
class Work : public Handle<zkcoord_work, zkcoord_work_free> {
public:
    std::int64_t shard() const noexcept { return zkcoord_work_shard(capi()); }

    /**
     * Calls `function(guard)` on this thread, unless the work is stale. Returns whether its result is that of the run. Its
     * exception is thrown, passed to `on_error` or discarded, as the loop decides.
     */
    template <class Function, class OnError> bool run(Function &&function, OnError &&on_error) const {
        if (!zkcoord_work_start(capi())) return false;
        auto guard = FromC<Guard>::make(zkcoord_work_guard(capi()));
        try {
            function(guard);
            return complete(ZKCOORD_WORK_OUTCOME_RETURNED, nullptr) == ZKCOORD_VERDICT_RETURN;
        } catch (...) {
            const auto verdict = fail(std::current_exception());
            if (verdict == ZKCOORD_VERDICT_RAISE) throw;
            if (verdict == ZKCOORD_VERDICT_REPORT) on_error(std::current_exception());
            return false;
        }
    }

private:
    using Handle::Handle;

    zkcoord_verdict complete(zkcoord_work_outcome outcome, const char *message) const {
        return result<zkcoord_verdict>(zkcoord_work_complete, static_cast<std::int32_t>(outcome), message);
    }

    zkcoord_verdict fail(const std::exception_ptr &thrown) const {
        // pthread_exit() and pthread_cancel() unwind without an exception object, and must not be stopped.
        if (!thrown) return complete(ZKCOORD_WORK_OUTCOME_ABORTED, nullptr);
        const auto outcome = is_interruption(thrown) ? ZKCOORD_WORK_OUTCOME_INTERRUPTED : ZKCOORD_WORK_OUTCOME_FAILED;
        return complete(outcome, message_with_causes(thrown).c_str());
    }
};

/** Ends a loop and waits until its locks are released. An error of the loop must not hide how a function ended. */
inline void end_run_loop(zkcoord_run_loop *loop) {
    zkcoord_run_loop_leave(loop);
    zkcoord_work *stale = nullptr;
    while (zkcoord_run_loop_next(loop, -1, &stale, nullptr) == ZKCOORD_STATUS_OK && stale) zkcoord_work_free(stale);
    zkcoord_run_loop_free(loop);
}

/**
 * Takes the place of the std::stop_token in a call without one.
 *
 * The overloads that take a token start with `template <int = 0`, so that a name like `&Once::serve<Job>` still refers to one function.
 */
struct NoStopToken {};

/** The loop of one call of `run`. */
class RunLoop : public Handle<zkcoord_run_loop, end_run_loop> {
public:
    std::optional<Work> next() const { return result<std::optional<Work>>(zkcoord_run_loop_next, Timeout()); }

    void leave() const noexcept { zkcoord_run_loop_leave(capi()); }

    NoStopToken leave_on(NoStopToken none) const noexcept { return none; }

#if defined(__cpp_lib_jthread)
    /** Leaves when the token is asked to stop, for as long as the result lives. */
    auto leave_on(const std::stop_token &stop) const {
        return std::stop_callback(stop, [this] { leave(); });
    }
#endif

private:
    using Handle::Handle;
};

}  // namespace zkcoord::detail

#endif  // ZKCOORD_RUN_LOOP_HPP
