# SPDX-License-Identifier: Apache-2.0
# Code that only the servers' main functions use: log file, signals, reading options, waiting for a stop.
find_package(spdlog REQUIRED)
orbitmq_module(NAME command_line SRCS flags.cc DEPS common LIBS gflags)  # The tools use it too.
orbitmq_module(NAME process
  SRCS cpu_quota.cc file_logger.cc service_notice.cc serving.cc signals.cc
  DEPS common command_line
  LIBS spdlog::spdlog)
