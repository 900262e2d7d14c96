// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "orbitmq/requirements.h"

// Marks a symbol as exported from the shared library. All other symbols are hidden. The library exports no
// variables, so a Windows program needs no marks, whether it links the DLL or the static library.
#if !defined(_WIN32)
#define ORBITMQ_EXPORT [[gnu::visibility("default")]]
#elif !defined(ORBITMQ_BUILDING_LIBRARY)
#define ORBITMQ_EXPORT
#elif defined(_MSC_VER)
#define ORBITMQ_EXPORT __declspec(dllexport)
#else
#define ORBITMQ_EXPORT [[gnu::dllexport]]
#endif

// The calling function's name, with its template arguments.
#if defined(_MSC_VER)
#define ORBITMQ_FUNCTION_NAME __FUNCSIG__
#else
#define ORBITMQ_FUNCTION_NAME __PRETTY_FUNCTION__
#endif
