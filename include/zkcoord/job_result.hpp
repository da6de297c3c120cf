/**
 * @file zkcoord/job_result.hpp
 * Results of a job that stand for work that has not been done yet. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_JOB_RESULT_HPP
#define ZKCOORD_JOB_RESULT_HPP

#include <type_traits>
#include <utility>

#if defined(__cpp_impl_coroutine) && __has_include(<coroutine>)
#include <coroutine>
#endif

#include "base.hpp"

namespace zkcoord::detail {

/** True for std::future, std::shared_future, and the futures of other libraries that resemble them. */
template <class T, class = void> inline constexpr bool is_future = false;
template <class T>
inline constexpr bool
    is_future<T, std::void_t<decltype(std::declval<T &>().valid()), decltype(std::declval<T &>().wait()),
                             decltype(std::declval<T &>().get())>> = true;

/** Returns whether the result of a job is a coroutine or an awaitable that has work left to do. */
template <class Result> bool is_suspended([[maybe_unused]] Result &result) {
#if defined(__cpp_lib_coroutine)
    if constexpr (requires { result.await_ready(); }) {
        return !result.await_ready();
    } else if constexpr (requires { std::move(result).operator co_await().await_ready(); }) {
        return !std::move(result).operator co_await().await_ready();
    } else if constexpr (requires { operator co_await(std::move(result)).await_ready(); }) {
        return !operator co_await(std::move(result)).await_ready();
    } else if constexpr (requires(typename Result::promise_type promise) { promise.initial_suspend().await_ready(); }) {
        // It cannot be asked, as a generator. Unless it starts by itself, none of it has run.
        using Start = decltype(std::declval<typename Result::promise_type &>().initial_suspend());
        return !std::is_same_v<Start, std::suspend_never>;
    }
#endif
    return false;
}

/** The value of a job that returns a `Result`, which may be a future. */
template <class Result, bool = is_future<Result>> struct JobValue {
    using Type = std::decay_t<Result>;
};
template <class Future> struct JobValue<Future, true> : JobValue<decltype(std::declval<Future &>().get())> {};

/**
 * Calls `job()` and, if it returns a future, waits for that. Passes the value, unless it is void, to `keep`. Throws if work is
 * left that only its caller could resume.
 */
template <class Job, class Keep> void run_to_end(Job job, [[maybe_unused]] Keep keep) {
    if constexpr (std::is_void_v<decltype(job())>) {
        job();
    } else {
        auto &&result = job();
        if constexpr (is_future<decltype(result)>) {
            // get() runs a deferred function, and throws the exception of the work.
            if (result.valid()) run_to_end([&]() -> decltype(auto) { return result.get(); }, keep);
        } else if (is_suspended(result)) {
            throw Error(Status::invalid_argument,
                        "job: returned a coroutine or an awaitable, so its work has not been done: wait for it in the "
                        "job, or use begin_async() and succeed_async()");
        } else {
            keep(std::forward<decltype(result)>(result));
        }
    }
}

/** The same, for a job whose value is discarded. */
template <class Job> void run_to_end(Job job) {
    run_to_end(std::move(job), [](auto &&) {});
}

}  // namespace zkcoord::detail

#endif  // ZKCOORD_JOB_RESULT_HPP
