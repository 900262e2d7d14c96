# SPDX-License-Identifier: Apache-2.0
"""What the Python tests share: processes, servers, waiting and the runner.

See "Python tests" in docs/internals/testing/README.md.
"""

from .network import isolate
from .ports import free_ports
from .process import Process, cpu_seconds
from .runner import CASES, Report, case, run_cases, run_in_order
from .sandbox import Sandbox, acked
from .waiting import TIMEOUT, attempts, check, eventually, until

__all__ = ["CASES", "TIMEOUT", "Process", "Report", "Sandbox", "acked", "attempts", "case", "check",
           "cpu_seconds", "eventually", "free_ports", "isolate", "run_cases", "run_in_order", "until"]
