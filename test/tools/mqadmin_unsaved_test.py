#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests doctor's warnings about run-time settings that a restart would undo.

The NameServer has no configuration file, and the broker and the controller have one. Each case builds on the
previous ones.

usage: mqadmin_unsaved_test.py BIN_DIR [CASE...]
"""

import json
import os
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import main
from harness import case
from mqadmin_controller_test import ControllerFixture

VARIABLE = "ORBITMQ_SET_DELETE_WHEN"


class UnsavedFixture(ControllerFixture):
    def __init__(self, binaries, workdir):
        super().__init__(binaries, workdir)
        self.config = self.workdir / "broker.conf"
        self.config.write_text("defaultQueryMaxNum = 48\n")

    def start(self):
        self.start_controller()
        self.start_namesrv()
        self.start_replica(1)

    def launch(self, key, program, *args):
        if program != "mqbroker":
            return super().launch(key, program, *args, "--set=notifyBrokerRoleChanged=true")
        os.environ[VARIABLE] = "03"
        try:
            return super().launch(key, program, *args, "-c", self.config, "--set=traceOn=true")
        finally:
            del os.environ[VARIABLE]

    def update_broker(self, key, value):
        return self.run("updateBrokerConfig", "-b", self.addresses[1], "-k", key, "-v", value).stderr

    def warnings(self):
        """Returns the findings about restarts, as lines of text."""
        rows = json.loads(self.call("doctor", "--json").stdout)["findings"]
        return [f"{row['severity']} {row['where']}: {row['finding']}; {row['remedy']}" for row in rows
                if "will be lost" in row["finding"] or "may fail to restart" in row["finding"]]

    def expect_warning(self, *parts):
        warnings = self.warnings()
        assert len(warnings) == 1 and warnings[0].startswith("warning "), warnings
        assert all(part in warnings[0] for part in parts), warnings


@case
def saved_changes_are_not_reported(fixture):
    assert fixture.warnings() == []
    fixture.update_broker("defaultQueryMaxNum", 96)
    fixture.run("updateControllerConfig", "-k", "enableElectUncleanMaster", "-v", "TRUE")
    assert fixture.warnings() == []


@case
def server_without_a_file_is_reported_until_the_change_is_undone(fixture):
    fixture.run("updateNamesrvConfig", "-k", "orderMessageEnable", "-v", "true")
    fixture.expect_warning(fixture.namesrv, "orderMessageEnable=true", "sets it to 'false'",
                           "no configuration file")
    fixture.run("updateNamesrvConfig", "-k", "orderMessageEnable", "-v", "false")
    assert fixture.warnings() == []


@case
def overrides_are_named(fixture):
    for key, value, before, origin in (("deleteWhen", "05", "03", VARIABLE),
                                       ("traceOn", "false", "true", "--set")):
        assert f"change the value in {origin} " in fixture.update_broker(key, value)
        fixture.expect_warning(fixture.addresses[1], f"{key}={value}", f"sets it to '{before}'",
                               f"change the value in {origin} ")
        assert fixture.update_broker(key, before) == ""
    fixture.run("updateControllerConfig", "-k", "notifyBrokerRoleChanged", "-v", "false")
    fixture.expect_warning(fixture.controller, "notifyBrokerRoleChanged=false", "change the value in --set ")
    fixture.run("updateControllerConfig", "-k", "notifyBrokerRoleChanged", "-v", "true")
    assert fixture.warnings() == []


@case
def reverted_file_is_reported_until_it_is_edited(fixture):
    for text, restart_value in (("defaultQueryMaxNum = 48\n", "48"), ("", "32")):
        fixture.config.write_text(text)
        fixture.expect_warning("defaultQueryMaxNum=96", f"sets it to '{restart_value}'",
                               f" in {fixture.config};")
    fixture.config.write_text("defaultQueryMaxNum = soon\n")
    fixture.expect_warning("may fail to restart", "broker.conf:1: defaultQueryMaxNum")
    fixture.config.write_text("defaultQueryMaxNum : 96\n")
    assert fixture.warnings() == []


@case
def defaults_of_controller_mode_are_considered(fixture):
    before = fixture.config.read_text()
    fixture.update_broker("allAckInSyncStateSet", "false")
    assert fixture.warnings() == []
    fixture.config.write_text(before)
    fixture.expect_warning("allAckInSyncStateSet=false", "sets it to 'true'")


if __name__ == "__main__":
    sys.exit(main(UnsavedFixture))
