// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <new>
#include <type_traits>
#include <utility>

#include "common/base/check.h"

namespace orbitmq {

// Like std::is_invocable_r_v<R, F&, Args...>, but it instantiates no classes for each F.
template <class F, class R, class... Args>
concept CallableAs = requires(F& f, Args&&... args) {
  requires std::is_void_v<R> || std::is_convertible_v<decltype(f(static_cast<Args&&>(args)...)), R>;
  f(static_cast<Args&&>(args)...);
};

template <class Signature>
class UniqueFunction;

// A move-only std::function, which C++20 lacks. Callables of up to 64 bytes are stored inline, larger ones on
// the heap. Calling an empty UniqueFunction is a programming error.
//
// Every lambda instantiates this class's member templates, so they dominate the build time. That is why there
// are only two per callable, and why they use casts instead of std::move and std::forward.
template <class R, class... Args>
class UniqueFunction<R(Args...)> final {
 public:
  UniqueFunction() noexcept = default;
  UniqueFunction(std::nullptr_t) noexcept {}  // NOLINT: implicit by design

  template <class F, class Fn = std::remove_cvref_t<F>>
  requires(!std::is_same_v<Fn, UniqueFunction> && CallableAs<Fn, R, Args...>)
      UniqueFunction(F&& f) {  // NOLINT: implicit by design
    if constexpr (sizeof(Fn) <= kInlineBytes && alignof(Fn) <= alignof(std::max_align_t) &&
                  kMovesWithoutThrowing<Fn>) {
      ::new (static_cast<void*>(storage_)) Fn(static_cast<F&&>(f));
      call_ = &CallInline<Fn>;
      relocate_ = &RelocateInline<Fn>;
    } else {
      ::new (static_cast<void*>(storage_)) Fn*(new Fn(static_cast<F&&>(f)));
      call_ = &CallOnHeap<Fn>;
      relocate_ = &RelocateOnHeap<Fn>;
    }
  }

  UniqueFunction(UniqueFunction&& other) noexcept { MoveFrom(other); }
  UniqueFunction& operator=(UniqueFunction&& other) noexcept {
    if (this != &other) {
      Reset();
      MoveFrom(other);
    }
    return *this;
  }
  UniqueFunction(const UniqueFunction&) = delete;
  UniqueFunction& operator=(const UniqueFunction&) = delete;
  ~UniqueFunction() { Reset(); }

  explicit operator bool() const noexcept { return relocate_ != nullptr; }

  R operator()(Args... args) {
    ORBITMQ_CHECK(relocate_ != nullptr, "call of an empty UniqueFunction");
    return call_(storage_, static_cast<Args&&>(args)...);
  }

 private:
  static constexpr size_t kInlineBytes = 64;
  template <class Fn>
  static constexpr bool kMovesWithoutThrowing = requires(Fn& fn) {
    requires noexcept(Fn(static_cast<Fn&&>(fn)));
  };

  template <class Fn>
  static R CallInline(void* storage, Args&&... args) {
    return (*static_cast<Fn*>(storage))(static_cast<Args&&>(args)...);
  }
  template <class Fn>
  static R CallOnHeap(void* storage, Args&&... args) {
    return (**static_cast<Fn**>(storage))(static_cast<Args&&>(args)...);
  }
  // These move the callable to the storage `to`, or destroy it if `to` is null.
  template <class Fn>
  static void RelocateInline(void* from, void* to) noexcept {
    if (to != nullptr) ::new (to) Fn(static_cast<Fn&&>(*static_cast<Fn*>(from)));
    static_cast<Fn*>(from)->~Fn();
  }
  template <class Fn>
  static void RelocateOnHeap(void* from, void* to) noexcept {
    if (to != nullptr) {
      ::new (to) Fn*(*static_cast<Fn**>(from));
    } else {
      delete *static_cast<Fn**>(from);
    }
  }

  void MoveFrom(UniqueFunction& other) noexcept {
    call_ = other.call_;
    relocate_ = other.relocate_;
    other.relocate_ = nullptr;
    if (relocate_ != nullptr) relocate_(other.storage_, storage_);
  }
  void Reset() noexcept {
    const auto relocate = relocate_;
    relocate_ = nullptr;  // The callable's destructor may use this object.
    if (relocate != nullptr) relocate(storage_, nullptr);
  }

  alignas(std::max_align_t) std::byte storage_[kInlineBytes];
  R (*call_)(void* storage, Args&&...) = nullptr;
  void (*relocate_)(void* from, void* to) noexcept = nullptr;  // Null if this function is empty.
};

using Task = UniqueFunction<void()>;

}  // namespace orbitmq
