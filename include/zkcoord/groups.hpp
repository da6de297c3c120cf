/**
 * @file zkcoord/groups.hpp
 * Groups of live members. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_GROUPS_HPP
#define ZKCOORD_GROUPS_HPP

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "async.hpp"
#include "base.hpp"

namespace zkcoord {

/** A live member of a group. */
struct Member {
    /** The name with which it joined. For a member of kazoo's parties it is the identifier. */
    std::string name;
    /** The bytes with which it joined, or those of its last update. */
    std::string data;
    /** The time at which it joined, or joined again, by the server's clock. */
    std::chrono::system_clock::time_point since;
    /** The session of its client. */
    std::int64_t session_id;
};

namespace detail {

/** A list of members, which is freed in C when its contents are copied. */
template <> struct FromC<std::vector<Member>> {
    using Raw = zkcoord_members *;
    static std::vector<Member> make(Raw listed) {
        const std::unique_ptr<zkcoord_members, void (*)(zkcoord_members *)> owned(listed, zkcoord_members_free);
        std::vector<Member> members;
        for (std::size_t i = 0; i < zkcoord_members_count(listed); i++) {
            const auto *data = reinterpret_cast<const char *>(zkcoord_members_data(listed, i));
            const std::chrono::milliseconds since(zkcoord_members_since(listed, i));
            members.push_back({zkcoord_members_name(listed, i), std::string(data, zkcoord_members_data_len(listed, i)),
                               std::chrono::system_clock::time_point(since), zkcoord_members_session_id(listed, i)});
        }
        return members;
    }
};

}  // namespace detail

/**
 * A member that this client has in a group. Made by Group::join(). Destroying it leaves the group, in the background. If the
 * session expires, or somebody deletes the member's node, it joins again by itself: with its latest data, as the last in the order,
 * and as soon as its name is free. It excludes nobody from any work: that needs a lock.
 */
class [[nodiscard]] Membership : public detail::AsyncHandle<zkcoord_membership, zkcoord_membership_free> {
public:
    /** Returns the name of the member. */
    std::string name() const { return capi() ? zkcoord_membership_name(capi()) : ""; }

    /**
     * Returns whether the member is in the group, as far as this client knows: not while there is no connection, while the member
     * is out, or after it has left. Costs no round trip.
     */
    bool is_joined() const noexcept { return zkcoord_membership_is_joined(capi()); }

    /** Returns how often the member was out and has joined again. A lost connection that the session survives does not count. */
    std::uint64_t rejoins() const noexcept { return zkcoord_membership_rejoins(capi()); }

    /**
     * Calls `callback` with is_joined(), soon, and then at each change of it, until the subscription is destroyed or the member has
     * left. No change is skipped. Throws Status::invalid_argument for an empty function. zkcoord/async.hpp says what a callback
     * may do.
     */
    Subscription on_change(std::function<void(bool)> callback) const {
        detail::check_not_empty("callback", callback);
        return subscribe<bool>(zkcoord_membership_on_change, std::move(callback));
    }

    /**
     * Replaces the member's data, by at most 1,000,000 bytes. While the member is out, waits until it has joined again. Throws
     * Status::timeout if the data is not stored in time; the update then goes on in the background. Throws Status::closed after
     * the member has left.
     */
    void update(const std::string &data, Timeout timeout = {}) {
        call(zkcoord_membership_update, detail::bytes(data), data.size(), timeout);
    }

    /** Starts update(). */
    template <class Done> auto update_async(const std::string &data, Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_membership_update_async, detail::bytes(data), data.size(),
                           timeout);
    }

    /**
     * Leaves the group and waits until the server has confirmed it. May be called again. Throws Status::timeout if the server does
     * not confirm it in time; the member then leaves in the background.
     */
    void leave(Timeout timeout = {}) { call(zkcoord_membership_leave, timeout); }

    /** Starts leave(). */
    template <class Done> auto leave_async(Timeout timeout, Done &&done) {
        return start<void>(std::forward<Done>(done), zkcoord_membership_leave_async, timeout);
    }

private:
    using AsyncHandle::AsyncHandle;
};

/** The lists of members of a group, one after another. Made by Group::watch(). A change costs at most two requests. */
class GroupWatch : public detail::AsyncHandle<zkcoord_group_watch, zkcoord_group_watch_free> {
public:
    /**
     * Waits until the members or their data differ from those that the call before returned, and returns them. The first call
     * returns them at once. Changes that follow each other faster than they are asked for are merged, but the latest is never
     * missed. Throws Status::timeout if the timeout passes first; the next call then continues to wait.
     */
    std::vector<Member> next(Timeout timeout = {}) {
        return result<std::vector<Member>>(zkcoord_group_watch_next, timeout);
    }

    /** Starts next(). */
    template <class Done> auto next_async(Timeout timeout, Done &&done) {
        return start<std::vector<Member>>(std::forward<Done>(done), zkcoord_group_watch_next_async, timeout);
    }

#if defined(__cpp_lib_jthread)
    /** Waits as next() does. Throws Status::cancelled if the token is asked to stop first. */
    std::vector<Member> next(std::stop_token stop, Timeout timeout = {}) {
        return detail::wait_or_stop<std::vector<Member>>(
            stop, [&](auto done) { return next_async(timeout, std::move(done)); });
    }
#endif

private:
    using AsyncHandle::AsyncHandle;
};

/** The live members below a path. It shares its path with Curator's GroupMember, and also lists the members of kazoo's Party. */
class Group : public detail::AsyncHandle<zkcoord_group, zkcoord_group_free> {
public:
    /**
     * Joins the group with a name and at most 1,000,000 bytes of data. If a live member has the name, waits until it has left.
     * Throws Status::timeout if the name is not free in time, Status::would_deadlock if there is no timeout and this client is that
     * member, and Status::bad_data if a persistent node has the name.
     */
    Membership join(const std::string &name, const std::string &data = {}, Timeout timeout = {}) const {
        return result<Membership>(zkcoord_group_join, detail::text("name", name), detail::bytes(data), data.size(),
                                  timeout);
    }

    /** Starts join(). */
    template <class Done>
    auto join_async(const std::string &name, const std::string &data, Timeout timeout, Done &&done) const {
        return start<Membership>(std::forward<Done>(done), zkcoord_group_join_async, detail::text("name", name),
                                 detail::bytes(data), data.size(), timeout);
    }

#if defined(__cpp_lib_jthread)
    /** Waits as join() does. Throws Status::cancelled if the token is asked to stop first. */
    Membership join(std::stop_token stop, const std::string &name, const std::string &data = {},
                    Timeout timeout = {}) const {
        return detail::wait_or_stop<Membership>(
            stop, [&](auto done) { return join_async(name, data, timeout, std::move(done)); });
    }
#endif

    /** Returns the members, in the order in which they joined, with every change that was confirmed before the call. */
    std::vector<Member> members(Timeout timeout = {}) const {
        return result<std::vector<Member>>(zkcoord_group_members, timeout);
    }

    /** Starts members(). */
    template <class Done> auto members_async(Timeout timeout, Done &&done) const {
        return start<std::vector<Member>>(std::forward<Done>(done), zkcoord_group_members_async, timeout);
    }

    /** Returns a watch on the members. Sends no request. */
    GroupWatch watch() const { return detail::result<GroupWatch>(zkcoord_group_watch_new, capi()); }

    /**
     * Calls `callback` with the members, soon, and then after each change, until the subscription is destroyed, which keeps the
     * client's session open until then. Changes that follow each other faster than `callback` returns are merged, but the latest is
     * never missed. An error, such as Status::closed, is the last outcome. Throws Status::invalid_argument for an empty function.
     * zkcoord/async.hpp says what a callback may do.
     */
    Subscription on_change(std::function<void(Outcome<std::vector<Member>>)> callback) const {
        detail::check_not_empty("callback", callback);
        using Members = std::vector<Member>;
        auto done = detail::Completion<zkcoord_members *>::completing<Members>(std::move(callback),
                                                                               detail::FromC<Members>::make);
        return subscribe<zkcoord_status, zkcoord_members *, const zkcoord_error *>(zkcoord_group_on_change,
                                                                                   std::move(done));
    }

private:
    using AsyncHandle::AsyncHandle;
};

}  // namespace zkcoord

#endif  // ZKCOORD_GROUPS_HPP
