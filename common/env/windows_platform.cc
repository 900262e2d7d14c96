// SPDX-License-Identifier: Apache-2.0
// Implements common/env/platform.h for Windows.
#include <windows.h>

#include <array>
#include <cstdlib>
#include <string>

#include <bcrypt.h>
#include <psapi.h>

#include "common/base/strings.h"
#include "common/env/file_system.h"
#include "common/env/platform.h"
#include "common/env/windows_text.h"

// The C runtime's own atexit. In a DLL, std::atexit would run only after all other threads were killed.
extern "C" int __cdecl _crt_atexit(void(__cdecl* handler)());

namespace orbitmq {
namespace {

const DWORD kLoadingThread = GetCurrentThreadId();

// For functions that some SDKs' import libraries lack.
template <class Function>
Function* SystemFunction(const wchar_t* library, const char* name) {
  return reinterpret_cast<Function*>(
      reinterpret_cast<void*>(GetProcAddress(GetModuleHandleW(library), name)));
}

// Looked up early, because that needs the loader's lock.
auto* const kDllShutdownInProgress = SystemFunction<BOOLEAN WINAPI()>(L"ntdll", "RtlDllShutdownInProgress");
auto* const kSetThreadDescription =
    SystemFunction<HRESULT WINAPI(HANDLE, PCWSTR)>(L"kernelbase", "SetThreadDescription");

bool FindModuleAt(const void* address, DWORD flags) {
  HMODULE found = nullptr;
  return GetModuleHandleExW(GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | flags,
                            static_cast<const wchar_t*>(address), &found) != 0;
}

// In lower case, because the path is spelled as the user typed it.
std::string DetectExecutableName() {
  std::wstring path(32768, L'\0');
  path.resize(GetModuleFileNameW(nullptr, path.data(), static_cast<DWORD>(path.size())));
  const std::string name = AsciiLower(FileNameOf(FromUtf16(path)));
  return name.ends_with(".exe") ? name.substr(0, name.size() - 4) : name;
}

}  // namespace

void SetThreadName(const std::string& name) {
  if (kSetThreadDescription != nullptr) kSetThreadDescription(GetCurrentThread(), ToUtf16(name).c_str());
}

bool IsMainThread() { return GetCurrentThreadId() == kLoadingThread; }

long OnlineProcessorCount() { return static_cast<long>(GetActiveProcessorCount(ALL_PROCESSOR_GROUPS)); }

const char* ExecutableName() {
  static const std::string& name = *new std::string(DetectExecutableName());  // Outlives the static objects.
  return name.c_str();
}

std::optional<uint64_t> KernelRandom() {
  uint64_t value = 0;
  if (BCryptGenRandom(nullptr, reinterpret_cast<UCHAR*>(&value), sizeof(value),
                      BCRYPT_USE_SYSTEM_PREFERRED_RNG) != 0)
    return std::nullopt;
  return value;
}

std::string EnvironmentVariable(const char* name) {
  const std::wstring wide_name = ToUtf16(name);
  std::wstring value(GetEnvironmentVariableW(wide_name.c_str(), nullptr, 0), L'\0');
  const size_t size =
      GetEnvironmentVariableW(wide_name.c_str(), value.data(), static_cast<DWORD>(value.size()));
  return FromUtf16({value.data(), size < value.size() ? size : 0});
}

// Only some shells set HOME, so a program would find its files depending on how it was started.
std::string HomeDirectory() { return EnvironmentVariable(kHomeVariable); }

// Names that differ only in case are the same file.
bool IsDistinctInFileNames(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.' || c == '@';
}

std::string ChangeMarkOf(const std::string& path) {
  WIN32_FILE_ATTRIBUTE_DATA file{};
  GetFileAttributesExW(WindowsPath(path).c_str(), GetFileExInfoStandard, &file);
  return StrCat(uint32_t{file.nFileSizeLow}, " ", uint32_t{file.ftLastWriteTime.dwHighDateTime}, " ",
                uint32_t{file.ftLastWriteTime.dwLowDateTime});
}

void AtProcessExit(void (*handler)()) {
  FindModuleAt(&kLoadingThread, GET_MODULE_HANDLE_EX_FLAG_PIN);
  _crt_atexit(handler);
}

bool OtherThreadsWereKilled() { return kDllShutdownInProgress != nullptr && kDllShutdownInProgress() != 0; }

bool AtFork(const ForkHandlers& /*handlers*/) { return true; }

void* FindLoadedFunction(const char* name) {
  std::array<HMODULE, 1024> modules{};
  DWORD bytes = 0;
  K32EnumProcessModules(GetCurrentProcess(), modules.data(), sizeof(modules), &bytes);
  for (HMODULE loaded : modules) {
    if (loaded == nullptr) break;
    if (const FARPROC found = GetProcAddress(loaded, name)) return reinterpret_cast<void*>(found);
  }
  return nullptr;
}

bool IsInLoadedLibrary(void* address) {
  return FindModuleAt(address, GET_MODULE_HANDLE_EX_FLAG_UNCHANGED_REFCOUNT);
}

void SleepForever() {
  while (true) Sleep(INFINITE);
}

}  // namespace orbitmq
