# SPDX-License-Identifier: Apache-2.0
"""Translates a pod's manifest into containers, variables and volumes, as a kubelet does."""

import base64
import os
import pathlib
import re
import shutil
import tempfile

from containers import Spec, fetch


def contents(source):
    """Returns the text of each key of a Secret or ConfigMap."""
    if source["kind"] == "ConfigMap":
        return source["data"]
    return {key: base64.b64decode(value).decode() for key, value in source["data"].items()}


def resolver_options(namespace):
    return f"search {namespace}.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n"


class Pod:
    """`find(kind, name)` returns an object of the pod's namespace, or None. Files go under `scratch`."""

    def __init__(self, manifest, find, scratch, image):
        self.metadata, self.spec = manifest["metadata"], manifest["spec"]
        self.name, (self.main,) = self.metadata["name"], self.spec["containers"]
        self.hook = self.main["lifecycle"]["preStop"]["exec"]["command"] if "lifecycle" in self.main else None
        self.directory = scratch / "pods" / self.name
        self._find, self._scratch, self._image, self._projected = find, scratch, image, {}

    def specs(self):
        """Prepares the volumes. Returns the Specs of the init containers and then of the main container."""
        self.update_files()
        volumes = {volume["name"]: self._volume(volume) for volume in self.spec["volumes"]}
        return [self._container(container, volumes)
                for container in (*self.spec.get("initContainers", []), self.main)]

    def passes(self, probe, address):
        if probe not in self.main:
            return True
        get = self.main[probe]["httpGet"]
        port, = (port["containerPort"] for port in self.main["ports"] if port["name"] == get["port"])
        return fetch(f"{address}:{port}{get['path']}", get.get("scheme", "HTTP").lower()) is not None

    def update_files(self):
        """Updates the volumes of Secrets and the downward API. That of a deleted Secret keeps its files."""
        for volume in self.spec["volumes"]:
            if source := volume.get("downwardAPI"):
                files = {item["path"]: self._field(item["fieldRef"]) for item in source["items"]}
            elif (source := volume.get("secret")) and (found := self._find("Secret", source["secretName"])):
                files = contents(found)
                if "items" in source:
                    files = {item["path"]: files[item["key"]] for item in source["items"]}
            else:
                continue
            if files != self._projected.get(volume["name"]):
                self._project(self.directory / volume["name"], files, source.get("defaultMode", 0o644))
                self._projected[volume["name"]] = files

    def _field(self, reference):
        section, key = re.fullmatch(r"metadata\.(\w+)\['(.*)'\]", reference["fieldPath"]).groups()
        return self.metadata[section][key]

    def _project(self, directory, files, mode):
        """The files are links through `..data`, so the servers must notice when only that link changes."""
        directory.mkdir(parents=True, exist_ok=True)
        previous = list(directory.glob("..version*"))
        version = pathlib.Path(tempfile.mkdtemp(prefix="..version", dir=directory))
        self._give_to_group(version, 0o755)
        for name, text in files.items():
            (version / name).write_text(text)
            self._give_to_group(version / name, mode | 0o440)
            if not (directory / name).is_symlink():
                (directory / name).symlink_to(f"..data/{name}")
        (directory / "..next").symlink_to(version.name)
        (directory / "..next").rename(directory / "..data")
        for path in previous:
            shutil.rmtree(path)

    def _give_to_group(self, path, mode):
        os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
        path.chmod(mode)

    def _volume(self, volume):
        if "persistentVolumeClaim" not in volume:
            return self.directory / volume["name"]
        claim = self._find("PersistentVolumeClaim", volume["persistentVolumeClaim"]["claimName"])
        directory = self._scratch / "volumes" / claim["spec"]["volumeName"]
        (directory / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
        self._give_to_group(directory, 0o2775)
        return directory

    def _variables(self, container):
        values = {}
        for entry in container.get("env", []):
            if "value" in entry:
                value = re.sub(r"\$\((\w+)\)", lambda match: values[match[1]], entry["value"])
            elif secret := entry["valueFrom"].get("secretKeyRef"):
                value = contents(self._find("Secret", secret["name"]))[secret["key"]]
            elif setting := entry["valueFrom"].get("configMapKeyRef"):
                value = contents(self._find("ConfigMap", setting["name"]))[setting["key"]]
            else:
                value = self._field(entry["valueFrom"]["fieldRef"])
            values[entry["name"]] = value
        return values

    def _container(self, container, volumes):
        assert container["image"] == self._image.tag, container["image"]
        namespace, subdomain = self.metadata["namespace"], self.spec.get("subdomain")
        return Spec(
            dns_name=f"{self.name}.{subdomain}.{namespace}.svc.cluster.local" if subdomain else self.name,
            command=container["command"], environment=self._variables(container), directory=self.directory,
            mounts=[(volumes[mount["name"]], mount["mountPath"], "ro" if mount.get("readOnly") else "rw")
                    for mount in container.get("volumeMounts", [])],
            user="{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"]),
            stop_seconds=self.spec.get("terminationGracePeriodSeconds", 30),
            resolver_options=resolver_options(namespace),
            hosts="".join(f"{alias['ip']} {' '.join(alias['hostnames'])}\n"
                          for alias in self.spec.get("hostAliases", [])))
