// SPDX-License-Identifier: Apache-2.0
#include "common/filter/sql_filter.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstring>
#include <limits>
#include <optional>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/java_int.h"
#include "common/base/strings.h"
#include "common/base/system/c_library.h"
#include "common/filter/limits.h"
#include "common/message/message_properties.h"

namespace orbitmq {
namespace {

// For a number outside the range of double, returns true on overflow and false on underflow.
bool OverflowsDouble(std::string_view number, std::chars_format format) {
  const bool hex = format == std::chars_format::hex;
  const std::string_view digits = number.substr(0, number.find_first_of(hex ? "pP" : "eE"));
  const std::string_view exponent = digits.size() == number.size() ? "0" : number.substr(digits.size() + 1);
  const auto power = ParseJavaInt<int32_t>(exponent);
  if (!power) return !exponent.starts_with('-');
  const auto point = static_cast<int64_t>(std::min(digits.find('.'), digits.size()));
  return (point - static_cast<int64_t>(digits.find_first_not_of("0."))) * (hex ? 4 : 1) + *power > 0;
}

// Like Java's Double.valueOf.
std::optional<double> ParseJavaDouble(std::string_view text) {
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  text = JavaTrim(text);
  const double sign = text.starts_with('-') ? -1 : 1;
  if (text.starts_with('-') || text.starts_with('+')) text.remove_prefix(1);
  if (text == "NaN") return std::numeric_limits<double>::quiet_NaN();
  if (text == "Infinity") return sign * kInfinity;
  if (text.empty()) return std::nullopt;
  if (std::string_view("fFdD").find(text.back()) != std::string_view::npos) text.remove_suffix(1);
  auto format = std::chars_format::general;
  if (text.starts_with("0x") || text.starts_with("0X")) {
    if (text.find_first_of("pP") == std::string_view::npos) return std::nullopt;
    format = std::chars_format::hex;
    text.remove_prefix(2);
  }
  // from_chars would accept a second sign, "inf" and "nan".
  if (text.substr(0, 1).find_first_of("-iInN") == 0) return std::nullopt;
  double value = 0;
  const auto [end, error] = DoubleFromChars(text, value, format);
  if (error == std::errc::invalid_argument || end != text.data() + text.size()) return std::nullopt;
  if (error != std::errc()) value = OverflowsDouble(text, format) ? kInfinity : 0;
  return sign * value;
}

// Evaluates one condition against the properties of one message. Operands are evaluated left to right with
// the same short-circuiting as in Apache, because an error matters only if its operand is evaluated.
class SqlEvaluation final {
 public:
  SqlEvaluation(const SqlCondition& condition, std::string_view properties) : nodes_(condition.nodes) {
    PropertyCursor cursor(properties);
    while (const auto entry = cursor.Next()) {
      const auto slot = condition.slots.find(entry->name);
      if (slot != condition.slots.end()) values_[slot->second] = entry->value;
    }
  }

  SqlValue EvaluateNode(uint32_t index) const {
    const SqlNode& node = nodes_[index];
    switch (node.kind) {
      case Kind::kLiteral:
        return node.literal;
      case Kind::kText:
        return {.type = Type::kText, .text = node.texts[0]};
      case Kind::kProperty:
        return {.type = values_[node.slot].empty() ? Type::kNull : Type::kText, .text = values_[node.slot]};
      case Kind::kAnd:
      case Kind::kOr:
        return EvaluateAndOr(node);
      case Kind::kContains:
      case Kind::kStartsWith:
      case Kind::kEndsWith:
        return MatchSubstring(node);
      default:
        break;
    }
    const SqlValue left = EvaluateNode(node.operands[0]);
    if (left.type == Type::kError) return left;
    const SqlValue result = ApplyOperator(node, left);
    return node.negated ? Not(result) : result;
  }

 private:
  using Kind = SqlNode::Kind;
  using Type = SqlValue::Type;
  static constexpr SqlValue kError{.type = Type::kError};

  static SqlValue Bool(bool value) { return {.type = Type::kBool, .integer = value ? 1 : 0}; }
  static bool Is(const SqlValue& value, bool truth) {
    return value.type == Type::kBool && (value.integer != 0) == truth;
  }
  static SqlValue Not(const SqlValue& value) {
    if (value.type == Type::kNull && BugInjected(Bug::kNotNullIsTrue)) return Bool(true);
    return value.type == Type::kBool ? Bool(value.integer == 0) : value;
  }

  // Converts a string to `type`. Other values are returned unchanged.
  static SqlValue ConvertTo(Type type, const SqlValue& value) {
    if (value.type != Type::kText) return value;
    if (type == Type::kBool) return Bool(EqualsIgnoreCase(value.text, "true"));
    if (type == Type::kInt || type == Type::kLong) {
      const auto integer = ParseJavaInt<int64_t>(value.text);
      if (!integer || (type == Type::kInt && !std::in_range<int32_t>(*integer))) return kError;
      return {type, *integer, static_cast<double>(*integer)};
    }
    const auto real = ParseJavaDouble(value.text);
    return real ? SqlValue{.type = Type::kDouble, .real = *real} : kError;
  }

  // Doubles are ordered as by Java's Double.compare: -0.0 is below 0.0, and NaN is above everything.
  static bool Less(const SqlValue& a, const SqlValue& b) {
    if (a.type != Type::kDouble && b.type != Type::kDouble) return a.integer < b.integer;
    if (std::isnan(a.real) || std::isnan(b.real)) return !std::isnan(a.real);
    return a.real < b.real || (std::signbit(a.real) && !std::signbit(b.real));
  }

  // For kEqual, kLess and kGreater; `left` is neither null nor an error.
  static SqlValue Compare(Kind kind, const SqlValue& left, const SqlValue& right) {
    if (right.type == Type::kNull || right.type == Type::kError) return right;
    if (right.type == Type::kText) {
      if (left.type == Type::kBool) return kError;
      if (left.type == Type::kText && kind == Kind::kEqual) return Bool(left.text == right.text);
    }
    const SqlValue a = ConvertTo(right.type == Type::kText ? Type::kDouble : right.type, left);
    if (a.type == Type::kError) return a;
    const SqlValue b = ConvertTo(a.type, right);
    if (b.type == Type::kError) return b;
    if (kind != Kind::kEqual) return Bool(kind == Kind::kLess ? Less(a, b) : Less(b, a));
    return Bool((a.type == Type::kBool) == (b.type == Type::kBool) && !Less(a, b) && !Less(b, a));
  }

  SqlValue ApplyOperator(const SqlNode& node, const SqlValue& left) const {
    const bool missing = left.type == Type::kNull;
    if (node.kind == Kind::kIsNull) return Bool(missing);
    if (node.kind == Kind::kNot) return Not(left);
    if (node.kind == Kind::kEqual) {
      const SqlValue right = EvaluateNode(node.operands[1]);
      if (right.type == Type::kError) return right;
      if (right.type == Type::kNull) return Bool(missing);
      return missing ? left : Compare(node.kind, left, right);
    }
    if (missing) return left;
    switch (node.kind) {
      case Kind::kMinus:
        if (left.type == Type::kText || left.type == Type::kBool) return {};
        if (left.type == Type::kDouble) return {.type = left.type, .real = -left.real};
        return {left.type, -left.integer, static_cast<double>(-left.integer)};
      case Kind::kPropertyAsCondition:
        return Bool(false);  // A property is a string, even if its value is "true".
      case Kind::kIn:
        return Bool(std::binary_search(node.texts.begin(), node.texts.end(), left.text));
      case Kind::kBetween:
        return Not(IsOutsideRange(node, left));
      default:
        return Compare(node.kind, left, EvaluateNode(node.operands[1]));
    }
  }

  SqlValue IsOutsideRange(const SqlNode& between, const SqlValue& value) const {
    const SqlValue below = Compare(Kind::kLess, value, EvaluateNode(between.operands[1]));
    if (below.type == Type::kError || Is(below, true)) return below;
    const SqlValue above = Compare(Kind::kGreater, value, EvaluateNode(between.operands[2]));
    return Is(above, false) ? below : above;
  }

  SqlValue EvaluateAndOr(const SqlNode& node) const {
    const bool decisive = node.kind == Kind::kOr;
    SqlValue result = Bool(!decisive);
    for (const uint32_t operand : node.operands) {
      const SqlValue value = EvaluateNode(operand);
      if (value.type == Type::kError || Is(value, decisive)) return value;
      if (value.type == Type::kNull) result = value;
    }
    return result;
  }

  // A search is false, even when negated, unless it has a string operand and a non-empty pattern.
  SqlValue MatchSubstring(const SqlNode& node) const {
    const std::string_view part = node.texts[0];
    if (part.empty()) return Bool(false);
    const SqlValue whole = EvaluateNode(node.operands[0]);
    if (whole.type != Type::kText) return whole.type == Type::kError ? whole : Bool(false);
    if (node.kind == Kind::kStartsWith) return Bool(whole.text.starts_with(part) != node.negated);
    if (node.kind == Kind::kEndsWith) return Bool(whole.text.ends_with(part) != node.negated);
    return Bool(ContainsBytes(whole.text, part) != node.negated);
  }

  const std::vector<SqlNode>& nodes_;
  std::array<std::string_view, limits::kSqlPropertiesMax> values_;  // By slot. Empty = missing.
};

}  // namespace

SqlFilter::SqlFilter(SqlCondition condition) : condition_(std::move(condition)) {
  constexpr size_t kBlockBytes = 64;  // Approximate overhead of a string or small vector.
  cost_ = {.bytes = sizeof(*this), .passes = condition_.nodes.size()};
  for (const auto& [name, slot] : condition_.slots) cost_.bytes += kBlockBytes + name.size();
  for (const SqlNode& node : condition_.nodes) {
    cost_.bytes += sizeof(node) + kBlockBytes;
    for (const std::string& text : node.texts) cost_.bytes += kBlockBytes + text.size();
  }
}

SqlValue SqlFilter::Evaluate(std::string_view properties) const {
  return SqlEvaluation(condition_, properties).EvaluateNode(condition_.root);
}

bool SqlFilter::MatchesProperties(std::string_view properties) const {
  const SqlValue result = Evaluate(properties);
  return result.type == SqlValue::Type::kBool && result.integer != 0;
}

}  // namespace orbitmq
