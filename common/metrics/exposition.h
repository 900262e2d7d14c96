// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace orbitmq {

class BoundedCounts;
class Histogram;

// Label names and values, in output order.
using MetricLabels = std::vector<std::pair<std::string, std::string>>;

// Writes metrics in Prometheus' text format.
// Format: text 0.0.4: `# HELP`, `# TYPE`, then a line per series; backslash, quote and line feed are escaped.
class Exposition final {
 public:
  // A family with more than `series_max` series keeps those with the largest values. The others are summed
  // into one series with OverflowLabels(), so that the total over the family stays correct.
  explicit Exposition(size_t series_max = SIZE_MAX, MetricLabels node = {})
      : series_max_(series_max), node_(std::move(node)) {}
  enum class Type : uint8_t { kCounter, kGauge, kSummary, kHistogram };
  // kFixed: the number of series does not grow with topics or groups, and is never limited.
  enum class Cardinality : uint8_t { kLimited, kFixed };
  // Starts a family; the samples that follow belong to it. Use each name only once. Only integer samples and
  // BoundedCounts are subject to the limit.
  void Family(std::string_view name, Type type, std::string_view help,
              Cardinality cardinality = Cardinality::kLimited);
  void Sample(const MetricLabels& labels, int64_t value);
  void Sample(const MetricLabels& labels, double value);
  // Writes the quantiles 0.5, 0.9, 0.99 and 0.999, the sum and the count.
  void Sample(const MetricLabels& labels, const Histogram& histogram);
  // Writes a series for each upper bound, the sum and the count.
  void Sample(const MetricLabels& labels, const BoundedCounts& counts);
  // For callers that select and aggregate the series of a kFixed family themselves.
  size_t series_max() const { return series_max_; }
  // The node labels plus otel_metric_overflow="true", as in OpenTelemetry.
  MetricLabels OverflowLabels() const;
  void AddOmitted(size_t series) { omitted_ += series; }

  // The number of series that the finished families have aggregated.
  size_t omitted() const { return omitted_; }
  std::string Take();

 private:
  struct Series {
    size_t position = 0;  // In the order of the Sample calls.
    MetricLabels labels;
    int64_t value = 0;  // The sample, or the count of a histogram.
    int64_t sum = 0;    // This and `buckets` are used only by histograms.
    std::vector<int64_t> buckets{};
  };
  void Add(Series series);
  void AggregateSmallest();
  void FinishFamily();
  void Write(const Series& series);
  void AppendTotals(const MetricLabels& labels, int64_t sum, uint64_t count);

  const size_t series_max_;
  const MetricLabels node_;
  std::string text_;
  size_t omitted_ = 0;
  // The current family.
  std::string name_;
  bool limited_ = false;
  std::vector<int64_t> bounds_;
  size_t series_count_ = 0;
  std::vector<Series> pending_;  // At most twice series_max_.
  std::optional<Series> overflow_;
};

}  // namespace orbitmq
