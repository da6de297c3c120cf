/**
 * @file zkcoord/metrics.hpp
 * The figures of a client, as Client::metrics() returns them. Include zkcoord.hpp instead.
 */
#ifndef ZKCOORD_METRICS_HPP
#define ZKCOORD_METRICS_HPP

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base.hpp"

namespace zkcoord {

/** The figures of the locks, counters, limits and jobs of a client at one moment. They do not change. */
class Metrics : public detail::Handle<zkcoord_metrics, zkcoord_metrics_free> {
public:
    /**
     * Returns the sum of the values of the series that have all these labels; of a histogram, the number of durations:
     * `value("zkcoord.lock.losses", {{"name", "report"}})`. Throws Status::invalid_argument if no metric has that name.
     */
    std::uint64_t value(const std::string &metric, const std::map<std::string, std::string> &labels = {}) const {
        std::vector<const char *> texts;
        for (const auto &[label, wanted] : labels) {
            texts.push_back(detail::text("labels", label));
            texts.push_back(detail::text("labels", wanted));
        }
        return result<std::uint64_t>(zkcoord_metrics_value, detail::text("metric", metric), texts.data(), texts.size());
    }

private:
    using Handle::Handle;
};

}  // namespace zkcoord

#endif  // ZKCOORD_METRICS_HPP
