// SPDX-License-Identifier: Apache-2.0
#include "common/env/windows_text.h"

#include <algorithm>
#include <array>

#include "common/base/strings.h"

namespace orbitmq {

std::wstring ToUtf16(std::string_view text) {
  std::wstring wide(text.size(), L'\0');
  const int size = static_cast<int>(text.size());
  wide.resize(MultiByteToWideChar(CP_UTF8, MB_ERR_INVALID_CHARS, text.data(), size, wide.data(), size));
  return wide;
}

std::string FromUtf16(std::wstring_view text) {
  std::string narrow(3 * text.size(), '\0');
  narrow.resize(WideCharToMultiByte(CP_UTF8, 0, text.data(), static_cast<int>(text.size()), narrow.data(),
                                    static_cast<int>(narrow.size()), nullptr, nullptr));
  return narrow;
}

namespace {

std::wstring FullPathOf(const std::wstring& path) {
  std::wstring full(GetFullPathNameW(path.c_str(), 0, nullptr, nullptr), L'\0');
  const size_t size = GetFullPathNameW(path.c_str(), static_cast<DWORD>(full.size()), full.data(), nullptr);
  full.resize(size < full.size() ? size : 0);
  return full;
}

}  // namespace

std::wstring WindowsPath(const std::string& path) {
  const std::wstring wide = ToUtf16(path);
  std::wstring full = FullPathOf(wide);
  // A last name such as "con" or "aux" would otherwise mean a device.
  if (full.starts_with(LR"(\\.\)")) {
    full = FullPathOf(wide + L"_");
    if (!full.empty()) full.pop_back();
  }
  if (full.empty() || full.starts_with(LR"(\\?\)") || full.starts_with(LR"(\\.\)")) return full;
  return full.starts_with(LR"(\\)") ? LR"(\\?\UNC)" + full.substr(1) : LR"(\\?\)" + full;
}

std::string WindowsErrorText(DWORD error) {
  std::array<wchar_t, 512> text{};
  const DWORD size = FormatMessageW(
      FORMAT_MESSAGE_FROM_SYSTEM | FORMAT_MESSAGE_IGNORE_INSERTS | FORMAT_MESSAGE_MAX_WIDTH_MASK, nullptr,
      error, 0, text.data(), static_cast<DWORD>(text.size()), nullptr);
  const std::string message = FromUtf16({text.data(), size});
  return StrCat(Trim(message), message.empty() ? "" : " ", "(Windows error ", uint32_t{error}, ")");
}

}  // namespace orbitmq
