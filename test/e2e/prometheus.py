# SPDX-License-Identifier: Apache-2.0
"""Runs Debian's Prometheus for a test."""

import json
import pathlib
import subprocess
import urllib.error
import urllib.parse
import urllib.request

ADDRESS = "127.0.0.1:9090"  # The caller has its own network namespace.


def unpack_prometheus(directory):
    """Returns the directory with prometheus and promtool. Installing the package would start a service."""
    programs = pathlib.Path(directory, "usr/bin")
    if not (programs / "promtool").exists():
        directory.mkdir(parents=True, exist_ok=True)
        script = ("apt-get -o Acquire::Retries=3 download prometheus || "
                  "{ apt-get -q update && apt-get -o Acquire::Retries=3 download prometheus; } && "
                  "dpkg-deb -x prometheus_*.deb . && rm prometheus_*.deb")
        subprocess.run(["sh", "-c", script], cwd=directory, check=True, timeout=240)
    return programs


class Prometheus:
    """Scrapes `targets` and evaluates `rules`, the text of a rule file, twice per second."""

    def __init__(self, sandbox, programs, targets, rules):
        directory = pathlib.Path(sandbox.workdir, "prometheus")
        directory.mkdir()
        (directory / "rules.yaml").write_text(rules)
        (directory / "config.yaml").write_text(json.dumps({
            "global": {"scrape_interval": "500ms", "evaluation_interval": "500ms"},
            "rule_files": ["rules.yaml"],
            "scrape_configs": [{"job_name": "orbitmq", "static_configs": [{"targets": targets}]}]}))
        sandbox.start(programs / "prometheus", f"--config.file={directory}/config.yaml", "--log.level=error",
                      f"--storage.tsdb.path={directory}/data", f"--web.listen-address={ADDRESS}",
                      "--scrape.discovery-reload-interval=100ms")

    @staticmethod
    def get(path, **parameters):
        url = f"http://{ADDRESS}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
        without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with without_proxy.open(url, timeout=10) as response:
                return json.load(response)["data"]
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{path} {parameters}: {error.read().decode()}") from None

    def query(self, expression):
        """Returns the result as (labels, value) pairs, without values that are not numbers."""
        return [(series["metric"], float(series["value"][1]))
                for series in self.get("query", query=expression)["result"] if series["value"][1] != "NaN"]

    def firing(self):
        """Returns the summary of each firing alert, by alert name."""
        summaries = {}
        for alert in self.get("alerts")["alerts"]:
            if alert["state"] == "firing":
                summaries.setdefault(alert["labels"]["alertname"], []).append(alert["annotations"]["summary"])
        return summaries
