// SPDX-License-Identifier: Apache-2.0
#include "common/filter/sql_parser.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/filter/limits.h"

namespace orbitmq {
namespace {

struct SqlToken {
  // kOther is a keyword, an operator or an unrecognized character.
  enum class Type : uint8_t { kEnd, kName, kInteger, kReal, kText, kUnterminatedText, kOther };
  Type type = Type::kEnd;
  std::string_view text{};
  size_t at = 0;
};

class SqlLexer final {
 public:
  explicit SqlLexer(std::string_view text) : text_(text), last_line_(text.find_last_of("\r\n") + 1) {}

  SqlToken Next() {
    SkipBlanksAndComments();
    const size_t begin = at_;
    const Type type = Scan();
    return {type, text_.substr(begin, at_ - begin), begin};
  }

 private:
  using Type = SqlToken::Type;

  static bool Digit(char c) { return c >= '0' && c <= '9'; }
  static bool Letter(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c == '$';
  }
  char Peek(size_t ahead = 0) const { return at_ + ahead < text_.size() ? text_[at_ + ahead] : '\0'; }
  bool LookingAt(std::string_view start) const { return text_.substr(at_).starts_with(start); }
  void SkipDigits() {
    while (Digit(Peek())) ++at_;
  }

  void SkipBlanksAndComments() {
    for (;;) {
      at_ = std::min(text_.find_first_not_of(" \t\n\r\f", at_), text_.size());
      if (LookingAt("--") && at_ < last_line_) {  // On the last line, Apache reads "--" as two minus signs.
        at_ = text_.find_first_of("\r\n", at_);
        continue;
      }
      const size_t end = LookingAt("/*") ? text_.find("*/", at_ + 2) : std::string_view::npos;
      if (end == std::string_view::npos) return;
      at_ = end + 2;
    }
  }

  Type Scan() {
    if (at_ == text_.size()) return Type::kEnd;
    if (Letter(Peek())) return ScanWord();
    if (Digit(Peek()) || (Peek() == '.' && Digit(Peek(1)))) return ScanNumber();
    if (Peek() == '\'') return ScanText();
    at_ += LookingAt("<>") || LookingAt("<=") || LookingAt(">=") ? 2U : 1U;
    return Type::kOther;
  }

  Type ScanWord() {
    static constexpr std::string_view kKeywords[] = {"NOT", "AND",      "OR",         "BETWEEN",
                                                     "IN",  "TRUE",     "FALSE",      "NULL",
                                                     "IS",  "CONTAINS", "STARTSWITH", "ENDSWITH"};
    const size_t begin = at_;
    while (Letter(Peek()) || Digit(Peek())) ++at_;
    for (const std::string_view keyword : kKeywords) {
      if (EqualsIgnoreCase(text_.substr(begin, at_ - begin), keyword)) return Type::kOther;
    }
    return Type::kName;
  }

  Type ScanNumber() {
    SkipDigits();
    const size_t integer_end = at_;
    if (Peek() == '.') {
      ++at_;
      SkipDigits();
    }
    const size_t exponent = Peek(1) == '+' || Peek(1) == '-' ? 2 : 1;
    if ((Peek() == 'e' || Peek() == 'E') && Digit(Peek(exponent))) {
      at_ += exponent;
      SkipDigits();
    }
    if (at_ != integer_end) return Type::kReal;
    if (Peek() == 'l' || Peek() == 'L') ++at_;
    return Type::kInteger;
  }

  Type ScanText() {
    while (Peek() == '\'') {
      const size_t end = text_.find('\'', at_ + 1);
      if (end == std::string_view::npos) return Type::kUnterminatedText;
      at_ = end + 1;
    }
    return Type::kText;
  }

  const std::string_view text_;
  const size_t last_line_;  // Offset of the start of the last line.
  size_t at_ = 0;
};

// A recursive descent parser. It records the first error and then behaves as if the input had ended, so every
// rule returns promptly with some valid node and none needs to check for errors.
class SqlParser final {
 public:
  explicit SqlParser(std::string_view text) : text_(text), lexer_(text) { Advance(); }

  Result<SqlCondition> Parse() && {
    const Term all = AndOrChain(Kind::kOr);
    if (token_.type != Token::kEnd && !text_.substr(token_.at).starts_with("--")) {
      FailExpected("a comparison, AND, OR or the end");
    }
    out_.root = RequireCondition(all);
    if (!error_.ok()) return error_;
    out_.nodes.shrink_to_fit();
    return std::move(out_);
  }

 private:
  using Kind = SqlNode::Kind;
  using Token = SqlToken::Type;
  using Type = SqlValue::Type;
  // A node and its start offset in the input.
  struct Term {
    uint32_t node = 0;
    size_t at = 0;
  };

  void Fail(size_t at, std::string_view why) {
    token_ = {.at = text_.size()};
    if (!error_.ok()) return;
    const auto before = std::ranges::count_if(text_.substr(0, at), [](char c) { return (c & 0xC0) != 0x80; });
    const std::string place =
        at == text_.size() ? "the end" : StrCat("\"", Printable(text_.substr(at), 24), "\"");
    error_ = {StatusCode::kInvalidArgument, StrCat("at position ", before + 1, " (", place, "): ", why)};
  }

  void FailExpected(std::string_view what) {
    std::string_view hint;
    if (At("!") || At("=")) hint = "; use = for equal and <> for not equal";
    if (At("\"")) hint = "; enclose strings in single quotes";
    if (At("LIKE")) hint = "; instead of LIKE use CONTAINS, STARTSWITH or ENDSWITH";
    Fail(token_.at, StrCat("expected ", what, hint));
  }
  void FailTooDeep(size_t at) { Fail(at, StrCat("nested deeper than ", limits::kSqlDepthMax, " levels")); }

  void Advance() {
    if (!error_.ok()) return;
    token_ = lexer_.Next();
    if (token_.type == Token::kUnterminatedText) Fail(token_.at, "unterminated string");
  }
  bool At(std::string_view word) const { return EqualsIgnoreCase(token_.text, word); }
  bool Consume(std::string_view word) {
    if (!At(word)) return false;
    Advance();
    return true;
  }
  void Expect(std::string_view word) {
    if (!Consume(word)) FailExpected(word);
  }

  Term Add(size_t at, SqlNode node) {
    for (const uint32_t operand : node.operands) {
      node.height = std::max(node.height, out_.nodes[operand].height + 1);
    }
    if (node.height > limits::kSqlDepthMax) FailTooDeep(at);
    if (out_.nodes.size() == limits::kSqlNodesMax) {
      Fail(at, StrCat("more than ", limits::kSqlNodesMax, " operators and operands; use IN for long lists"));
    }
    out_.nodes.push_back(std::move(node));
    return {static_cast<uint32_t>(out_.nodes.size() - 1), at};
  }

  // --- Operand type checks.

  Kind KindOf(Term term) const { return out_.nodes[term.node].kind; }
  const SqlValue& LiteralOf(Term term) const { return out_.nodes[term.node].literal; }
  bool Is(Term term, Type type) const {
    return KindOf(term) == Kind::kLiteral && LiteralOf(term).type == type;
  }
  bool IsNumber(Term term) const {
    return Is(term, Type::kInt) || Is(term, Type::kLong) || Is(term, Type::kDouble);
  }
  bool IsCondition(Term term) const {
    return KindOf(term) >= Kind::kPropertyAsCondition || Is(term, Type::kBool) || Is(term, Type::kNull);
  }

  uint32_t RequireCondition(Term term) {
    if (KindOf(term) == Kind::kProperty)
      return Add(term.at, {.kind = Kind::kPropertyAsCondition, .operands = {term.node}}).node;
    if (!IsCondition(term)) Fail(term.at, "expected a condition, found a number or a string");
    return term.node;
  }

  uint32_t RequireOrderable(Term term) {
    if (KindOf(term) == Kind::kNot) Fail(term.at, "NOT binds tighter than a comparison; write NOT (a > 1)");
    if (IsCondition(term) || KindOf(term) == Kind::kText) {
      Fail(term.at, "<, <=, >, >= and BETWEEN compare only numbers and properties");
    }
    return term.node;
  }

  // --- Grammar rules, from lowest to highest precedence.

  // A chain of ORs or ANDs is a single node, so that a long chain does not deepen the stack.
  Term AndOrChain(Kind kind) {
    const std::string_view word = kind == Kind::kOr ? "OR" : "AND";
    const auto link = [&] { return kind == Kind::kOr ? AndOrChain(Kind::kAnd) : Equality(); };
    const Term first = link();
    if (!At(word)) return first;
    SqlNode chain{.kind = kind, .operands = {RequireCondition(first)}};
    while (Consume(word)) chain.operands.push_back(RequireCondition(link()));
    return Add(first.at, std::move(chain));
  }

  Term Equality() {
    for (Term left = Comparison();;) {
      SqlNode node{.kind = Kind::kEqual, .negated = At("<>"), .operands = {left.node}};
      if (Consume("IS")) {
        node.kind = Kind::kIsNull;
        node.negated = Consume("NOT");
        Expect("NULL");
      } else if (Consume("=") || Consume("<>")) {
        const Term right = Comparison();
        for (const Term side : {left, right}) {
          if (Is(side, Type::kNull)) Fail(side.at, "cannot compare with NULL; write IS NULL or IS NOT NULL");
        }
        if (Is(left, Type::kBool) && (IsNumber(right) || KindOf(right) == Kind::kText)) {
          Fail(right.at, "TRUE and FALSE cannot be compared with a number or a string");
        }
        node.operands.push_back(right.node);
      } else {
        return left;
      }
      left = Add(left.at, std::move(node));
    }
  }

  Term Comparison() {
    for (Term left = Unary();;) {
      SqlNode node{.negated = Consume("NOT"), .operands = {left.node}};
      if (Consume("BETWEEN")) {
        node = Between(left, std::move(node));
      } else if (Consume("IN")) {
        if (KindOf(left) != Kind::kProperty) Fail(left.at, "expected the name of a property before IN");
        node.kind = Kind::kIn;
        node.texts = List();
      } else if (At("CONTAINS") || At("STARTSWITH") || At("ENDSWITH")) {
        node.kind = At("CONTAINS") ? Kind::kContains : At("STARTSWITH") ? Kind::kStartsWith : Kind::kEndsWith;
        Advance();
        node.texts.push_back(Text());
      } else if (node.negated) {
        FailExpected("BETWEEN, IN, CONTAINS, STARTSWITH or ENDSWITH");
      } else if (At("<") || At(">=") || At(">") || At("<=")) {
        node.kind = At("<") || At(">=") ? Kind::kLess : Kind::kGreater;
        node.negated = token_.text.ends_with('=');
        Advance();
        node.operands = {RequireOrderable(left), RequireOrderable(Unary())};
      } else {
        return left;
      }
      left = Add(left.at, std::move(node));
    }
  }

  SqlNode Between(Term left, SqlNode node) {
    const Term low = Unary();
    Expect("AND");
    const Term high = Unary();
    node.kind = Kind::kBetween;
    node.operands = {RequireOrderable(left), RequireOrderable(low), RequireOrderable(high)};
    if (node.negated || !IsNumber(low) || !IsNumber(high)) return node;
    const bool empty = Is(low, Type::kDouble) || Is(high, Type::kDouble)
                           ? LiteralOf(low).real > LiteralOf(high).real
                           : LiteralOf(low).integer > LiteralOf(high).integer;
    if (empty) Fail(low.at, "the lower bound of BETWEEN must come first");
    return node;
  }

  std::vector<std::string> List() {
    std::vector<std::string> texts;
    Expect("(");
    do {
      texts.push_back(Text());
    } while (Consume(","));
    Expect(")");
    std::ranges::sort(texts);
    return texts;
  }

  // All recursion passes through here, so this is where depth is limited.
  Term Unary() {
    const size_t at = token_.at;
    if (++depth_ > limits::kSqlDepthMax) FailTooDeep(at);
    Term term;
    if (Consume("+")) {
      term = Unary();
    } else if (Consume("-")) {
      term = Add(at, {.kind = Kind::kMinus, .operands = {Unary().node}});
    } else if (Consume("NOT")) {
      term = Add(at, {.kind = Kind::kNot, .operands = {RequireCondition(Unary())}});
    } else if (Consume("(")) {
      term = AndOrChain(Kind::kOr);
      Expect(")");
    } else {
      term = Add(at, Leaf());
    }
    --depth_;
    return {term.node, at};
  }

  SqlNode Leaf() {
    if (token_.type == Token::kText) return {.kind = Kind::kText, .texts = {Text()}};
    SqlNode node;
    if (token_.type == Token::kName) {
      node.kind = Kind::kProperty;
      node.slot = out_.slots.emplace(token_.text, static_cast<uint32_t>(out_.slots.size())).first->second;
      if (node.slot == limits::kSqlPropertiesMax) {
        Fail(token_.at, StrCat("more than ", limits::kSqlPropertiesMax, " different properties"));
      }
    } else if (token_.type == Token::kInteger) {
      node.literal = Integer();
    } else if (token_.type == Token::kReal) {
      const auto real = ParseDouble(token_.text);
      if (!real) Fail(token_.at, "number is out of range for a double");
      node.literal = {.type = Type::kDouble, .real = real.value_or(0)};
    } else if (At("TRUE") || At("FALSE")) {
      node.literal = {.type = Type::kBool, .integer = At("TRUE") ? 1 : 0};
    } else if (!At("NULL")) {
      FailExpected("a property, a number, a string or (");
    }
    Advance();
    return node;
  }

  SqlValue Integer() {
    const std::string_view digits = token_.text;
    if (digits.size() > 1 && digits[0] == '0') Fail(token_.at, "leading zeros are not allowed in an integer");
    const auto parsed = ParseInt<int64_t>(digits.substr(0, digits.find_first_of("lL")));
    if (!parsed) Fail(token_.at, "integer does not fit in 63 bits");
    const int64_t value = parsed.value_or(0);
    // The magnitude determines the type; Apache ignores the L suffix.
    return {value > INT32_MAX ? Type::kLong : Type::kInt, value, static_cast<double>(value)};
  }

  std::string Text() {
    if (token_.type != Token::kText) FailExpected("a string in single quotes");
    std::string text;
    for (size_t i = 1; i + 1 < token_.text.size(); ++i) {
      text += token_.text[i];
      if (token_.text[i] == '\'') ++i;
    }
    Advance();
    return text;
  }

  const std::string_view text_;
  SqlLexer lexer_;
  SqlToken token_;
  SqlCondition out_;
  Status error_;
  size_t depth_ = 0;
};

}  // namespace

Result<SqlCondition> ParseSql(std::string_view text) {
  if (text.size() > limits::kExpressionBytesMax) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("longer than ", limits::kExpressionBytesMax, " bytes"));
  }
  return SqlParser(text).Parse();
}

}  // namespace orbitmq
