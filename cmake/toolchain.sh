# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Sourced by cmake/deps.sh: provides the compilers and interpreters of which the system has no recent enough
# version. They go into a private directory, whose `bin` this file puts first in PATH. Each has a conda
# environment of its own there, and only its commands are in `bin`, so that no build finds conda's libraries.

declare -gA ORBITMQ_MINIMUM=([gcc]=16 [cmake]=4.4 [python]=3.15 [go]=1.27 [java]=25 [maven]=3.10 [node]=26)
# conda-forge lags behind these two, so its older versions fetch them from their own registries.
ORBITMQ_GO_RELEASE=1.27.5
ORBITMQ_MAVEN_RELEASE=3.10.3

# The directory is outside the checkout, because installed programs load GCC's runtime from it.
if [ -z "${ORBITMQ_TOOLCHAIN-}" ]; then
  ORBITMQ_TOOLCHAIN=/opt/orbitmq-toolchain
  [ "$EUID" -eq 0 ] || [ -d "$ORBITMQ_TOOLCHAIN" ] || ORBITMQ_TOOLCHAIN=$HOME/.local/share/orbitmq-toolchain
fi

orbitmq_use_toolchain() {
  local bin=$ORBITMQ_TOOLCHAIN/bin
  [ -d "$bin" ] || return 0
  [[ $PATH == "$bin":* ]] || export PATH=$bin:$PATH
  hash -r
  [ ! -e "$bin/go" ] || unset GOROOT
  [ ! -e "$bin/java" ] || unset JAVA_HOME
}

# orbitmq_is_recent TOOL: whether PATH has at least the minimum version of the tool.
orbitmq_is_recent() {
  local text
  text=$(
    case $1 in
      gcc) c++ -dumpversion ;;
      python) python3 --version ;;
      go) GOTOOLCHAIN=local go version ;;
      java) javac --version ;;
      maven) mvn --batch-mode --version ;;
      *) "$1" --version ;;
    esac 2>/dev/null
  ) || return 1
  [[ $text =~ [0-9]+(\.[0-9]+)* ]] &&
    printf '%s\n' "${ORBITMQ_MINIMUM[$1]}" "${BASH_REMATCH[0]}" | sort --version-sort --check=quiet
}

# orbitmq_outdated_tools SET: prints the tools of a package set that are missing or too old, one per line.
orbitmq_outdated_tools() {
  local tool tools=(cmake python)
  [ "$1" != docs ] || return 0
  [ -n "${CXX-}" ] || tools+=(gcc) # CMake checks a compiler that the user has chosen.
  [[ $1 != all && $1 != platforms ]] || tools+=(go java maven node)
  for tool in "${tools[@]}"; do
    orbitmq_is_recent "$tool" || echo "$tool"
  done
}

# orbitmq_conda_install DIRECTORY PACKAGE...
orbitmq_conda_install() {
  PYTHONPATH=$(dirname "${BASH_SOURCE[0]}")/../test python3 -B -c '
import pathlib, sys
from harness.downloads import install_from_conda
install_from_conda(pathlib.Path(sys.argv[1]), *sys.argv[2:])' "$@"
}

orbitmq_link_commands() {
  ln -sf -t "$ORBITMQ_TOOLCHAIN/bin" "$@"
}

# orbitmq_wrap_command NAME PROGRAM OPTION
orbitmq_wrap_command() {
  printf '#!/bin/sh\nexec %q %q "$@"\n' "$2" "$3" >"$ORBITMQ_TOOLCHAIN/bin/$1" &&
    chmod +x "$ORBITMQ_TOOLCHAIN/bin/$1"
}

# orbitmq_gcc_specs DIRECTORY MULTIARCH
orbitmq_gcc_specs() {
  # conda's run path comes last, where `cmake --install` leaves an empty entry, the working directory, before
  # it. This one comes first.
  printf '*link:\n+ %%{!static:%%{!static-pie:-rpath %s}}\n\n' "$1/lib"
  # libstdc++.a was built for an old glibc, and refers to these functions only weakly.
  printf '*lib:\n+ %%{static:%s}\n\n' "$(printf ' -u pthread_%s' create join detach once key_create \
    {get,set}specific cond_{wait,signal,broadcast,destroy})"
  [ ! -d "/usr/lib/$2" ] || printf '*multilib:\n.:../lib:%s ;\n\n' "$2"
}

# orbitmq_provide_gcc DIRECTORY: makes conda's GCC build against the system's headers and libraries.
orbitmq_provide_gcc() {
  local machine triple internal name
  machine=$(uname -m)
  triple=$machine-conda-linux-gnu
  orbitmq_conda_install "$1" "gxx_impl_linux-${machine/x86_64/64}=${ORBITMQ_MINIMUM[gcc]}"
  # Programs find GCC's runtime through a run path to this directory, so no other library may be there.
  rm -rf "$1"/lib/{libz.*,libzstd.*} "${1:?}/$triple/sysroot"
  internal=$(dirname "$("$1/bin/$triple-gcc" -print-libgcc-file-name)")
  sed -i 's/%{!static:-rpath [^}]*}//' "$internal/specs"
  orbitmq_gcc_specs "$1" "$machine-linux-gnu" >"$internal/conda.specs"
  printf '"%s"\n' "--gcc-install-dir=$(realpath "$internal")" "-Wl,-rpath,$1/lib" \
    >"$ORBITMQ_TOOLCHAIN/clang.cfg"
  for name in gcc-ar gcc-nm gcc-ranlib gcov; do
    ln -sf "$1/bin/$triple-$name" "$ORBITMQ_TOOLCHAIN/bin/$name"
  done
  for name in cpp cc gcc g++ c++; do
    orbitmq_wrap_command "$name" "$1/bin/$triple-$name" --sysroot=/
  done
}

# orbitmq_provide_tool TOOL: needs `set -e`. The command that orbitmq_is_recent runs appears last, so an
# interrupted installation is repeated.
orbitmq_provide_tool() {
  local version=${ORBITMQ_MINIMUM[$1]} home goroot
  home=$ORBITMQ_TOOLCHAIN/tools/$1-$version
  case $1 in
    gcc) orbitmq_provide_gcc "$home" ;;
    cmake)
      orbitmq_conda_install "$home" "cmake=$version"
      # CMake also looks for libraries under its own prefix.
      rm -rf "$home"/{include,lib/cmake,lib/pkgconfig}
      orbitmq_link_commands "$home"/bin/{cpack,ctest,cmake}
      ;;
    python)
      orbitmq_conda_install "$home" "python=$version" pip
      orbitmq_link_commands "$home"/bin/{"python$version",python3}
      ;;
    go)
      orbitmq_conda_install "$home" go-nocgo
      goroot=$(cd / && GOTOOLCHAIN=go$ORBITMQ_GO_RELEASE GOMODCACHE=$home/modules GOFLAGS=-modcacherw \
        orbitmq_retry 3 env -u GOROOT "$home/bin/go" env GOROOT)
      orbitmq_link_commands "$goroot"/bin/{gofmt,go}
      ;;
    java)
      orbitmq_conda_install "$home" "openjdk=$version"
      orbitmq_link_commands "$home"/bin/{jar,java,keytool,javac}
      ;;
    maven)
      orbitmq_conda_install "$home" maven
      (cd / && JAVA_HOME=$home/lib/jvm orbitmq_retry 3 "$home/bin/mvn" --batch-mode --quiet \
        "-Dmaven.repo.local=$ORBITMQ_TOOLCHAIN/downloads/maven" dependency:copy "-DoutputDirectory=$home" \
        "-Dartifact=org.apache.maven:apache-maven:$ORBITMQ_MAVEN_RELEASE:tar.gz:bin")
      tar -C "$home" -xzf "$home/apache-maven-$ORBITMQ_MAVEN_RELEASE-bin.tar.gz"
      orbitmq_link_commands "$home/apache-maven-$ORBITMQ_MAVEN_RELEASE/bin/mvn"
      ;;
    node)
      orbitmq_conda_install "$home" "nodejs=$version"
      orbitmq_link_commands "$home"/bin/{npm,npx,node}
      ;;
  esac
}

# orbitmq_download_tools TOOL...: runs in a new shell, because `set -e` has no effect inside a condition.
orbitmq_download_tools() {
  local downloads=$ORBITMQ_TOOLCHAIN/downloads
  # shellcheck disable=SC2016 # The new shell expands these.
  ORBITMQ_TOOLCHAIN=$ORBITMQ_TOOLCHAIN CONDA_PKGS_DIRS=$downloads RATTLER_CACHE_DIR=$downloads bash -ec '
    umask 022
    . "$0"
    mkdir -p "$ORBITMQ_TOOLCHAIN"/{bin,tools}
    for tool; do echo "Installing $tool"; orbitmq_provide_tool "$tool"; done' \
    "$(dirname "${BASH_SOURCE[0]}")/deps.sh" "$@" && rm -rf "$downloads"
}

# orbitmq_adapt_clang: makes Debian's Clang use the standard library of the private GCC, if there is one.
orbitmq_adapt_clang() {
  local name option config=$ORBITMQ_TOOLCHAIN/clang.cfg
  for name in clang-22 clang++-22 clang-tidy-22; do
    [[ -e $config && -x /usr/bin/$name && ! -e $ORBITMQ_TOOLCHAIN/bin/$name ]] || continue
    option=--config=$config
    [ "$name" != clang-tidy-22 ] || option=--extra-arg=$option
    orbitmq_wrap_command "$name" "/usr/bin/$name" "$option" || return
  done
}

# orbitmq_provide_toolchain SET LOG: installs the outdated tools of a package set, and puts them in PATH.
orbitmq_provide_toolchain() {
  local tools
  mapfile -t tools < <(orbitmq_outdated_tools "$1")
  if [ "${#tools[@]}" -gt 0 ]; then
    echo "Missing or too old: ${tools[*]}. Recent versions go into $ORBITMQ_TOOLCHAIN."
    if ! orbitmq_with_progress Downloading "$2" orbitmq_download_tools "${tools[@]}"; then
      tail -n 30 "$2" >&2
      echo "error: could not install ${tools[*]} from conda-forge; see $2" >&2
      return 1
    fi
    orbitmq_use_toolchain
    mapfile -t tools < <(orbitmq_outdated_tools "$1")
    if [ "${#tools[@]}" -gt 0 ]; then
      echo "error: still missing or too old after the installation: ${tools[*]}" >&2
      return 1
    fi
  fi
  [[ $1 != all && $1 != platforms ]] || { orbitmq_adapt_clang && hash -r; }
}
