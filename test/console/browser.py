# SPDX-License-Identifier: Apache-2.0
"""Drives the console in headless Chromium, the way a person would: by labels and button texts."""

import functools
import os
import pathlib
import shutil
import subprocess
import time
import zipfile

from selenium import webdriver
from selenium.common.exceptions import WebDriverException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.support.select import Select

import harness

# Debian has no axe-core. Its makers publish it in this jar.
AXE_ARTIFACT = "com.deque.html.axe-core:selenium:4.10.1"
# A page that is still rendering makes the driver fail in many ways.
eventually = functools.partial(harness.eventually, tolerated=[WebDriverException], interval=0.1)


def fetch_axe(directory):
    """Returns the source of axe-core, which is downloaded on first use."""
    jar = pathlib.Path(directory, "-".join(AXE_ARTIFACT.split(":")[1:]) + ".jar")
    for pause in (0, 5, 15):
        if not jar.exists():
            time.sleep(pause)
            subprocess.run(
                [
                    "mvn",
                    "-B",
                    "-q",
                    "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy",
                    f"-Dartifact={AXE_ARTIFACT}",
                    f"-DoutputDirectory={directory}",
                ],
                check=False,
            )
    with zipfile.ZipFile(jar) as archive:
        return archive.read("axe.min.js").decode()


class Browser:
    def __init__(self, url, workdir, axe):
        self.url, self.axe, self.downloads = url, axe, pathlib.Path(workdir, "downloads")
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in (
            "headless",
            "disable-gpu",
            "disable-quic",
            "no-first-run",
            "disable-background-networking",
            "disable-component-update",
            "disable-sync",
            "no-proxy-server",
            "disable-dev-shm-usage",
            "hide-scrollbars",
            "lang=en-US",
            f"user-data-dir={workdir}/profile",
            *(["no-sandbox"] if os.geteuid() == 0 else []),
        ):
            options.add_argument("--" + flag)
        options.add_experimental_option("prefs", {"download.default_directory": str(self.downloads)})
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        options.ignore_local_proxy_environment_variables()
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        self.run = self.driver.execute_script
        self.resize(1360, 900)

    def close(self):
        self.driver.quit()

    def resize(self, width, height):
        self.size = width, height
        self.driver.execute_cdp_cmd(
            "Emulation.setDeviceMetricsOverride",
            {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False},
        )

    def open(self, path):
        self.driver.get(self.url + path)
        self.await_loaded()

    def await_loaded(self):
        def loaded():
            assert self.run("return document.querySelector('h1') && !document.querySelector('[aria-busy]')")

        eventually(loaded)

    def text(self):
        """Returns the text of the open dialog, or else of the page."""
        return self.run("return (document.querySelector('dialog') ?? document.body).innerText")

    def expect(self, *texts, absent=()):
        def check():
            shown = self.text()
            assert all(text in shown for text in texts), f"expected {texts} in:\n{shown[:3000]}"
            assert not any(text in shown for text in absent), f"did not expect {absent} in:\n{shown[:3000]}"

        eventually(check)

    def find(self, selector, text, row=""):
        """Finds an element by its text, in the open dialog if there is one, and in a row with `row`."""
        element = self.run(
            """
            const [selector, text, row] = arguments;
            const scope = document.querySelector('dialog') ?? document;
            return [...scope.querySelectorAll(selector)].find((one) =>
              one.checkVisibility() && !one.disabled && one.textContent.trim().startsWith(text) &&
              (!row || one.closest('tr')?.textContent.includes(row))) ?? null""",
            selector,
            text,
            row,
        )
        assert element, f"no {selector} '{text}' {row} in:\n{self.text()[:3000]}"
        return element

    def click(self, text, row="", selector="button, a"):
        eventually(lambda: self.find(selector, text, row).click())

    def fill(self, values):
        for label, value in values.items():
            name = eventually(lambda label=label: self.find("label", label).get_attribute("for"))
            control = self.driver.find_element(By.ID, name)
            if control.tag_name == "select":
                Select(control).select_by_visible_text(value)
            elif isinstance(value, bool):
                if control.is_selected() != value:
                    control.click()
            else:
                control.clear()
                control.send_keys(value)

    def preview(self, button, values=None, row=""):
        """Opens a change, fills in its form, and returns the command that the preview shows."""
        self.click(button, row, "main button")
        if values is not None:
            self.fill(values)
            self.click("Preview")
        self.expect("This will ", "The same with mqadmin")
        return self.find("pre", "mqadmin ").text

    def confirm(self, *expected):
        """Applies the previewed change. `expected` are texts of its result, which then stays open."""
        self.click("", selector="footer button:last-child")
        if expected:
            self.expect(*expected)
            self.click("Close")

        def closed():
            assert not self.run("return document.querySelector('dialog')"), self.text()

        eventually(closed)

    def change(self, button, values=None, row="", result=()):
        self.preview(button, values, row)
        self.confirm(*result)

    def set_theme(self, theme):
        self.run(
            "if (document.documentElement.dataset.theme !== arguments[0]) "
            "document.dispatchEvent(new Event('toggletheme'))",
            theme,
        )

    def accessibility_violations(self, rules=None):
        """Returns the serious and critical violations of all rules, or of the named ones."""
        if not self.run("return Boolean(window.axe)"):
            self.run(self.axe)
        return self.driver.execute_async_script(
            """
            const [rules, done] = arguments;
            const options = {resultTypes: ['violations'], preload: false, ...(rules && {runOnly: rules})};
            axe.run(document.querySelector('dialog') ?? document, options).then(({violations}) => done(
              violations.filter(({impact}) => ['serious', 'critical'].includes(impact))
                .map(({id, nodes}) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`)),
              (error) => done([String(error)]))""",
            rules,
        )

    def errors(self):
        """Returns the errors and warnings in the browser's console since the last call."""
        return [
            entry["message"]
            for entry in self.driver.get_log("browser")
            if entry["level"] in ("SEVERE", "WARNING")
        ]

    def screenshot(self, path):
        self.run("document.getElementById('toasts').replaceChildren()")
        width, height = self.size
        if not self.run("return document.querySelector('dialog') !== null"):
            self.resize(
                width, min(1450, max(height, self.run("return document.documentElement.scrollHeight")))
            )
        time.sleep(0.3)  # The charts redraw after a resize.
        self.driver.save_screenshot(str(path))
        self.resize(width, height)
