# SPDX-License-Identifier: Apache-2.0
"""The SDK as a package for Conan 2: `conan create . --build=missing`. Needs CMake 3.25 and pkg-config."""

import os
import re

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.cmake import CMake, CMakeDeps, CMakeToolchain, cmake_layout
from conan.tools.files import copy, load, rm, rmdir
from conan.tools.gnu import PkgConfigDeps


class OrbitmqRecipe(ConanFile):
    """Builds only the SDK: liborbitmq.a, or liborbitmq.so with shared=True."""

    name = "orbitmq"
    description = "C++20 client library for RocketMQ brokers (OrbitMQ's SDK)"
    license = "Apache-2.0"
    package_type = "library"
    settings = "os", "compiler", "build_type", "arch"
    options = {"shared": [True, False]}
    default_options = {"shared": False}
    exports_sources = "CMakeLists.txt", "LICENSE", "cmake/*", "common/*", "remoting/*", "client/*"
    test_package_folder = "distribution/conan/test_package"

    def set_version(self):
        """Reads the version from CMakeLists.txt."""
        text = load(self, os.path.join(self.recipe_folder, "CMakeLists.txt"))
        self.version = re.search(r"project\(OrbitMQ VERSION ([0-9.]+)", text)[1]

    def validate(self):
        """Rejects unsupported platforms."""
        if self.settings.os != "Linux":
            raise ConanInvalidConfiguration("this recipe supports only Linux; on macOS, build with CMake")

    def requirements(self):
        """Declares the link dependencies. Their headers are not exposed to applications."""
        self.requires("libdeflate/[>=1.14 <2]")
        self.requires("libevent/2.1.12")
        self.requires("lz4/[>=1.9.4 <2]")
        self.requires("openssl/[>=3 <4]")
        self.requires("rapidjson/cci.20230929")
        self.requires("zlib/[>=1.2.13 <2]")
        self.requires("zstd/[>=1.5 <2]")

    def layout(self):
        """Uses the standard CMake layout."""
        cmake_layout(self)

    def generate(self):
        """Generates the files for the project's find_package and pkg-config calls."""
        toolchain = CMakeToolchain(self)
        toolchain.cache_variables["ORBITMQ_SDK_ONLY"] = True
        toolchain.generate()
        CMakeDeps(self).generate()
        PkgConfigDeps(self).generate()

    def build(self):
        """Builds both libraries, which share their object files."""
        cmake = CMake(self)
        cmake.configure()
        cmake.build(target="sdk")

    def package(self):
        """Packages only the requested library. Conan generates its own CMake and pkg-config files."""
        CMake(self).install(component="sdk")
        copy(self, "LICENSE", self.source_folder, os.path.join(self.package_folder, "licenses"))
        rm(self, "*.a" if self.options.shared else "*.so*", os.path.join(self.package_folder, "lib"))
        for folder in ("lib/cmake", "lib/pkgconfig", "share"):
            rmdir(self, os.path.join(self.package_folder, folder))

    def package_info(self):
        """Uses the same package and target names as a plain installation."""
        self.cpp_info.libs = ["orbitmq"]
        self.cpp_info.system_libs = ["pthread"]
        if self.settings.get_safe("compiler.libcxx") == "libc++":
            self.cpp_info.defines = ["ORBITMQ_USES_LIBCXX"]
        self.cpp_info.set_property("cmake_file_name", "OrbitMQ")
        self.cpp_info.set_property("cmake_target_name", "OrbitMQ::client")
        self.cpp_info.set_property("pkg_config_name", "orbitmq-client")
