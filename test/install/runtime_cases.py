# SPDX-License-Identifier: Apache-2.0
"""The cases of release_test.py for the C++ runtime that the tarball and the image bundle."""

import json
import os
import pathlib
import re
import sys

from containers import DISTRIBUTION, run

sys.path.append(str(DISTRIBUTION / "release"))

import cxx_runtime  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
SONAMES = ("libstdc++.so.6", "libgcc_s.so.1")


def symbols(library):
    return run("nm", "--dynamic", "--just-symbols", library)


def bundled_runtime_is_the_compilers(fixture):
    components = json.loads(fixture.sbom.read_text())["components"]
    for soname, (path, package) in cxx_runtime.of_build(fixture.build).items():
        component, = (entry for entry in components if entry["purl"] == package.purl)
        assert component["licenses"] == [{"expression": "GPL-3.0-or-later WITH GCC-exception-3.1"}]
        assert [entry["value"] for entry in component["properties"]] == ["tarball", "image", "deb"]
        for prefix in (fixture.prefix, fixture.image.root / "usr"):
            copy = prefix / "lib/orbitmq/runtime" / soname
            assert symbols(copy) == symbols(path)
            assert ".debug_info" not in run("readelf", "--sections", copy)
            licence = prefix / "share/doc/OrbitMQ/third-party" / package.name / "copyright"
            assert "RUNTIME LIBRARY EXCEPTION" in licence.read_text().upper()


def compiler_with(directory, libraries):
    """Returns the command of a stand-in for a compiler that has these libraries in `directory`/lib."""
    (directory / "lib").mkdir(parents=True)
    for name, target in libraries.items():
        (directory / "lib" / name).symlink_to(target)
    return ["sh", "-c", f"name=${{0#*=}}; ls {directory}/lib/$name 2>/dev/null || echo $name"]


def expect_exit(message, function, *args):
    try:
        function(*args)
    except SystemExit as error:
        assert message in str(error), error
    else:
        raise AssertionError(f"no error that contains '{message}'")


def runtime_of_a_debian_compiler_is_identified(fixture):
    architecture = run("dpkg", "--print-architecture").strip()
    files = run("dpkg-query", "--listfiles", f"libstdc++6:{architecture}", f"libgcc-s1:{architecture}")
    compiler = compiler_with(fixture.scratch / "debian-gcc", {
        "libstdc++.so": re.search(r"(?m)^.*/libstdc\+\+\.so\.6\.[\d.]+$", files)[0],
        "libgcc_s.so.1": re.search(r"(?m)^.*/libgcc_s\.so\.1$", files)[0]})
    packages = [library.package for library in cxx_runtime.of_compiler(compiler).values()]
    assert [package.name for package in packages] == ["libstdc++6", "libgcc-s1"], packages
    for package in packages:
        assert package.project == "gcc" and package.purl.startswith("pkg:deb/debian/"), package
        assert os.path.getsize(package.licence_file) > 0


def runtime_of_unknown_origin_is_rejected(fixture):
    prefix = fixture.scratch / "own-gcc"
    expect_exit("has no libstdc++.so", cxx_runtime.of_compiler, compiler_with(prefix / "empty", {}))
    compiler = compiler_with(prefix, {"libstdc++.so": "libstdc++.so.6"})
    (prefix / "lib/libstdc++.so.6").touch()
    expect_exit("belongs to no Debian or conda package", cxx_runtime.of_compiler, compiler)
    (prefix / "conda-meta").mkdir()
    (prefix / "conda-meta/libstdcxx.json").write_text('{"files": ["lib/libstdc++.so.6"]}')
    expect_exit("lacks GCC's licence", cxx_runtime.of_compiler, compiler)


def debian_compiler_links_the_sdk_with_the_bundled_runtime(fixture):
    library, program = fixture.prefix / "lib", fixture.scratch / "old-application"
    runtime = library / "orbitmq/runtime"
    for package in ("orbitmq-client", "orbitmq-client-static"):
        flags = run("pkg-config", "--cflags", "--libs", library / f"pkgconfig/{package}.pc").split()
        run(HERE / "stock_runtime.sh", "g++", "-std=c++20", HERE / "consumer/own_names.cc", *flags,
            runtime / "libstdc++.so.6", f"-Wl,-rpath,{library}:{runtime}", "-o", program)
        run(HERE / "stock_runtime.sh", program)


CASES = (bundled_runtime_is_the_compilers, runtime_of_a_debian_compiler_is_identified,
         runtime_of_unknown_origin_is_rejected, debian_compiler_links_the_sdk_with_the_bundled_runtime)
