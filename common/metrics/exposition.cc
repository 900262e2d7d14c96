// SPDX-License-Identifier: Apache-2.0
#include "common/metrics/exposition.h"

#include <algorithm>
#include <cmath>

#include "common/base/strings.h"
#include "common/metrics/metrics.h"

namespace orbitmq {
namespace {

constexpr double kQuantiles[] = {0.5, 0.9, 0.99, 0.999};

void AppendLabelValue(std::string& out, std::string_view value) {
  for (const char c : value) {
    if (c == '\\' || c == '"') out += '\\';
    if (c == '\n') {
      out += "\\n";
    } else {
      out += c;
    }
  }
}

std::string LabelText(const MetricLabels& labels, std::string_view extra = {}) {
  if (labels.empty() && extra.empty()) return {};
  std::string out = "{";
  for (const auto& [name, value] : labels) {
    if (out.size() > 1) out += ',';
    out.append(name).append("=\"");
    AppendLabelValue(out, value);
    out += '"';
  }
  if (!extra.empty()) {
    if (out.size() > 1) out += ',';
    out.append(extra);
  }
  return out += '}';
}

void AppendSample(std::string& out, std::string_view name, std::string_view labels, const auto& value) {
  StrAppend(out, name, labels, ' ', value, '\n');
}

std::string_view TypeName(Exposition::Type type) {
  switch (type) {
    case Exposition::Type::kCounter:
      return "counter";
    case Exposition::Type::kSummary:
      return "summary";
    case Exposition::Type::kHistogram:
      return "histogram";
    case Exposition::Type::kGauge:
      break;
  }
  return "gauge";
}

}  // namespace

void Exposition::Family(std::string_view name, Type type, std::string_view help, Cardinality cardinality) {
  FinishFamily();
  name_ = name;
  limited_ = cardinality == Cardinality::kLimited && series_max_ != SIZE_MAX;
  StrAppend(text_, "# HELP ", name, ' ', help, "\n# TYPE ", name, ' ', TypeName(type), '\n');
}

std::string Exposition::Take() {
  FinishFamily();
  return std::move(text_);
}

MetricLabels Exposition::OverflowLabels() const {
  MetricLabels labels = node_;
  labels.emplace_back("otel_metric_overflow", "true");
  return labels;
}

void Exposition::Sample(const MetricLabels& labels, int64_t value) {
  Add({.labels = labels, .value = value});
}

void Exposition::Sample(const MetricLabels& labels, double value) {
  if (std::isnan(value)) return AppendSample(text_, name_, LabelText(labels), "NaN");
  AppendSample(text_, name_, LabelText(labels), value);
}

void Exposition::Sample(const MetricLabels& labels, const Histogram& histogram) {
  for (const double q : kQuantiles) {
    AppendSample(text_, name_, LabelText(labels, StrCat("quantile=\"", q, '"')), histogram.Quantile(q));
  }
  AppendTotals(labels, histogram.sum(), histogram.count());
}

void Exposition::Sample(const MetricLabels& labels, const BoundedCounts& counts) {
  bounds_.assign(counts.bounds().begin(), counts.bounds().end());
  Series series{.labels = labels, .sum = counts.sum()};
  for (size_t i = 0; i < bounds_.size(); ++i) series.buckets.push_back(static_cast<int64_t>(counts.UpTo(i)));
  series.value = static_cast<int64_t>(counts.UpTo(bounds_.size()));
  Add(std::move(series));
}

void Exposition::Add(Series series) {
  if (!limited_) return Write(series);
  series.position = series_count_++;
  pending_.push_back(std::move(series));
  if (pending_.size() / 2 >= series_max_) AggregateSmallest();
}

// The sum of the smallest counters never decreases, so the overflow series of a counter is a counter too.
void Exposition::AggregateSmallest() {
  if (pending_.size() <= series_max_) return;
  const auto kept_end = pending_.begin() + static_cast<std::ptrdiff_t>(series_max_);
  std::nth_element(pending_.begin(), kept_end, pending_.end(), [](const Series& a, const Series& b) {
    return a.value != b.value ? a.value > b.value : a.position < b.position;
  });
  if (!overflow_) overflow_ = Series{.labels = OverflowLabels()};
  for (auto series = kept_end; series != pending_.end(); ++series) {
    overflow_->value += series->value;
    overflow_->sum += series->sum;
    overflow_->buckets.resize(series->buckets.size());
    for (size_t i = 0; i < series->buckets.size(); ++i) overflow_->buckets[i] += series->buckets[i];
  }
  omitted_ += pending_.size() - series_max_;
  pending_.erase(kept_end, pending_.end());
}

void Exposition::FinishFamily() {
  AggregateSmallest();
  std::ranges::sort(pending_, {}, &Series::position);
  for (const Series& series : pending_) Write(series);
  if (overflow_) Write(*overflow_);
  pending_.clear();
  overflow_.reset();
}

void Exposition::Write(const Series& series) {
  if (series.buckets.empty()) return AppendSample(text_, name_, LabelText(series.labels), series.value);
  const std::string name = StrCat(name_, "_bucket");
  for (size_t i = 0; i < series.buckets.size(); ++i) {
    AppendSample(text_, name, LabelText(series.labels, StrCat("le=\"", bounds_[i], ".0\"")),
                 series.buckets[i]);
  }
  AppendSample(text_, name, LabelText(series.labels, "le=\"+Inf\""), series.value);
  AppendTotals(series.labels, series.sum, static_cast<uint64_t>(series.value));
}

void Exposition::AppendTotals(const MetricLabels& labels, int64_t sum, uint64_t count) {
  const std::string text = LabelText(labels);
  AppendSample(text_, StrCat(name_, "_sum"), text, sum);
  AppendSample(text_, StrCat(name_, "_count"), text, count);
}

}  // namespace orbitmq
