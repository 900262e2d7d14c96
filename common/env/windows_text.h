// SPDX-License-Identifier: Apache-2.0
// Converts between the SDK's UTF-8 and the UTF-16 of the Windows API.
#pragma once

#include <windows.h>

#include <string>
#include <string_view>

namespace orbitmq {

// Returns an empty string if `text` is not UTF-8.
std::wstring ToUtf16(std::string_view text);
std::string FromUtf16(std::wstring_view text);
// The absolute form that may be longer than 260 characters. Empty if `path` is empty or not UTF-8.
std::wstring WindowsPath(const std::string& path);
// Describes a result of GetLastError or WSAGetLastError. The standard library would use the local code page.
std::string WindowsErrorText(DWORD error);

}  // namespace orbitmq
