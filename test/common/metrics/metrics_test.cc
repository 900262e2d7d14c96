// SPDX-License-Identifier: Apache-2.0
#include <limits>
#include <string>

#include <gtest/gtest.h>

#include "common/metrics/exposition.h"
#include "common/metrics/metrics.h"

namespace orbitmq {
namespace {

TEST(Histogram, Quantiles_AreAtMostTheMaximum) {
  Histogram latency;
  for (const int64_t nanos : {1000, 449'430'001}) latency.Record(nanos);
  EXPECT_EQ(latency.QuantileMicros(1), 449'430.001);
  EXPECT_EQ(latency.QuantileMicros(0.99), latency.QuantileMicros(1));
  EXPECT_LT(latency.QuantileMicros(0.4), 1.1);
}

TEST(Histogram, Quantiles_OverestimateOnlySlightly) {
  Histogram histogram;
  for (int64_t i = 1; i <= 1000; ++i) histogram.Record(i);
  EXPECT_EQ(histogram.count(), 1000u);
  EXPECT_EQ(histogram.sum(), 500500);
  EXPECT_EQ(histogram.max(), 1000);
  for (const double q : {0.01, 0.5, 0.9, 0.99, 1.0}) {
    const double exact = q * 1000;
    EXPECT_GE(static_cast<double>(histogram.Quantile(q)), exact);
    EXPECT_LE(static_cast<double>(histogram.Quantile(q)), exact * 1.016);
  }
  EXPECT_EQ(histogram.Quantile(1.0), 1000);
}

TEST(Histogram, SmallAndExtremeValues_AreExactOrCapped) {
  Histogram histogram;
  EXPECT_EQ(histogram.Quantile(0.5), 0);
  histogram.Record(-5);
  EXPECT_EQ(histogram.Quantile(0.5), 0);
  EXPECT_EQ(histogram.max(), 0);
  Histogram one;
  for (int64_t i = 0; i < 4; ++i) one.Record(i);
  EXPECT_EQ(one.Quantile(0.5), 1);
  EXPECT_EQ(one.Quantile(2.0), 3);
  Histogram huge;
  huge.Record(std::numeric_limits<int64_t>::max());
  EXPECT_EQ(huge.Quantile(0.5), std::numeric_limits<int64_t>::max());
}

TEST(Histogram, Merged_HasTheValuesOfBoth) {
  Histogram one;
  one.Record(3);
  Histogram other;
  other.Record(5);
  other.Merge(one);
  one = other;
  EXPECT_EQ(one.count(), 2u);
  EXPECT_EQ(one.sum(), 8);
  EXPECT_EQ(one.Quantile(0.5), 3);
  EXPECT_EQ(one.Quantile(1), 5);
}

TEST(Exposition, IsPrometheusText) {
  Exposition out;
  out.Family("rocketmq_a_total", Exposition::Type::kCounter, "Things.");
  out.Sample({{"kind", "a\"b\\c\n"}}, int64_t{2});
  out.Family("rocketmq_b_bytes", Exposition::Type::kGauge, "Bytes.");
  out.Sample({}, int64_t{-3});
  Histogram histogram;
  histogram.Record(3);
  out.Family("rocketmq_d_micros", Exposition::Type::kSummary, "Time.");
  out.Sample({{"q", "x"}}, histogram);
  EXPECT_EQ(
      out.Take(),
      "# HELP rocketmq_a_total Things.\n# TYPE rocketmq_a_total counter\n"
      "rocketmq_a_total{kind=\"a\\\"b\\\\c\\n\"} 2\n"
      "# HELP rocketmq_b_bytes Bytes.\n# TYPE rocketmq_b_bytes gauge\nrocketmq_b_bytes -3\n"
      "# HELP rocketmq_d_micros Time.\n# TYPE rocketmq_d_micros summary\n"
      "rocketmq_d_micros{q=\"x\",quantile=\"0.5\"} 3\nrocketmq_d_micros{q=\"x\",quantile=\"0.9\"} 3\n"
      "rocketmq_d_micros{q=\"x\",quantile=\"0.99\"} 3\nrocketmq_d_micros{q=\"x\",quantile=\"0.999\"} 3\n"
      "rocketmq_d_micros_sum{q=\"x\"} 3\nrocketmq_d_micros_count{q=\"x\"} 1\n");
}

TEST(Exposition, MoreSeriesThanAllowed_KeepsTheLargestAndTheTotal) {
  Exposition out(2, {{"node", "n"}});
  out.Family("rocketmq_a", Exposition::Type::kGauge, "A.");
  for (const int64_t value : {1, 90, 2, 3, 4, 5, 80, 6}) out.Sample({{"x", std::to_string(value)}}, value);
  out.Family("rocketmq_b", Exposition::Type::kGauge, "B.", Exposition::Cardinality::kFixed);
  for (const int64_t value : {1, 2, 3}) out.Sample({{"x", std::to_string(value)}}, value);
  EXPECT_EQ(out.omitted(), 6u);
  EXPECT_EQ(out.Take(),
            "# HELP rocketmq_a A.\n# TYPE rocketmq_a gauge\n"
            "rocketmq_a{x=\"90\"} 90\nrocketmq_a{x=\"80\"} 80\n"
            "rocketmq_a{node=\"n\",otel_metric_overflow=\"true\"} 21\n"
            "# HELP rocketmq_b B.\n# TYPE rocketmq_b gauge\n"
            "rocketmq_b{x=\"1\"} 1\nrocketmq_b{x=\"2\"} 2\nrocketmq_b{x=\"3\"} 3\n");
}

}  // namespace
}  // namespace orbitmq
