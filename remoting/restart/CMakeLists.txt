# SPDX-License-Identifier: Apache-2.0
orbitmq_module(NAME restart COLD SRCS restart_check.cc DEPS stubs remoting)
