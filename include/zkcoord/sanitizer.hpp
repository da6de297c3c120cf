/**
 * @file zkcoord/sanitizer.hpp
 * Tells ThreadSanitizer how libzkcoord orders the program's threads. Include zkcoord.hpp instead.
 *
 * The library is not instrumented, so the sanitizer does not see its synchronization. In other builds these functions are empty.
 */
#ifndef ZKCOORD_SANITIZER_HPP
#define ZKCOORD_SANITIZER_HPP

#include "../zkcoord.h"

/** @cond */
#if defined(__SANITIZE_THREAD__)
#define ZKCOORD_THREAD_SANITIZER
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define ZKCOORD_THREAD_SANITIZER
#endif
#endif

#if defined(ZKCOORD_THREAD_SANITIZER)
#include <sanitizer/tsan_interface.h>

// The sanitizer's runtime has these, but its header does not.
extern "C" void AnnotateIgnoreWritesBegin(const char *file, int line);
extern "C" void AnnotateIgnoreWritesEnd(const char *file, int line);
#endif
/** @endcond */

namespace zkcoord::detail::tsan {

/**
 * The ways in which the library orders threads. What precedes a release() happens before what follows a later acquire() of the
 * same channel. Separate channels hide fewer real races.
 */
enum Channel {
    /** From the registration of a callback to its calls and its destruction. */
    to_callbacks,
    /** From a callback to later ones, and to the code that waits for it. */
    from_callbacks,
    /** From the holder of a lock or a turn to the next. */
    holders,
};

#if defined(ZKCOORD_THREAD_SANITIZER)
/** Returns an address in the library, which is the same for all shared objects of the program. */
inline void *address_of(Channel channel) noexcept { return const_cast<char *>(zkcoord_version()) + channel; }

inline void release(Channel channel) noexcept { __tsan_release(address_of(channel)); }
inline void acquire(Channel channel) noexcept { __tsan_acquire(address_of(channel)); }
inline void begin_ignoring() noexcept { AnnotateIgnoreWritesBegin(__FILE__, __LINE__); }
inline void end_ignoring() noexcept { AnnotateIgnoreWritesEnd(__FILE__, __LINE__); }
#else
inline void release(Channel) noexcept {}
inline void acquire(Channel) noexcept {}
inline void begin_ignoring() noexcept {}
inline void end_ignoring() noexcept {}
#endif

/**
 * Empties a std::optional whose value shares an exception or its message with another thread. Their reference counts are in the
 * standard library, which is not instrumented either, so freeing them would look like a race.
 */
template <class Optional> void reset_unobserved(Optional &value) noexcept {
    begin_ignoring();
    value.reset();
    end_ignoring();
}

/** Whether an object of C holds a lock or a turn. */
template <class T> inline constexpr bool is_holder = false;
template <> inline constexpr bool is_holder<zkcoord_guard> = true;
template <> inline constexpr bool is_holder<zkcoord_load_turn> = true;
template <> inline constexpr bool is_holder<zkcoord_turn> = true;
template <> inline constexpr bool is_holder<zkcoord_work> = true;

}  // namespace zkcoord::detail::tsan

#endif  // ZKCOORD_SANITIZER_HPP
