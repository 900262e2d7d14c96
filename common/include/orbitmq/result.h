// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <exception>
#include <new>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "orbitmq/export.h"
#include "orbitmq/status.h"

namespace orbitmq {

// The exception that Result::value() throws, for applications that prefer exceptions to status checks.
// Nothing else in the SDK throws it.
class ORBITMQ_EXPORT Error final : public std::exception {
 public:
  // Wraps `status`.
  explicit Error(Status status) : status_(std::move(status)), text_(status_.ToString()) {}

  // Returns the status formatted by Status::ToString().
  const char* what() const noexcept override { return text_.c_str(); }

  // Returns the status of the failed operation.
  const Status& status() const noexcept { return status_; }

 private:
  Status status_;
  std::string text_;
};

// Implementation detail of Result. Prints `status` and the value type, which is extracted from the signature
// in `function`, and aborts.
[[noreturn]] ORBITMQ_EXPORT void AbortOnMissingValue(std::string_view function,
                                                     const Status& status) noexcept;

// Holds either a value of type T or an error Status, like `std::expected<T, Status>`.
//
//     Result<SendResult> result = producer.Send(message);
//     if (!result.ok()) return result.status();
//     Use(result->message_id);
//
// Dereferencing a Result that holds an error is a programming error: the process prints the value type and
// the status, and aborts.
template <class T>
class [[nodiscard]] Result {
 public:
  // Constructs a successful result.
  Result(T value) : value_(static_cast<T&&>(value)), has_value_(true) {}  // NOLINT: implicit by design

  // Constructs a failed result. An OK `status` is replaced with kInternal.
  Result(Status status) : status_(std::move(status)) {  // NOLINT: implicit by design
    if (status_.ok()) status_ = Status(StatusCode::kInternal, "Result constructed from an OK status");
  }

  // Copies the value or the error. Available if T is copyable.
  Result(const Result& other) requires std::is_copy_constructible_v<T> : status_(other.status_),
                                                                         has_value_(other.has_value_) {
    if (has_value_) ::new (address()) T(other.value_);
  }

  // Moves the value or the error. If `other` is ok(), it keeps a moved-from value.
  Result(Result&& other) noexcept(std::is_nothrow_move_constructible_v<T>)
      : status_(std::move(other.status_)), has_value_(other.has_value_) {
    if (has_value_) ::new (address()) T(static_cast<T&&>(other.value_));
  }

  // Replaces the value or the error with a copy. Available if T is copyable.
  Result& operator=(const Result& other) requires std::is_copy_constructible_v<T> {
    return *this = Result(other);
  }

  // Replaces the value or the error. If `other` is ok(), it keeps a moved-from value. If T's move constructor
  // throws, this result holds kInternal.
  Result& operator=(Result&& other) noexcept(std::is_nothrow_move_constructible_v<T>) {
    if (this == &other) return *this;
    if constexpr (!std::is_nothrow_move_constructible_v<T>) {
      status_ = Status(StatusCode::kInternal, "an assignment to this Result threw an exception");
    }
    if (has_value_) value_.~T();
    has_value_ = false;
    if (other.has_value_) ::new (address()) T(static_cast<T&&>(other.value_));
    has_value_ = other.has_value_;
    status_ = std::move(other.status_);
    return *this;
  }

  // Destroys the value, if there is one.
  ~Result() {
    if (has_value_) value_.~T();
  }

  // Returns true if the result holds a value.
  bool ok() const noexcept { return has_value_; }

  // Same as ok().
  explicit operator bool() const noexcept { return ok(); }

  // Returns the error, or an OK status if the result holds a value.
  const Status& status() const noexcept { return status_; }

  // Returns the value. Aborts unless ok().
  T& operator*() & { return CheckHasValue(), value_; }

  // Returns the value. Aborts unless ok().
  const T& operator*() const& { return CheckHasValue(), value_; }

  // Returns the value as an rvalue. Aborts unless ok(). As with std::optional, the reference dangles in
  // `for (auto& x : *Call())`; use value() there.
  T&& operator*() && { return CheckHasValue(), static_cast<T&&>(value_); }

  // Accesses a member of the value. Aborts unless ok().
  T* operator->() { return CheckHasValue(), __builtin_addressof(value_); }

  // Accesses a member of the value. Aborts unless ok().
  const T* operator->() const { return CheckHasValue(), __builtin_addressof(value_); }

  // Returns the value. Throws Error unless ok().
  T& value() & {
    if (!ok()) throw Error(status_);
    return value_;
  }

  // Returns the value. Throws Error unless ok().
  const T& value() const& {
    if (!ok()) throw Error(status_);
    return value_;
  }

  // Moves the value out. Throws Error unless ok().
  T value() && {
    if (!ok()) throw Error(status_);
    return static_cast<T&&>(value_);
  }

 private:
  void CheckHasValue() const {
    if (!has_value_) [[unlikely]]
      AbortOnMissingValue(ORBITMQ_FUNCTION_NAME, status_);
  }

  // T may be const, or overload the address operator.
  void* address() noexcept {
    return const_cast<void*>(static_cast<const void*>(__builtin_addressof(value_)));
  }

  // std::optional and std::move would instantiate dozens of functions for each T, which slows every build.
  union {
    T value_;
  };
  Status status_;
  bool has_value_ = false;
};

}  // namespace orbitmq
