/**
 * @file zkcoord/key_path.hpp
 * Paths for names that come from outside the program. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_KEY_PATH_HPP
#define ZKCOORD_KEY_PATH_HPP

#include <memory>
#include <string>
#include <type_traits>
#include <vector>

#include "base.hpp"

namespace zkcoord {

namespace detail {

/** Returns a key as text. */
template <class Key> std::string key_text(const Key &key) {
    static_assert(!std::is_same_v<Key, bool> && !std::is_same_v<Key, char>, "a key must be a string or an integer");
    if constexpr (std::is_integral_v<Key>) {
        return std::to_string(key);
    } else {
        return std::string(key);
    }
}

}  // namespace detail

/**
 * Appends one percent-encoded segment to `base` for each string or integer: `key_path("/orders", 8231, "a/b")` is
 * "/orders/8231/a%2Fb". Throws Status::invalid_argument as zkcoord_key_path() does, and if a key contains a NUL.
 */
template <class... Keys> std::string key_path(const std::string &base, const Keys &...keys) {
    const std::vector<std::string> owned{detail::key_text(keys)...};
    std::vector<const char *> texts;
    texts.reserve(owned.size());
    for (const auto &key : owned) texts.push_back(detail::text("key", key));
    const std::unique_ptr<char, void (*)(char *)> path(
        detail::result<char *>(zkcoord_key_path, detail::text("base", base), texts.data(), texts.size()),
        zkcoord_text_free);
    return path.get();
}

}  // namespace zkcoord

#endif  // ZKCOORD_KEY_PATH_HPP
