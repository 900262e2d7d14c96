# SPDX-License-Identifier: Apache-2.0
# Every finding is fatal, so a check belongs here only if what it finds is nearly always a bug.
Checks:
  - -*
  - bugprone-dangling-handle
  - bugprone-fold-init-type
  - bugprone-inaccurate-erase
  - bugprone-infinite-loop
  - bugprone-integer-division
  - bugprone-move-forwarding-reference
  - bugprone-sizeof-container
  - bugprone-string-constructor
  - bugprone-stringview-nullptr
  - bugprone-unused-raii
  - bugprone-use-after-move
  - clang-diagnostic-dangling*
  - clang-diagnostic-return-stack-address
  - cppcoreguidelines-avoid-capturing-lambda-coroutines
  - misc-definitions-in-headers
  - misc-redundant-expression
  - performance-for-range-copy
WarningsAsErrors: "*"
# new_code.py includes the sources from a generated file, and narrows this to the new ones.
HeaderFilterRegex: ".*"
