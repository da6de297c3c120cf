/**
 * @file zkcoord/values.hpp
 * Small values: nodes with plain bytes. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_VALUES_HPP
#define ZKCOORD_VALUES_HPP

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "async.hpp"
#include "base.hpp"

namespace zkcoord {

/** The content of a value's node. */
struct Stored {
    /** The bytes. */
    std::string data;
    /** The number of times that the node was written since it was created. It begins at 0 again after a delete. */
    std::int32_t version;
};

namespace detail {

/** The content of a node that may be missing, which is freed in C when it is copied. */
template <> struct FromC<std::optional<Stored>> {
    using Raw = zkcoord_stored *;
    static std::optional<Stored> make(Raw stored) {
        const std::unique_ptr<zkcoord_stored, void (*)(zkcoord_stored *)> owned(stored, zkcoord_stored_free);
        if (!stored) return std::nullopt;
        const auto *data = reinterpret_cast<const char *>(zkcoord_stored_data(stored));
        return Stored{std::string(data, zkcoord_stored_len(stored)), zkcoord_stored_version(stored)};
    }
};

/** The names of children, likewise. */
template <> struct FromC<std::vector<std::string>> {
    using Raw = zkcoord_children *;
    static std::vector<std::string> make(Raw children) {
        const std::unique_ptr<zkcoord_children, void (*)(zkcoord_children *)> owned(children, zkcoord_children_free);
        std::vector<std::string> names;
        for (std::size_t i = 0; i < zkcoord_children_count(children); i++) {
            names.emplace_back(zkcoord_children_name(children, i));
        }
        return names;
    }
};

}  // namespace detail

/** The contents of a value, one after another. Made by Value::watch(). It goes on through lost connections and sessions. */
class ValueWatch : public detail::AsyncHandle<zkcoord_value_watch, zkcoord_value_watch_free> {
public:
    /**
     * Waits until the bytes or the version differ from those that the call before returned, and returns them; nothing if the
     * node is missing. The first call returns at once. If contents follow each other faster than they are asked for, some are
     * left out, but never the latest. Throws Status::timeout if the timeout passes first; the next call continues to wait.
     */
    std::optional<Stored> next(Timeout timeout = {}) {
        return result<std::optional<Stored>>(zkcoord_value_watch_next, timeout);
    }

    /** Starts next(). */
    template <class Done> auto next_async(Timeout timeout, Done &&done) {
        return start<std::optional<Stored>>(std::forward<Done>(done), zkcoord_value_watch_next_async, timeout);
    }

#if defined(__cpp_lib_jthread)
    /** Waits as next() does. Throws Status::cancelled if the token is asked to stop first. */
    std::optional<Stored> next(std::stop_token stop, Timeout timeout = {}) {
        return detail::wait_or_stop<std::optional<Stored>>(
            stop, [&](auto done) { return next_async(timeout, std::move(done)); });
    }
#endif

private:
    using AsyncHandle::AsyncHandle;
};

/**
 * The bytes in the node at a path. Made by Client::value(). The node holds nothing else, so other clients of ZooKeeper can
 * share it.
 *
 * A change throws Status::indeterminate if it was sent and its outcome cannot be learned in time. After any other error but
 * Status::cancelled, and after `false`, it was not applied and will not be.
 */
class Value : public detail::AsyncHandle<zkcoord_value, zkcoord_value_free> {
public:
    /** Returns the content, with every change that was acknowledged before the call; nothing if the node is missing. */
    std::optional<Stored> get(Timeout timeout = {}) const {
        return result<std::optional<Stored>>(zkcoord_value_get, timeout);
    }

    /** Returns the content that the connected server has, which may lag behind changes that were acknowledged to others. */
    std::optional<Stored> get_stale(Timeout timeout = {}) const {
        return result<std::optional<Stored>>(zkcoord_value_get_stale, timeout);
    }

    /** Returns the sorted names of the node's children; none if the node is missing. */
    std::vector<std::string> children(Timeout timeout = {}) const {
        return result<std::vector<std::string>>(zkcoord_value_children, timeout);
    }

    /** Sets the bytes, at most 1,000,000. Creates the node, and those above it, if they are missing. */
    void set(const std::string &data, Timeout timeout = {}) {
        call(zkcoord_value_set, detail::bytes(data), data.size(), timeout);
    }

    /** Sets the bytes if the node is at `version`, and returns whether it was. Without a version the node must be missing. */
    bool compare_and_set(std::optional<std::int32_t> version, const std::string &data, Timeout timeout = {}) {
        return result<bool>(zkcoord_value_compare_and_set, version.value_or(-1), detail::bytes(data), data.size(),
                            timeout);
    }

    /**
     * Deletes the node, and returns whether it did: `false` if it is missing, or if a version is given and it is at another.
     * Throws Status::invalid_argument if it has children.
     */
    bool remove(std::optional<std::int32_t> version = {}, Timeout timeout = {}) {
        return result<bool>(zkcoord_value_delete, version.value_or(-1), timeout);
    }

    /** Returns a watch that follows the value. Makes no request. */
    ValueWatch watch() const { return result<ValueWatch>(zkcoord_value_watch_new); }

    /** Starts get(). */
    template <class Done> auto get_async(Timeout timeout, Done &&done) const {
        return start<std::optional<Stored>>(std::forward<Done>(done), zkcoord_value_get_async, timeout);
    }

    /** Starts get_stale(). */
    template <class Done> auto get_stale_async(Timeout timeout, Done &&done) const {
        return start<std::optional<Stored>>(std::forward<Done>(done), zkcoord_value_get_stale_async, timeout);
    }

    /** Starts children(). */
    template <class Done> auto children_async(Timeout timeout, Done &&done) const {
        return start<std::vector<std::string>>(std::forward<Done>(done), zkcoord_value_children_async, timeout);
    }

    /** Starts set(). */
    template <class Done> auto set_async(const std::string &data, Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_value_set_async, detail::bytes(data), data.size(),
                           timeout);
    }

    /** Starts compare_and_set(). */
    template <class Done>
    auto compare_and_set_async(std::optional<std::int32_t> version, const std::string &data, Timeout timeout,
                               Done &&done) {
        return start<bool>(std::forward<Done>(done), zkcoord_value_compare_and_set_async, version.value_or(-1),
                           detail::bytes(data), data.size(), timeout);
    }

    /** Starts remove(). */
    template <class Done> auto remove_async(std::optional<std::int32_t> version, Timeout timeout, Done &&done) {
        return start<bool>(std::forward<Done>(done), zkcoord_value_delete_async, version.value_or(-1), timeout);
    }

    /**
     * Calls `callback` with the current content, soon, and then with each new one, until the subscription is destroyed. An
     * error is the last outcome. Otherwise as Counter::on_change().
     */
    Subscription on_change(std::function<void(Outcome<std::optional<Stored>>)> callback) const {
        detail::check_not_empty("callback", callback);
        using Content = std::optional<Stored>;
        auto done = detail::Completion<zkcoord_stored *>::completing<Content>(std::move(callback),
                                                                              detail::FromC<Content>::make);
        return subscribe<zkcoord_status, zkcoord_stored *, const zkcoord_error *>(zkcoord_value_on_change,
                                                                                  std::move(done));
    }

private:
    using AsyncHandle::AsyncHandle;
};

}  // namespace zkcoord

#endif  // ZKCOORD_VALUES_HPP
