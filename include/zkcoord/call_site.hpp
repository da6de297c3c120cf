/**
 * @file zkcoord/call_site.hpp
 * The place of a call in your program, for `zkcoord why`. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_CALL_SITE_HPP
#define ZKCOORD_CALL_SITE_HPP

#include <cstdint>

#include "../zkcoord.h"

namespace zkcoord {

/**
 * The place of a call, which `zkcoord why` shows. The methods that acquire a lock take their caller's by default. A wrapper of
 * your own can pass on that of its caller:
 *
 * @code
 * zkcoord::Guard lock_order(zkcoord::Mutex &mutex, zkcoord::CallSite site = zkcoord::CallSite::current()) {
 *     return mutex.acquire(std::chrono::seconds(5), site);
 * }
 * @endcode
 */
class CallSite {
public:
    /** Returns the place of the call. In a default argument, that is the place of the caller. */
    static constexpr CallSite current(const char *file = __builtin_FILE(), std::int64_t line = __builtin_LINE(),
                                      const char *function = __builtin_FUNCTION()) noexcept {
        return {file, line, function};
    }

    /** Makes this the place of the calling thread's next acquire, such as an asynchronous one or a `std::lock_guard`. */
    void announce() const noexcept { zkcoord_set_call_site(file_, line_, function_); }

private:
    constexpr CallSite(const char *file, std::int64_t line, const char *function) noexcept
        : file_(file), line_(line), function_(function) {}

    const char *file_;
    std::int64_t line_;
    const char *function_;
};

}  // namespace zkcoord

#endif
