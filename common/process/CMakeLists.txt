# SPDX-License-Identifier: Apache-2.0
# Process setup for the servers' main functions: log file, signals, options, child processes and shutdown.
# Also used by the tools.
orbitmq_module(NAME command_line SRCS flags.cc mapping_faults.cc DEPS common LIBS gflags)
orbitmq_module(NAME process
  SRCS child_process.cc control_socket.cc cpu_quota.cc file_logger.cc running_server.cc service_notify.cc
    serving.cc signals.cc
  DEPS common command_line
  LIBS gflags spdlog::spdlog)
