# SPDX-License-Identifier: Apache-2.0
"""Describes the third-party code in one architecture's artifacts as a CycloneDX 1.5 document."""

import collections
import json
import re
import time
import urllib.parse
import uuid

# The main licence of each library, by Debian source package without a version suffix. Debian's copyright
# files do not use SPDX names, and they also cover programs that are not bundled.
LICENCES = {
    "fmtlib": "MIT", "gcc": "GPL-3.0-or-later WITH GCC-exception-3.1", "gflags": "BSD-3-Clause",
    "glibc": "LGPL-2.1-or-later", "jemalloc": "BSD-2-Clause", "libdeflate": "MIT", "libevent": "BSD-3-Clause",
    "libuv1": "MIT", "libzstd": "BSD-3-Clause OR GPL-2.0-only", "lz4": "BSD-2-Clause", "nghttp2": "MIT",
    "node-chart.js": "MIT", "openssl": "Apache-2.0", "protozero": "BSD-2-Clause AND Apache-2.0",
    "raft": "LGPL-3.0-only WITH LGPL-3.0-linking-exception", "rapidjson": "MIT", "spdlog": "MIT",
    "tzdata": "LicenseRef-Public-Domain", "xxhash": "BSD-2-Clause", "yaml-cpp": "MIT", "zlib": "Zlib",
    # libcurl, and what Debian's build of it needs.
    "brotli": "MIT", "ca-certificates": "MPL-2.0", "curl": "curl", "cyrus-sasl2": "BSD-3-Clause-Attribution",
    "e2fsprogs": "MIT", "gnutls28": "LGPL-2.1-or-later", "keyutils": "LGPL-2.0-or-later", "krb5": "MIT",
    "libffi": "MIT", "libpsl": "MIT", "libssh2": "BSD-3-Clause", "libtasn1": "LGPL-2.1-or-later",
    "nghttp3": "MIT", "openldap": "OLDAP-2.8", "p11-kit": "BSD-3-Clause", "rtmpdump": "LGPL-2.1-or-later",
    **dict.fromkeys(("gmp", "libidn2", "libunistring", "nettle"), "LGPL-3.0-or-later OR GPL-2.0-or-later"),
}
BANNER = re.compile(r"/\*!\s+\* (\S+) v(\d\S*)\s.*?Released under the (\S+) License", re.S)

# Where a library came from. `project` is a key of LICENCES, and `purl` is the package URL.
Package = collections.namedtuple("Package", "name version project purl licence_file")


def library(name, version, purl, licence, artifacts):
    return {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl,
            "licenses": [licence],
            "properties": [{"name": "orbitmq:included-in", "value": artifact} for artifact in artifacts]}


def debian_package(record, licence_file, distro):
    """Returns the Package for a record in dpkg's format. `distro` is, for example, "debian-12"."""
    name, version = record["Package"], record["Version"]
    # Security advisories name the source package. The field is "NAME" or "NAME (VERSION)".
    source = re.findall(r"[^ ()]+", record.get("Source", name))
    qualifiers = urllib.parse.urlencode({"arch": record["Architecture"], "distro": distro,
                                         "upstream": "@".join(source)})
    purl = f"pkg:deb/{distro.split('-')[0]}/{urllib.parse.quote(name)}@{urllib.parse.quote(version, ':')}"
    return Package(name, version, re.sub(r"-\d+$", "", source[0]), f"{purl}?{qualifiers}", licence_file)


def conda_package(record, project, licence_file):
    """Returns the Package for a record from a conda-meta directory."""
    name, version = record["name"], record["version"]
    # Conda's clients write the field "channel" in different forms, but the URL ends in CHANNEL/SUBDIR/FILE.
    channel = record["url"].split("/")[-3]
    purl = f"pkg:conda/{name}@{version}?build={record['build']}&channel={channel}&subdir={record['subdir']}"
    return Package(name, version, project, purl, licence_file)


def packaged_library(package, artifacts):
    expression = LICENCES.get(package.project)
    unlisted = {"license": {"name": f"See third-party/{package.name}/copyright"}}
    return library(package.name, package.version, package.purl,
                   {"expression": expression} if expression else unlisted, artifacts)


def script_libraries(script, artifacts):
    """Returns a component for each library in a JavaScript bundle, which keeps their licence banners."""
    return [library(name.lower(), version, f"pkg:npm/{urllib.parse.quote(name.lower())}@{version}",
                    {"expression": licence}, artifacts)
            for name, version, licence in BANNER.findall(script.read_text("utf-8"))]


def document(version, timestamp, components):
    body = {
        "metadata": {"timestamp": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(timestamp)),
                     "component": {"type": "application", "bom-ref": "orbitmq", "name": "orbitmq",
                                   "version": version, "licenses": [{"expression": "Apache-2.0"}]}},
        "components": components,
        "dependencies": [{"ref": "orbitmq", "dependsOn": [entry["bom-ref"] for entry in components]}],
    }
    # A random serial number would make each build differ.
    serial = uuid.uuid5(uuid.NAMESPACE_OID, json.dumps(body))
    header = {"bomFormat": "CycloneDX", "specVersion": "1.5", "serialNumber": serial.urn, "version": 1}
    return json.dumps(header | body, indent=2) + "\n"
