# SPDX-License-Identifier: Apache-2.0
"""The automatically checked rules of docs/internals/style.md. Each takes a Tree and yields Violations."""

import ast
import collections
import re

import cxx_text
from standard_names import DECLARED_BY
from tree import CODE_ENDINGS, PRODUCT_MODULES, Layering, is_code, is_cxx, matches

Violation = collections.namedtuple("Violation", "rule path line text")

FOLDER_FILES_MAX = 40
FILE_LINES_MAX = 600
CLASS_MEMBERS_MAX = 32
FUNCTION_LINES_MAX = 70
LINE_COLUMNS_MAX = 110

RULES = []


def rule(function):
    """Registers a rule; its name is the function's name with dashes."""
    def run(tree):
        name = run.rule_name
        return [Violation(name, path, line, text) for path, line, text in function(tree)]
    run.rule_name = function.__name__.replace("_", "-")
    run.__doc__ = function.__doc__
    RULES.append(run)
    return run


def grep(tree, paths, pattern, code_only=True):
    """Yields every match of a pattern as (path, line number, match)."""
    regex = re.compile(pattern)
    for path in paths:
        text = tree.code(path) if code_only and is_cxx(path) else tree.files[path]
        for number, line in enumerate(text.split("\n"), 1):
            match = regex.search(line)
            if match:
                yield path, number, match


def module_of(path):
    """Returns the top-level folder of a path."""
    return path.split("/", 1)[0]


def folder_of(path):
    return path.rpartition("/")[0]


def production(tree):
    """Returns the C++ files that must access the OS through Env: the product modules and the simulator."""
    return [path for path in tree.cxx() if module_of(path) in PRODUCT_MODULES or path.startswith("test/sim/")]


def includes(tree, path):
    """Yields the includes of a file as (line number, name, is quoted)."""
    for number, line in enumerate(tree.files[path].split("\n"), 1):
        match = re.match(r'\s*#\s*include\s*([<"])([^>"]+)[>"]', line)
        if match:
            yield number, match.group(2), match.group(1) == '"'


# ---- structure

@rule
def include_edges(tree):
    """A file includes only what layering.table allows, using paths relative to the root."""
    sections = tree.layering.sections
    for path in tree.cxx():
        module = module_of(path)
        own = folder_of(path) if module in PRODUCT_MODULES else module
        allowed = {own, *sections["modules"].get(module, []), *tree.layering.reachable(own),
                   *sections["files"].get(path, [])}
        for number, name, quoted in includes(tree, path):
            target = tree.resolve(name)
            if target is None:
                if quoted:
                    yield path, number, f'"{name}" is not a project file (use its path from the root)'
                continue
            public = name in tree.public_headers
            other = module_of(target)
            if other == module and module in PRODUCT_MODULES:
                other = own if public else folder_of(target)
            if "/include/orbitmq/" in path and not public:
                yield path, number, f'a public header includes "{name}"; it may include only std and orbitmq/'
            elif other not in allowed and not (public and "public" in allowed):
                yield path, number, f'{own} includes "{name}"; allowed: {" ".join(sorted(allowed))}'


def product_folders(tree):
    """Maps each product folder to its C++ files, excluding public headers."""
    folders = collections.defaultdict(list)
    for path in tree.cxx():
        if module_of(path) in PRODUCT_MODULES and path not in tree.public_headers.values():
            folders[folder_of(path)].append(path)
    return folders


@rule
def source_folders(tree):
    """Every product folder has a row in layering.table and at most 40 files."""
    for folder, paths in product_folders(tree).items():
        if folder not in tree.layering.sections["folders"]:
            yield paths[0], 1, f"add {folder} to [folders] in test/lint/layering.table"
        if len(paths) > FOLDER_FILES_MAX:
            yield paths[0], 1, f"{folder} has {len(paths)} files, at most {FOLDER_FILES_MAX}; split it"


@rule
def folder_graph(tree):
    """The folder graph is acyclic, and no feature depends on another."""
    path = "test/lint/layering.table"
    layering = Layering(tree.files.get(path, ""))
    cycle = [folder for folder in layering.sections["folders"] if folder in layering.reachable(folder)]
    if cycle:
        yield path, 1, "these folders depend on themselves: " + " ".join(cycle)
    for features in layering.sections["features"].values():
        for feature in features:
            for other in sorted(layering.reachable(feature) & set(features) - {feature}):
                yield path, 1, f"{feature} depends on {other}; move the shared code to a folder below both"


@rule
def mirrored_tests(tree):
    """A folder below test/<module> is named after the product folder that it tests."""
    for path in tree.cxx():
        mirrored = folder_of(path).removeprefix("test/")
        if module_of(path) == "test" and module_of(mirrored) in PRODUCT_MODULES and "/" in mirrored:
            if mirrored not in tree.layering.sections["folders"]:
                yield path, 1, f"there is no product folder {mirrored}"


@rule
def simulation_stays_in_tests(tree):
    """Nothing outside test/ includes a test file."""
    for path in tree.cxx():
        if module_of(path) != "test":
            for number, name, _ in includes(tree, path):
                if name.startswith("test/"):
                    yield path, number, f'"{name}" is test code'


@rule
def admin_library_prints_nothing(tree):
    """tools/admin includes no stream or stdio header. The layering table keeps tools/mqadmin out of it."""
    for path in tree.cxx():
        if path.startswith("tools/admin/"):
            for number, name, _ in includes(tree, path):
                if name in ("iostream", "istream", "ostream", "iosfwd", "cstdio", "stdio.h"):
                    yield path, number, f"<{name}> is not allowed here; return data or call AdminObserver"


@rule
def tools_json(tree):
    """The tools write JSON only with tools::Json (decision 0009)."""
    paths = [path for path in tree.cxx() if module_of(path) == "tools"]
    for path, number, match in grep(tree, paths, r"\b(JsonWriter|AppendJsonString)\b"):
        yield path, number, f"`{match.group()}` is for the wire; use Json from tools/json/json_value.h"


@rule
def namesrv_reads(tree):
    """Routes, cluster views and topic lists come from RouteResolver, which compares the NameServers."""
    allowed = sum(tree.layering.sections["namesrv-readers"].values(), [])
    paths = [path for path in tree.cxx() if module_of(path) != "test" and not matches(path, allowed)]
    names = ("kGetRouteinfoByTopic|kGetBrokerClusterInfo|kGetBrokerMemberGroup|"
             "kGetAllTopicListFromNameserver|GetRoute|GetClusterInfo|QueryNameserver")
    for path, number, match in grep(tree, paths, rf"\b({names})\b"):
        yield path, number, f"`{match.group()}` trusts a single NameServer; use net::RouteResolver"


@rule
def third_party_includes(tree):
    """A library's headers are included only by the files that wrap it."""
    for path in tree.cxx():
        for number, name, _ in includes(tree, path):
            for prefix, patterns in tree.layering.sections["libraries"].items():
                if not name.startswith(prefix):
                    continue
                public = "/include/orbitmq/" in path
                if public or not (matches(path, patterns) or module_of(path) == "test"):
                    yield path, number, f"<{name}> is allowed only in: {' '.join(patterns)}"


@rule
def include_cycles(tree):
    """No header includes itself, directly or indirectly."""
    edges = {path: [target for _, name, _ in includes(tree, path) if (target := tree.resolve(name))]
             for path in tree.cxx()}
    state = {}

    def visit(path, trail):
        state[path] = "open"
        for target in edges.get(path, []):
            if state.get(target) == "open":
                yield target, 1, "include cycle: " + " -> ".join([*trail[trail.index(target):], target])
            elif target not in state:
                yield from visit(target, [*trail, target])
        state[path] = "done"

    for path in edges:
        if path not in state:
            yield from visit(path, [path])


@rule
def own_header_first(tree):
    """x.cc includes x.h first, which proves that the header is self-contained."""
    for path in tree.cxx():
        header = path[:-3] + ".h"
        if path.endswith(".cc") and header in tree.files:
            first = next(includes(tree, path), None)
            if first is None or tree.resolve(first[1]) != header:
                yield path, first[0] if first else 1, f'the first include must be "{header}"'


@rule
def pragma_once(tree):
    """Every header has #pragma once."""
    for path in tree.cxx():
        if path.endswith(".h") and not re.search(r"^#pragma once$", tree.files[path], re.MULTILINE):
            yield path, 1, "missing `#pragma once`"


@rule
def standard_includes(tree):
    """A file includes the standard headers that it uses, directly or through project headers."""
    included = {}

    def all_includes(path):
        if path not in included:
            found = included[path] = set()
            for _, name, _ in includes(tree, path):
                found |= all_includes(target) if (target := tree.resolve(name)) else {name}
        return included[path]

    for path in tree.cxx():
        for header in sorted(DECLARED_BY.keys() - all_includes(path)):
            use = next(grep(tree, [path], rf"\bstd::({DECLARED_BY[header]})\b"), None)
            if use:
                yield path, use[1], f"{use[2][0]} needs #include <{header}>"


@rule
def light_headers(tree):
    """Headers stay cheap to include, except those that must provide what rocketmq-client-cpp's do."""
    for path in tree.cxx():
        if path.endswith(".h") and not path.startswith("client/cpp/include/"):
            for number, name, _ in includes(tree, path):
                if name in ("iostream", "regex", "fstream", "sstream", "filesystem"):
                    yield path, number, f"<{name}> is too expensive to include in a header"


@rule
def registered_sources(tree):
    """Every .cc file is listed in a CMakeLists.txt; an unlisted test would never run."""
    lists = {path: set(re.findall(r"[\w./${}+-]+\.cc\b", text)) for path, text in tree.files.items()
             if path.endswith("CMakeLists.txt")}
    for path in tree.cxx():
        if not path.endswith(".cc"):
            continue
        found = False
        for list_path, listed in lists.items():
            folder = list_path[:-len("CMakeLists.txt")]
            names = {f"${{PROJECT_SOURCE_DIR}}/{path}", f"${{CMAKE_SOURCE_DIR}}/{path}"}
            if path.startswith(folder):
                relative = path[len(folder):]
                names |= {relative, f"${{CMAKE_CURRENT_SOURCE_DIR}}/{relative}"}
            found = found or bool(names & listed)
        if not found:
            kind = "test is never built or run" if path.endswith("_test.cc") else "source is never built"
            yield path, 1, f"not listed in any CMakeLists.txt, so this {kind}"


@rule
def no_globbing(tree):
    """Sources are listed, never globbed."""
    # Recipes for package managers have no sources.
    paths = [path for path in tree.files
             if path.endswith(("CMakeLists.txt", ".cmake")) and not path.startswith("distribution/")]
    for path, number, _ in grep(tree, paths, r"^[^#]*\bfile\s*\(\s*GLOB", code_only=False):
        yield path, number, "list the files instead of globbing"


@rule
def packages_listed(tree):
    """Every CMake dependency is installed by cmake/deps.sh and listed in docs/internals/dependencies.md."""
    known = tree.layering.sections["packages"]
    pattern = r"^\s*(?:find_package\s*\(\s*(\w+)|pkg_check_modules\s*\(([^)]*)\))"
    paths = [path for path in tree.files
             if path.endswith(("CMakeLists.txt", ".cmake")) and not path.startswith("test/install/consumer/")]
    keywords = ("REQUIRED", "QUIET", "IMPORTED_TARGET", "GLOBAL")
    for path, number, match in grep(tree, paths, pattern, code_only=False):
        names = [match.group(1)] if match.group(1) else \
            [name for name in match.group(2).split()[1:] if name not in keywords]
        for name in names:
            package = known.get(name, [""])[0]
            if not package:
                yield path, number, f"{name} is missing from [packages] in test/lint/layering.table"
            elif package != "-":
                for other in ("cmake/deps.sh", "docs/internals/dependencies.md"):
                    if package not in tree.files.get(other, ""):
                        yield path, number, f"{package} is missing from {other}"


# ---- sizes

@rule
def file_length(tree):
    """A file has at most 600 lines."""
    for path, text in tree.files.items():
        count = text.count("\n")
        if is_code(path) and count > FILE_LINES_MAX:
            yield path, count, f"{count} lines, at most {FILE_LINES_MAX}"


CLASS_BODY = re.compile(r"^class (?:ORBITMQ_\w+ )?([\w:]+)[^;{]*\{(.*?)^\};", re.MULTILINE | re.DOTALL)
DATA_MEMBER = re.compile(r"^  (?:\S.*[ *&>])\w+_(?: ORBITMQ_GUARDED_BY\(\w+\))?(?: =.*|\{.*|;) *$",
                         re.MULTILINE)
METHOD_OWNER = re.compile(r"^[^(]*?(?<![\w:])([A-Z]\w*::(?:\w+::)*)~?\w+\(")


@rule
def class_size(tree):
    """A class has at most 32 data members and one source file, so the line limit covers all of it."""
    homes = {}
    for path in production(tree):
        code = tree.code(path)
        for match in CLASS_BODY.finditer(code):
            count = len(DATA_MEMBER.findall(match.group(2)))
            if count > CLASS_MEMBERS_MAX and module_of(path) != "test":
                yield (path, code.count("\n", 0, match.start()) + 1,
                       f"{match.group(1)} has {count} data members, at most {CLASS_MEMBERS_MAX}")
        if not path.endswith(".cc"):
            continue
        owners = {match.group(1): function.first for function in cxx_text.functions(code)[0]
                  if (match := METHOD_OWNER.match(function.head))}
        for owner, line in owners.items():
            # A file for Windows replaces its counterpart.
            home = homes.setdefault((module_of(path), owner, "/windows_" in path), path)
            if home != path:
                yield home, line, f"{owner[:-2]} continues in {path}; extract a collaborator instead"


@rule
def function_length(tree):
    """A function has at most 70 lines."""
    for path in tree.cxx():
        found, problem = cxx_text.functions(tree.code(path))
        if problem:
            yield path, 1, f"unbalanced braces ({problem}); do not put one brace of a pair under #if"
        for function in found:
            length = function.last - function.first + 1
            if length > FUNCTION_LINES_MAX:
                yield (path, function.first,
                       f"{length} lines, at most {FUNCTION_LINES_MAX}: {function.head[:60]}")
    for path, text in tree.files.items():
        if path.endswith(".py"):
            for node in ast.walk(ast.parse(text, path)):
                if isinstance(node, ast.FunctionDef) and node.end_lineno - node.lineno >= FUNCTION_LINES_MAX:
                    yield path, node.lineno, f"{node.name} is over {FUNCTION_LINES_MAX} lines"


@rule
def line_length(tree):
    """A line has at most 110 columns."""
    for path, text in tree.files.items():
        if is_code(path):
            for number, line in enumerate(text.split("\n"), 1):
                if len(line) > LINE_COLUMNS_MAX:
                    yield path, number, f"{len(line)} columns, at most {LINE_COLUMNS_MAX}"


# ---- system access

BANNED_CALLS = {
    r"\bstd::(thread|jthread|async)\b|\bpthread_create\b": "an executor of Env",
    r"\b(sleep_for|sleep_until|usleep|nanosleep)\b|(?<![\w.>:])(::)?sleep\s*\(":
        "Executor::PostAt",
    r"\b(system_clock|steady_clock|high_resolution_clock)\b|\b(clock_gettime|gettimeofday)\b"
    r"|(?<![\w.>:])(std::|::)?time\s*\(\s*(nullptr|NULL|0)\s*\)": "Env::clock()",
    r"(?<![\w.>:])(std::|::)?s?rand\s*\(|(?<![\w>])::s?random\s*\(|\brandom_device\b|\bmt19937":
        "Env::NewRandom()",
    r"(?<![\w>])::(open|openat|creat|unlink|rename|stat|fstat|mkdir|rmdir|read|write|pread|pwrite|readv"
    r"|writev|pwritev|preadv|fsync|fdatasync|ftruncate|fallocate|flock|opendir)\s*\("
    r"|(?<![\w.>:])(std::|::)?(fopen|fwrite|fread|fdatasync|fsync)\s*\(|\bstd::([io]?fstream|filesystem)\b":
        "Env::files()",
    r"(?<![\w.>:])(::)?(mmap|munmap|msync|mremap|madvise|mincore)\s*\(": "Env::files()",
    r"(?<![\w>])::(socket|bind|listen|accept|accept4|connect|send|sendto|sendmsg|recv|recvfrom|recvmsg|poll"
    r"|select|epoll_create1?|setsockopt|getsockopt)\s*\(|\bgetaddrinfo\b": "Env::network()",
}


@rule
def banned_calls(tree):
    """Time, randomness, threads, files and sockets come from Env; only the seam files call the OS."""
    paths = [path for path in production(tree) if not tree.layering.is_seam(path)]
    for pattern, instead in BANNED_CALLS.items():
        for path, number, match in grep(tree, paths, pattern):
            yield path, number, f"`{match.group().strip()}` outside the seam files; use {instead}"
    for path, number, match in grep(tree, paths, r"\b(_WIN32|_MSC_VER|__APPLE__)\b"):
        yield path, number, f"`{match.group()}` outside the seam files; add a function to one of them"


COMMAND = re.compile(r"\b(mqadmin|mqstore|chmod|sh) ")
# A string literal that ends where a command expects an argument, and the expression after it.
ARGUMENT = re.compile(r"""(?:[ "]--?[a-z][\w-]*|mqadmin why|mqstore (?:dump|repair)|chmod \S+|\bsh) '?",\s*"""
                      r"([^,;]*)")
NUMERIC_ARGUMENT = re.compile(r'(--level|--from-offset) "|\.(value|id)[)}]*$')


@rule
def quoted_commands(tree):
    """The arguments of a command that is printed for pasting go through ShellWord."""
    for path in tree.cxx():
        text = tree.files[path] if module_of(path) in PRODUCT_MODULES else ""
        for match in ARGUMENT.finditer(text):
            in_command = COMMAND.search(text, text.rfind(";\n", 0, match.start()) + 1, match.start(1))
            if in_command and "ShellWord(" not in match[1] and not NUMERIC_ARGUMENT.search(match[0]):
                yield path, text.count("\n", 0, match.start(1)) + 1, "quote the argument with ShellWord"


@rule
def sdk_safety(tree):
    """The SDK uses only mutexes that Clang can check, and never aborts its host in a release build."""
    paths = [path for path in tree.cxx() if module_of(path) == "client"]
    # Public headers cannot include Mutex, and blocking_wait.h implements Condition.
    unchecked = [path for path in paths if "/include/" in path or path == "client/runtime/blocking_wait.h"]
    for path, number, match in grep(tree, paths, r"\bstd::(\w*mutex|condition_variable\w*)\b|\bnative\(\)"):
        if path not in unchecked:
            yield path, number, f"`{match.group()}` is invisible to Clang's analysis; use Mutex and Condition"
    aborts = r"\b(ORBITMQ_CHECK|ORBITMQ_UNREACHABLE|CHECK_ON|CheckFailed|assert|abort|terminate)\("
    for path, number, match in grep(tree, paths, aborts):
        if not match.string.startswith("#define DCHECK_ON"):
            yield path, number, f"`{match[1]}` aborts the application; use ORBITMQ_DCHECK or DCHECK_ON"


@rule
def sleeps_in_tests(tree):
    """A test waits for an event with a deadline; it never sleeps."""
    paths = [path for path in tree.cxx() if module_of(path) == "test" and not path.startswith("test/sim/")]
    for path, number, match in grep(
            tree, paths, r"\b(sleep_for|sleep_until|usleep|nanosleep)\b|(?<![\w.>:])(::)?sleep\s*\("):
        yield path, number, f"`{match.group().strip()}` in a test"


# ---- language and wording

@rule
def no_exceptions(tree):
    """The code does not throw, except for Result::value() and the classes of rocketmq-client-cpp."""
    paths = [path for path in production(tree)
             if "/include/orbitmq/" not in path and not path.startswith("client/cpp/")]
    # A rethrow is allowed, because the unwinding that pthread_exit starts must not be swallowed.
    for path, number, _ in grep(tree, paths, r"\bthrow\b(?!;)"):
        yield path, number, "return a Status instead of throwing"


@rule
def no_using_namespace(tree):
    """`using namespace` is not allowed."""
    for path, number, _ in grep(tree, tree.cxx(), r"\busing\s+namespace\b"):
        yield path, number, "`using namespace`"


@rule
def no_dangling_ranges(tree):
    """A loop does not dereference a call's result, because a temporary owner dies before the loop begins."""
    for path, number, _ in grep(tree, tree.cxx(), r"\bfor \(.* : \*[\w.:>()-]*\w\("):
        yield path, number, "keep the pointer in a variable for the duration of the loop"


@rule
def no_subranges(tree):
    """Nothing instantiates a subrange, because Clang 14 cannot compile the one in libstdc++ 12."""
    names = "subrange|(?:stable_)?partition|remove(?:_if)?|unique|rotate|equal_range|search(?:_n)?|find_end"
    for path, number, match in grep(tree, tree.cxx(), rf"\branges::({names})\b"):
        yield path, number, f"Clang 14 cannot compile ranges::{match.group(1)}; use iterators"


@rule
def type_suffixes(tree):
    """A type is named with a domain noun, not a generic suffix such as Manager or Helper."""
    pattern = (r"\b(?:class|struct|union|enum(?:\s+class)?|using|concept)\s+"
               r"(?:ORBITMQ_\w+\s+|\[\[[^\]]*\]\]\s*)*"
               r"(\w*[a-z0-9](?:Manager|Helper|Util|Utils|Impl|Base|Abstract|Data|Info))\b(?!\s*::)")
    for path, number, match in grep(tree, tree.cxx(), pattern):
        if match.group(1) not in tree.wire_names:
            yield (path, number,
                   f"{match.group(1)}: use a domain noun (exceptions: test/lint/wire_names.txt)")


@rule
def spdx_line(tree):
    """The first line (the second after #!) names the licence."""
    for path, text in tree.files.items():
        if is_code(path):
            head = text.split("\n", 2)
            line = head[1] if head[0].startswith("#!") and len(head) > 1 else head[0]
            if not re.fullmatch(r"(//|#|/\*) SPDX-License-Identifier: Apache-2\.0( \*/)?", line):
                yield path, 1, "missing SPDX line"


def plain_text(tree):
    """Returns all files except captured frames and the linter, whose tests contain deliberate violations."""
    return [path for path in tree.files if not path.startswith(("test/lint/", "test/fuzz/corpus/"))
            and path != "LICENSE"
            and not (path.startswith("test/golden/") and not path.endswith(CODE_ENDINGS + (".md",)))]


@rule
def unfinished_work(tree):
    """No TODO or similar marker is committed."""
    for path, number, match in grep(tree, plain_text(tree), r"\b(TODO|FIXME|XXX|HACK)\b", code_only=False):
        yield path, number, f"{match.group()}: finish it or file an issue"


@rule
def switched_off_tests(tree):
    """No test is skipped or disabled."""
    paths = [path for path in plain_text(tree) if path.startswith("test/") and path.endswith(CODE_ENDINGS)]
    pattern = r"\bGTEST_SKIP\b|\bDISABLED_\w|@Disabled\b|\bt\.Skip\(|\bunittest\.skip|\bskipTest\("
    for path, number, match in grep(tree, paths, pattern):
        yield path, number, f"{match.group()}: a skipped test is a failure"


@rule
def machine_paths(tree):
    """No machine-specific path is committed."""
    paths = [path for path in plain_text(tree) if path != ".gitignore"]
    for path, number, match in grep(tree, paths, r"""(?<![\w./$}])/(work|root|home|tmp|Users)/[\w.]+""",
                                    code_only=False):
        yield path, number, f"{match.group()}: use a relative path, an option or mktemp"


@rule
def store_paths(tree):
    """Paths in a data directory come from the table of store files, which says how each tool treats them."""
    paths = [path for path in tree.files if is_cxx(path) and path != "store/api/store_files.cc" and
             path.startswith(("broker/", "store/", "tools/mqstore/"))]
    pattern = r'''^(?!\s*(#|//)).*(root(_dir)?_?( \+|,) "/\w|"/?(config|orbitmq)/[\w.]*")'''
    for path, number, _ in grep(tree, paths, pattern, code_only=False):
        yield path, number, "add the file to store/api/store_files.h and use PathOf"


PUBLIC_HOSTS = (
    "apache.org", "debian.org", "github.com", "golang.org", "w3.org", "spdx.org", "keepachangelog.com",
    "semver.org", "ietf.org", "rfc-editor.org", "cmake.org", "gnu.org", "llvm.org", "maven.org",
    "example", "example.com", "example.org", "example.net", "invalid", "localhost",
    "169.254.169.254", "169.254.170.2",  # The link-local services that provide S3 credentials.
)


@rule
def registry_hosts(tree):
    """A URL names a well-known public host; mirrors and registries belong in the machine's configuration."""
    for path, number, match in grep(tree, plain_text(tree), r"\b(?:https?|ftp|git|ssh)://([\w.-]*[\w])",
                                    code_only=False):
        host = match.group(1).lower()
        public = any(host == name or host.endswith("." + name) for name in PUBLIC_HOSTS)
        if not public and not re.fullmatch(r"127(\.\d+){3}|0\.0\.0\.0", host):
            yield path, number, f"host {host} is not on the list of public hosts in test/lint/rules.py"
