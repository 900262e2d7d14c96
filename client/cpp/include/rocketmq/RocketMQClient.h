// SPDX-License-Identifier: Apache-2.0
// Definitions shared by the C++ headers of librocketmq. These headers are valid C++11, and have the names of
// rocketmq-client-cpp 2.2, whose behaviour they keep unless stated otherwise.
//
// Rules for all classes:
//
// - Errors are thrown as MQClientException.
// - Messages, queues and results are values, with the thread safety of a std::string.
// - Listeners, selectors and callbacks belong to the application unless stated otherwise.
// - Applications say `using namespace rocketmq`, so every name that rocketmq-client-cpp lacks begins with
//   `OrbitMQ` or `orbitmq`.
#pragma once

// Existing programs rely on getting these headers from the library's.
#include <iomanip>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include <limits.h>
#include <stdint.h>
#include <string.h>

// Define ORBITMQ_SKIP_ABI_CHECK if you built the library with the same flags as the application.
#ifndef ORBITMQ_SKIP_ABI_CHECK
#ifdef _GLIBCXX_DEBUG
#error "librocketmq passes standard containers: compile without _GLIBCXX_DEBUG"
#endif
#if defined(_GLIBCXX_USE_CXX11_ABI) && !_GLIBCXX_USE_CXX11_ABI
#error "librocketmq needs the C++11 ABI of std::string: compile without -D_GLIBCXX_USE_CXX11_ABI=0"
#endif
#endif

// For applications that mark their own declarations with it.
#ifndef ROCKETMQCLIENT_API
#define ROCKETMQCLIENT_API
#endif

// Marks a class of the library. On Windows, define ROCKETMQ_STATIC to link the static library.
#if !defined(_WIN32)
#define ROCKETMQ_CLASS __attribute__((visibility("default")))
#elif defined(ORBITMQ_BUILDING_LIBRARY)
#define ROCKETMQ_CLASS __declspec(dllexport)
#elif defined(ROCKETMQ_STATIC)
#define ROCKETMQ_CLASS
#else
#define ROCKETMQ_CLASS __declspec(dllimport)
#endif

// Gives a member another symbol than it has in rocketmq-client-cpp, whose classes have other layouts, so that
// the loader rejects code that was compiled with those. The number must change whenever a layout does.
#ifdef _MSC_VER
#define ROCKETMQ_ABI
#else
#define ROCKETMQ_ABI __attribute__((abi_tag("orbitmq1")))
#endif

// Integer types. The 64-bit ones are not the same types as int64_t and uint64_t.
using int8 = int8_t;
using uint8 = uint8_t;
using int16 = int16_t;
using uint16 = uint16_t;
using int32 = int32_t;
using uint32 = uint32_t;
using int64 = long long;
using uint64 = unsigned long long;
