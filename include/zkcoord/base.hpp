/**
 * @file zkcoord/base.hpp
 * The foundation of zkcoord.hpp: errors, timeouts, and calls of the functions of zkcoord.h. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_BASE_HPP
#define ZKCOORD_BASE_HPP

#include <chrono>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <type_traits>
#include <utility>

#include "../zkcoord.h"
#include "call_site.hpp"
#include "sanitizer.hpp"

/** Marks a member that returns a reference to its object, so that the compiler can warn if that outlives a temporary. */
#if __has_cpp_attribute(clang::lifetimebound)
#define ZKCOORD_LIFETIMEBOUND [[clang::lifetimebound]]
#else
#define ZKCOORD_LIFETIMEBOUND
#endif

// Export the category and the exception even under -fvisibility=hidden, because both are identified by their addresses.
#if defined(__GNUC__) && !defined(_WIN32)
#pragma GCC visibility push(default)
#endif

namespace zkcoord {

/** The cause of an Error: `error.status() == zkcoord::Status::lock_lost`. zkcoord_status documents the values. */
enum class Status {
    timeout = ZKCOORD_STATUS_TIMEOUT,
    cancelled = ZKCOORD_STATUS_CANCELLED,
    connection_lost = ZKCOORD_STATUS_CONNECTION_LOST,
    indeterminate = ZKCOORD_STATUS_INDETERMINATE,
    session_expired = ZKCOORD_STATUS_SESSION_EXPIRED,
    lock_lost = ZKCOORD_STATUS_LOCK_LOST,
    not_authorized = ZKCOORD_STATUS_NOT_AUTHORIZED,
    invalid_argument = ZKCOORD_STATUS_INVALID_ARGUMENT,
    bad_data = ZKCOORD_STATUS_BAD_DATA,
    overflow = ZKCOORD_STATUS_OVERFLOW,
    sequence_exhausted = ZKCOORD_STATUS_SEQUENCE_EXHAUSTED,
    quota = ZKCOORD_STATUS_QUOTA,
    would_deadlock = ZKCOORD_STATUS_WOULD_DEADLOCK,
    closed = ZKCOORD_STATUS_CLOSED,
    forked = ZKCOORD_STATUS_FORKED,
    unsupported = ZKCOORD_STATUS_UNSUPPORTED,
    internal = ZKCOORD_STATUS_INTERNAL,
    not_done = ZKCOORD_STATUS_NOT_DONE,
};

/**
 * The category of this library's error codes. A program and the shared libraries that it links share one object. A plugin, a DLL
 * or a library with a version script may have its own; Error::status() works there too.
 */
inline const std::error_category &category() noexcept {
    struct Category final : std::error_category {
        const char *name() const noexcept override { return "zkcoord"; }

        std::string message(int status) const override { return zkcoord_status_name(status); }

        /** Maps the statuses that std::errc has a name for. The others are equivalent to no std::errc. */
        std::error_condition default_error_condition(int status) const noexcept override {
            switch (static_cast<Status>(status)) {
            case Status::timeout: return std::errc::timed_out;
            case Status::cancelled: return std::errc::operation_canceled;
            case Status::connection_lost: return std::errc::not_connected;
            case Status::not_authorized: return std::errc::permission_denied;
            case Status::invalid_argument: return std::errc::invalid_argument;
            case Status::overflow: return std::errc::result_out_of_range;
            case Status::would_deadlock: return std::errc::resource_deadlock_would_occur;
            case Status::unsupported: return std::errc::not_supported;
            default: return {status, *this};
            }
        }
    };
    // Never destroyed: callbacks and the destructors of static objects can make errors while the process exits.
    static const union Undestroyed {
        Category category;
        Undestroyed() : category() {}
        ~Undestroyed() {}
    } undestroyed;
    return undestroyed.category;
}

/** Makes the std::error_code of a status, so that an error's code() can be compared with a Status. */
inline std::error_code make_error_code(Status status) noexcept { return {static_cast<int>(status), category()}; }

}  // namespace zkcoord

template <> struct std::is_error_code_enum<zkcoord::Status> : std::true_type {};

namespace zkcoord {

/** The argument that was refused with Status::invalid_argument. */
struct Argument {
    /** The name, for example `permits`. */
    std::string name;
    /** The value as a text, for example `0` or `50 ms`. */
    std::string value;
    /** `true` for a number or a duration out of its range. */
    bool is_out_of_range;
};

/** The exception that every failing call throws. Programs decide by `status()`; `what()` is a text for people. */
class Error : public std::system_error {
public:
    Error(Status status, const std::string &message) : std::system_error(status, message) {}

    /** Copies the error of a function of zkcoord.h that failed with this status. */
    Error(zkcoord_status status, const zkcoord_error *error)
        : Error(static_cast<Status>(status), zkcoord_error_message(error)) {
        is_unreachable_ = zkcoord_error_is_unreachable(error);
        if (const auto ms = zkcoord_error_retry_after_ms(error); ms >= 0) retry_after_ = std::chrono::milliseconds(ms);
        if (const char *name = zkcoord_error_argument(error))
            argument_ = std::make_shared<Argument>(
                Argument{name, zkcoord_error_argument_value(error), zkcoord_error_is_out_of_range(error)});
    }

    /** Returns the status that `code()` stands for. */
    Status status() const noexcept { return static_cast<Status>(code().value()); }

    /** Returns the argument at fault; a null pointer if the mistake is not in a single argument, and for other errors. */
    const Argument *argument() const noexcept { return argument_.get(); }

    /** Returns `true` if no server responded. After Status::timeout, that tells an outage from a lock that is taken. */
    bool is_unreachable() const noexcept { return is_unreachable_; }

    /** Returns when to try again after the Status::timeout of a rate limiter; nothing for other errors, and during an outage. */
    std::optional<std::chrono::milliseconds> retry_after() const noexcept { return retry_after_; }

private:
    /** Shared, so that the copy of an exception cannot throw. */
    std::shared_ptr<const Argument> argument_;
    bool is_unreachable_ = false;
    std::optional<std::chrono::milliseconds> retry_after_;
};

}  // namespace zkcoord

#if defined(__GNUC__) && !defined(_WIN32)
#pragma GCC visibility pop
#endif

namespace zkcoord {

/**
 * The longest time that a call may take. Made from any std::chrono duration, which is rounded up to whole milliseconds; zero
 * and negative durations try once. A default Timeout waits forever.
 */
class Timeout {
public:
    /** Waits forever. */
    constexpr Timeout() noexcept : milliseconds_(-1) {}

    template <class Rep, class Period>
    constexpr Timeout(std::chrono::duration<Rep, Period> duration) : milliseconds_(round_up(duration)) {}

    /** Returns the timeout in milliseconds as zkcoord.h takes it: -1 waits forever. */
    constexpr std::int64_t milliseconds() const noexcept { return milliseconds_; }

private:
    /**
     * Rounds up, so that less than a millisecond does not become 0. The result is at most the largest std::int64_t and at
     * least 0, because a negative one would wait forever.
     */
    template <class Duration> static constexpr std::int64_t round_up(Duration duration) {
        constexpr auto max = (std::numeric_limits<std::int64_t>::max)();
        if (!(duration > Duration::zero())) return 0;
        if (std::chrono::duration<double, std::milli>(duration).count() >= static_cast<double>(max)) return max;
        return std::chrono::ceil<std::chrono::duration<std::int64_t, std::milli>>(duration).count();
    }

    std::int64_t milliseconds_;
};

/**
 * A std::optional of something that holds a lock until it is destroyed. A temporary one cannot be tested, because the code that
 * follows would run without the lock: write `if (auto guard = mutex.try_acquire())`.
 */
template <class T> class [[nodiscard]] Maybe : public std::optional<T> {
public:
    using std::optional<T>::optional;
    using std::optional<T>::operator=;

    explicit operator bool() const & noexcept { return std::optional<T>::has_value(); }
    explicit operator bool() const && = delete;
    bool has_value() const & noexcept { return std::optional<T>::has_value(); }
    bool has_value() const && = delete;
    friend bool operator==(Maybe &&, std::nullopt_t) = delete;
    friend bool operator!=(Maybe &&, std::nullopt_t) = delete;

    T *operator->() & noexcept { return &**this; }
    const T *operator->() const & noexcept { return &**this; }
    const T *operator->() const && = delete;
};

namespace detail {

/** Converts an argument to the type that zkcoord.h takes: durations to milliseconds, everything else to itself. */
template <class T> constexpr T to_c(T argument) noexcept { return argument; }
constexpr std::int64_t to_c(Timeout timeout) noexcept { return timeout.milliseconds(); }
constexpr std::int64_t to_c(std::chrono::milliseconds duration) noexcept { return duration.count(); }

/** Calls `function(arguments..., &err)`. Throws the Error that it reports, and frees that of C. */
template <class... Parameters, class... Arguments>
void call(zkcoord_status (*function)(Parameters...), Arguments... arguments) {
    zkcoord_error *err = nullptr;
    const auto status = function(to_c(arguments)..., &err);
    if (status == ZKCOORD_STATUS_OK) return;
    const std::unique_ptr<zkcoord_error, void (*)(zkcoord_error *)> owned(err, zkcoord_error_free);
    throw Error(status, err);
}

/** Makes the classes of zkcoord.hpp, whose constructors are not public, of the objects of C that they own. */
struct Factory {
    template <class Class, class T> static Class make(T *object) { return Class(object); }
};

/**
 * Describes how C returns a `Result`: as a `Raw`, of which `make` makes the result. Numbers are the same in both languages.
 */
template <class Result, class = void> struct FromC {
    using Raw = Result;
    static Result make(Raw raw) noexcept { return raw; }
};

/** The classes that own an object of C. */
template <class Class> struct FromC<Class, std::void_t<decltype(std::declval<const Class &>().capi())>> {
    using Raw = decltype(std::declval<const Class &>().capi());
    static Class make(Raw object) { return Factory::make<Class>(object); }
};

/** The classes that own an object of C, where NULL is no failure. */
template <class Class> struct FromC<std::optional<Class>> {
    using Raw = typename FromC<Class>::Raw;
    static std::optional<Class> make(Raw object) {
        return object ? std::optional<Class>(FromC<Class>::make(object)) : std::nullopt;
    }
};

template <class Class> struct FromC<Maybe<Class>> {
    using Raw = typename FromC<Class>::Raw;
    static Maybe<Class> make(Raw object) { return object ? Maybe<Class>(FromC<Class>::make(object)) : Maybe<Class>(); }
};

/** Calls `function(arguments..., &out, &err)` and returns what it stores in `out`. Throws as call() does. */
template <class Result, class Function, class... Arguments> Result result(Function function, Arguments... arguments) {
    typename FromC<Result>::Raw out{};
    call(function, arguments..., &out);
    return FromC<Result>::make(out);
}

/** Returns a text for C. Throws Status::invalid_argument if it contains a NUL, where C would take it to end. */
inline const char *text(const char *argument, const std::string &text) {
    if (text.find('\0') == std::string::npos) return text.c_str();
    throw Error(Status::invalid_argument, std::string(argument) + ": must not contain NUL");
}

/** Returns bytes for C, which takes their number as its next argument. */
inline const std::uint8_t *bytes(const std::string &bytes) {
    return reinterpret_cast<const std::uint8_t *>(bytes.data());
}

/** Owns an object of C, and calls the functions that take it as their first argument. */
template <class T, void (*Free)(T *)> class Handle {
public:
    /** Returns the object, for functions of zkcoord.h. This keeps owning it. */
    T *capi() const noexcept {
        // Any call with the object may let the next holder in.
        if constexpr (tsan::is_holder<T>) tsan::release(tsan::holders);
        return object_.get();
    }

protected:
    explicit Handle(T *object) noexcept : object_(object) {
        if constexpr (tsan::is_holder<T>) tsan::acquire(tsan::holders);
    }

    template <class Function, class... Arguments> void call(Function function, Arguments... arguments) const {
        detail::call(function, capi(), arguments...);
    }

    template <class Result, class Function, class... Arguments>
    Result result(Function function, Arguments... arguments) const {
        return detail::result<Result>(function, capi(), arguments...);
    }

private:
    friend struct Factory;

    struct Deleter {
        void operator()(T *object) const noexcept {
            if constexpr (tsan::is_holder<T>) tsan::release(tsan::holders);
            Free(object);
        }
    };
    std::unique_ptr<T, Deleter> object_;
};

/** Options of C that can be copied, and whose setters can be chained: `Options().this(1).that(2)`. */
template <class Self, class T, void (*Free)(T *), T *(*Clone)(const T *)> class Settings : public Handle<T, Free> {
public:
    Settings(const Settings &other) : Handle<T, Free>(Clone(other.capi())) {}
    Settings(Settings &&) noexcept = default;
    Settings &operator=(const Settings &other) { return *this = Settings(other); }
    Settings &operator=(Settings &&) noexcept = default;
    ~Settings() = default;

protected:
    using Handle<T, Free>::Handle;

    template <class Function, class... Arguments> Self &set(Function function, Arguments... arguments) {
        this->call(function, arguments...);
        return static_cast<Self &>(*this);
    }
};

/** Returns what the body returns, or nothing if it throws Status::timeout. */
template <class Body> auto unless_timeout(Body body) -> std::optional<decltype(body())> {
    try {
        return body();
    } catch (const Error &error) {
        if (error.status() == Status::timeout) return std::nullopt;
        throw;
    }
}

}  // namespace detail

}  // namespace zkcoord

#endif  // ZKCOORD_BASE_HPP
