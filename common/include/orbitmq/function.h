// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstring>
#include <functional>
#include <memory>
#include <new>
#include <type_traits>
#include <utility>

#include "orbitmq/requirements.h"

namespace orbitmq {

// Declared only for the specialization below.
template <class Signature>
class Function;

// The type of the SDK's callbacks. Works like std::function, but also accepts move-only callables, such as a
// lambda that owns a std::promise or a std::unique_ptr. Copies of a Function may share one callable, which is
// destroyed with the last copy. Calling an empty Function throws std::bad_function_call.
template <class R, class... Args>
class Function<R(Args...)> final {
 public:
  // Constructs an empty function.
  Function() noexcept = default;
  // Constructs an empty function.
  Function(std::nullptr_t) noexcept {}  // NOLINT: implicit by design

  // Takes ownership of `callable`. A null pointer or an empty std::function gives an empty function.
  template <class F, class Stored = std::decay_t<F>>
  requires(!std::is_same_v<Stored, Function> && std::is_invocable_r_v<R, Stored&, Args...>)
      Function(F&& callable) {  // NOLINT: implicit by design
    if constexpr (kNullable<std::remove_cvref_t<F>>) {
      if (!callable) return;
    }
    if constexpr (kInline<Stored>) {
      ::new (static_cast<void*>(inline_)) Stored(std::forward<F>(callable));
    } else {
      shared_ = std::make_shared<Stored>(std::forward<F>(callable));
    }
    call_ = &Call<Stored>;
  }

  // Copy constructor.
  Function(const Function&) = default;
  // Move constructor. Leaves `other` empty.
  Function(Function&& other) noexcept { Take(other); }
  // Copy and move assignment.
  Function& operator=(Function other) noexcept {
    Take(other);
    return *this;
  }

  // Returns true unless the function is empty.
  explicit operator bool() const noexcept { return call_ != nullptr; }

  // Calls the callable.
  R operator()(Args... args) const {
    if (call_ == nullptr) throw std::bad_function_call();
    return call_(shared_ ? shared_.get() : inline_, std::forward<Args>(args)...);
  }

 private:
  static constexpr size_t kInlineBytes = 3 * sizeof(void*);

  template <class F>
  static constexpr bool kNullable = std::is_pointer_v<F> || (std::is_constructible_v<bool, const F&> &&
                                                             !std::is_convertible_v<const F&, bool>);
  template <class F>
  static constexpr bool kInline = std::is_trivially_copyable_v<F> && sizeof(F) <= kInlineBytes &&
                                  alignof(F) <= alignof(void*);

  template <class F>
  static R Call(void* callable, Args&&... args) {
    return static_cast<R>(std::invoke(*static_cast<F*>(callable), std::forward<Args>(args)...));
  }

  void Take(Function& other) noexcept {
    call_ = std::exchange(other.call_, nullptr);
    shared_.swap(other.shared_);
    std::memcpy(inline_, other.inline_, kInlineBytes);
  }

  R (*call_)(void*, Args&&...) = nullptr;
  std::shared_ptr<void> shared_;  // Null if the callable is stored in inline_.
  alignas(void*) mutable unsigned char inline_[kInlineBytes] = {};
};

}  // namespace orbitmq
