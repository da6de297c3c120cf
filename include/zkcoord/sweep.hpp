/**
 * @file zkcoord/sweep.hpp
 * The options and the result of Client::sweep(). Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_SWEEP_HPP
#define ZKCOORD_SWEEP_HPP

#include <chrono>
#include <cstddef>
#include <functional>
#include <string>
#include <utility>

#include "async.hpp"
#include "base.hpp"

namespace zkcoord {

/** The counts of what Client::sweep() has deleted, or in a dry run would delete. */
struct SweepReport {
    /** True if nothing was really deleted. */
    bool dry_run;
    /** The number of nodes that were read. */
    std::size_t examined;
    /** The sum of the counts by kind. */
    std::size_t deleted;
    /** The number of rate limiters of which no permit counted any more. */
    std::size_t rate_limiters;
    /** The number of window counters of which no event counted any more. */
    std::size_t window_counters;
    /** The number of keys of miss guards that were neither held absent nor in use. */
    std::size_t miss_keys;
    /** The number of keys of jobs. */
    std::size_t once_keys;
    /** The number of records that clients which are gone have left. */
    std::size_t records;
    /** The number of stripes that were merged into their striped counters. */
    std::size_t stripes;
    /** The number of empty directories. */
    std::size_t directories;
    /** The number of nodes that were left out because of an operator's ACL or a refused request. */
    std::size_t refused;
};

namespace detail {

/** A report, which is freed in C when its contents are copied. */
template <> struct FromC<SweepReport> {
    using Raw = zkcoord_sweep_report *;
    static SweepReport copy(const zkcoord_sweep_report *report) noexcept {
        return {zkcoord_sweep_report_dry_run(report),         zkcoord_sweep_report_examined(report),
                zkcoord_sweep_report_deleted(report),         zkcoord_sweep_report_rate_limiters(report),
                zkcoord_sweep_report_window_counters(report), zkcoord_sweep_report_miss_keys(report),
                zkcoord_sweep_report_once_keys(report),       zkcoord_sweep_report_records(report),
                zkcoord_sweep_report_stripes(report),         zkcoord_sweep_report_directories(report),
                zkcoord_sweep_report_refused(report)};
    }
    static SweepReport make(Raw report) noexcept {
        const auto copied = copy(report);
        zkcoord_sweep_report_free(report);
        return copied;
    }
};

}  // namespace detail

/** Options of Client::sweep(): `client.sweep("/limits", SweepOptions().dry_run(true))`. */
class SweepOptions : public detail::Settings<SweepOptions, zkcoord_sweep_options, zkcoord_sweep_options_free,
                                             zkcoord_sweep_options_clone> {
public:
    SweepOptions() : Settings(zkcoord_sweep_options_new()) {}

    /** Sets whether the sweep only counts what it would delete. Default: false. */
    SweepOptions &dry_run(bool on) ZKCOORD_LIFETIMEBOUND { return set(zkcoord_sweep_options_set_dry_run, on); }

    /**
     * Also deletes the keys of jobs that do not run, and whose record has not been written for `age`. The job of such a key runs
     * again if a client asks for it. Default: all keys are kept.
     */
    SweepOptions &once_older_than(std::chrono::milliseconds age) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_sweep_options_set_once_older_than, age);
    }

    /**
     * Sets whether the sweep also deletes the nodes that have no data, and no children any more, such as the directories of free
     * locks. The servers do not tell which program has created them. Default: false.
     */
    SweepOptions &empty_directories(bool on) ZKCOORD_LIFETIMEBOUND {
        return set(zkcoord_sweep_options_set_empty_directories, on);
    }

    /**
     * Sets a callback for the counts so far, until the subscription is destroyed. It is called at most five times a second, perhaps
     * also when the sweep has ended. Throws Status::invalid_argument for an empty function. zkcoord/async.hpp says what a callback
     * may do.
     */
    Subscription subscribe_progress(std::function<void(const SweepReport &)> callback) {
        return detail::subscribe<const zkcoord_sweep_report *>(zkcoord_sweep_options_subscribe_progress, capi(),
                                                               with_c_report(std::move(callback)));
    }

    /**
     * Sets a callback for the path of each object that is deleted, or would be in a dry run, until the subscription is destroyed.
     * The sweep waits for the callback, unless it times out.
     */
    Subscription subscribe_path(std::function<void(const std::string &)> callback) {
        return detail::subscribe<const char *>(zkcoord_sweep_options_subscribe_path, capi(), std::move(callback));
    }

private:
    static std::function<void(const zkcoord_sweep_report *)>
    with_c_report(std::function<void(const SweepReport &)> callback) {
        detail::check_not_empty("callback", callback);
        return [callback = std::move(callback)](const zkcoord_sweep_report *report) {
            callback(detail::FromC<SweepReport>::copy(report));
        };
    }
};

}  // namespace zkcoord

#endif  // ZKCOORD_SWEEP_HPP
