# SPDX-License-Identifier: Apache-2.0
"""Test data for tidy_test.py: deliberate violations, valid look-alikes, and tricky brace layouts."""

C = "// SPDX-License-Identifier: Apache-2.0\n"
H = C + "#pragma once\n"


def _source(line):
    """A production file with one line of code."""
    return {"store/a.cc": C + line + "\n"}


# Rule -> sample trees. Each tree holds exactly one violation, in its first file.
VIOLATIONS = {
    "include-edges": [
        {"store/a.cc": C + '#include "remoting/b.h"\n', "remoting/b.h": H},
        {"common/a.h": H + '#include "store/b.h"\n', "store/b.h": H},
        {"broker/a.cc": C + '#include "namesrv/namesrv.h"\n', "namesrv/namesrv.h": H},
        {"broker/a.cc": C + '#include "client/b.h"\n', "client/b.h": H},
        {"store/a.cc": C + '#include "orbitmq/producer.h"\n', "client/include/orbitmq/producer.h": H},
        {"store/a.cc": C + '#include "b.h"\n', "store/b.h": H},
        {"client/include/orbitmq/a.h": H + '#include "common/b.h"\n', "common/b.h": H},
        {"example/a.cc": C + '#include "common/b.h"\n', "common/b.h": H},
        {"broker/metadata/a.cc": C + '#include "broker/admin/b.h"\n', "broker/admin/b.h": H},
        {"broker/timer/a.cc": C + '#include "broker/pop/b.h"\n', "broker/pop/b.h": H},
        {"store/log/a.cc": C + '#include "store/b.h"\n', "store/b.h": H},
        {"broker/admin/a.cc": C + '#include "namesrv/b.h"\n', "namesrv/b.h": H},
        {"tools/admin/diagnose/a.cc": C + '#include "tools/mqadmin/text/b.h"\n', "tools/mqadmin/text/b.h": H},
    ],
    "source-folders": [{"broker/state/a.cc": C}, {f"store/log/a{number}.h": H for number in range(41)}],
    "folder-graph": [
        {"test/lint/layering.table": "[folders]\na: b\nb: c\nc: a\n"},
        {"test/lint/layering.table": "[folders]\na: b\nb: c\n[features]\nm: a c\n"},
    ],
    "mirrored-tests": [{"test/broker/state/a_test.cc": C}],
    "simulation-stays-in-tests": [
        {"bench/a.cc": C + '#include "test/sim/sim_env.h"\n', "test/sim/sim_env.h": H},
    ],
    "namesrv-reads": [
        {"broker/grpc/a.cc": C + "void F() { stub.GetRoute(first, topic); }\n"},
        {"tools/admin/diagnose/a.cc": C + "auto code = RequestCode::kGetBrokerClusterInfo;\n"},
    ],
    "tools-json": [
        {"tools/mqstore/a.cc": C + "proto::JsonWriter json;\n"},
    ],
    "admin-library-prints-nothing": [
        {"tools/admin/diagnose/a.cc": C + "#include <iostream>\n"},
        {"tools/admin/actions/a.h": H + "#include <ostream>\n"},
        {"tools/admin/text/a.cc": C + "#include <cstdio>\n"},
    ],
    "third-party-includes": [
        {"remoting/rpc_client.cc": C + "#include <event2/event.h>\n"},
        {"broker/broker.cc": C + '#include "common/process/file_logger.h"\n'},
        {"remoting/protocol/route.cc": C + "#include <rapidjson/reader.h>\n"},
        {"broker/a.cc": C + "#include <openssl/ssl.h>\n"},
        {"store/a.cc": C + "#include <gflags/gflags.h>\n"},
        {"store/a.cc": C + "#include <zlib.h>\n"},
        {"store/a.cc": C + "#include <gtest/gtest.h>\n"},
        {"common/include/orbitmq/a.h": H + "#include <lz4.h>\n"},
    ],
    "include-cycles": [
        {"store/b.h": H + '#include "store/a.h"\n', "store/a.h": H + '#include "store/c.h"\n',
         "store/c.h": H + '#include "store/b.h"\n'},
    ],
    "own-header-first": [
        {"store/a.cc": C + '#include <string>\n\n#include "store/a.h"\n', "store/a.h": H},
    ],
    "pragma-once": [{"store/a.h": C + "int a;\n"}, {"store/a.h": C + "// #pragma once\n"}],
    "standard-includes": [
        {"store/a.cc": C + "std::vector<int> a;\n"},
        {"store/a.cc": C + '#include "store/b.h"\nint a = std::min(1, 2);\n',
         "store/b.h": H + "#include <vector>\n", "store/c.h": H + "#include <algorithm>\n"},
    ],
    "light-headers": [{"store/a.h": H + "#include <iostream>\n"}],
    "registered-sources": [
        {"test/store/a_test.cc": C, "test/store/CMakeLists.txt": "SRCS b_test.cc"},
        {"store/a.cc": C, "store/CMakeLists.txt": "SRCS aa.cc x/a.cc"},
        {"store/a.cc": C, "broker/CMakeLists.txt": "SRCS a.cc"},
    ],
    "packages-listed": [
        {"CMakeLists.txt": "find_package(Boost REQUIRED)\n"},
        {"CMakeLists.txt": "pkg_check_modules(X REQUIRED IMPORTED_TARGET libfoo)\n"},
        {"CMakeLists.txt": "find_package(spdlog)\n", "cmake/deps.sh": "libspdlog-dev"},
        {"CMakeLists.txt": "find_package(spdlog)\n", "docs/internals/dependencies.md": "libspdlog-dev"},
    ],
    "no-globbing": [{"store/CMakeLists.txt": "file(GLOB sources *.cc)\n"}],
    "file-length": [{"store/a.cc": C + "\n" * 600}, {"test/x.py": "#\n" * 601}],
    "class-size": [
        {"store/a.h": H + "class A {\n" + "".join(f"  int a{i}_ = 0;\n" for i in range(33)) + "};\n"},
        {"store/a.cc": C + "void A::F() {}\n", "store/a_more.cc": C + "Result<B::C> A::G(int a) {\n}\n"},
    ],
    "function-length": [
        {"store/a.cc": C + "int F() {\n" + "  G();\n" * 69 + "}\n"},
        {"store/a.h": H + "class A {\n public:\n  void F() const {\n" + "\n" * 69 + "  }\n};\n"},
        {"test/x.py": "def f():\n" + "    g()\n" * 70},
        {"store/a.cc": C + "int F() {\n#if X\n  if (a) {\n#else\n  if (b) {\n#endif\n  }\n}\n"},
    ],
    "line-length": [{"store/a.cc": C + "x" * 111 + "\n"}],
    "banned-calls": [_source(line) for line in (
        "#ifdef _WIN32", "#if defined(__APPLE__)",
        "std::thread t;", "std::jthread t;", "auto f = std::async(G);", "pthread_create(&t, 0, F, 0);",
        "std::this_thread::sleep_for(x);", "usleep(3);", "  ::sleep(1);", "  sleep(1);",
        "auto t = std::chrono::system_clock::now();", "std::chrono::steady_clock::time_point p;",
        "clock_gettime(CLOCK_REALTIME, &t);", "auto t = ::time(nullptr);", "auto t = time(NULL);",
        "int r = rand();", "srand(3);", "long r = ::random();", "std::random_device d;", "std::mt19937_64 r;",
        "int fd = ::open(p, 0);", "auto* f = fopen(p, m);", "std::ifstream in(p);",
        "std::filesystem::remove(p);", "if (::fdatasync(fd)) {}", "fsync(fd);",
        "void* p = mmap(0, 1, 2, 3, 4, 0);", "::munmap(p, 1);",
        "int s = ::socket(a, b, c);", "::connect(s, a, n);", "getaddrinfo(h, p, &x, &y);",
    )] + [{"test/sim/a.cc": C + "std::thread t;\n"}],
    "sdk-safety": [{"client/runtime/a.cc": C + line + "\n"} for line in (
        "std::mutex m;", "std::shared_mutex m;", "std::condition_variable c;", "F(mutex_.native());",
        'ORBITMQ_CHECK(a, "b");', "CHECK_ON(loop);", 'ORBITMQ_UNREACHABLE("a");', "std::abort();")],
    "sleeps-in-tests": [{"test/store/a_test.cc": C + "std::this_thread::sleep_for(x);\n"},
                        {"test/e2e/a.cc": C + "  sleep(1);\n"}],
    "no-exceptions": [_source('throw Error("x");')],
    "no-using-namespace": [_source("using namespace std;"), {"test/a.cc": C + "using namespace orbitmq;\n"}],
    "quoted-commands": [_source(line) for line in (
        'StrCat("see mqadmin why ", group);', 'StrCat("run mqadmin lag -g ", ShellWord(g), " -t ", topic);',
        'StrCat("run mqadmin lag -t \'", topic, "\'");', 'StrCat("run chmod o-rwx ", path);')],
    "no-dangling-ranges": [_source("for (const auto& segment : *store.log().segments()) {}")],
    "no-subranges": [_source("std::ranges::stable_partition(rows, IsInternal);")],
    "type-suffixes": [_source(line) for line in (
        "class TopicManager {};", "struct RouteInfo;", "class StringUtil {};",
        "class ORBITMQ_EXPORT FooImpl {};",
        "enum class TestData { kA };", "using RowData = int;", "class [[nodiscard]] ReadHelper {};",
        "class QueueBase {};")],
    "spdx-line": [{"store/a.cc": "int a;\n"}, {"x.sh": "#!/bin/sh\necho\n"},
                  {"store/a.h": "#pragma once\n" + C},
                  {"store/CMakeLists.txt": "project(x)\n"}],
    "unfinished-work": [_source("// " + word + ": later") for word in ("TODO", "FIXME", "XXX", "HACK")]
    + [{"README.md": "TODO\n"}],
    "switched-off-tests": [
        {"test/a_test.cc": C + "GTEST_SKIP();\n"}, {"test/a_test.cc": C + "TEST(A, DISABLED_B) {}\n"},
        {"test/A.java": "@Disabled\n"}, {"test/a.go": "t.Skip()\n"}, {"test/a.py": "@unittest.skip\n"},
    ],
    "store-paths": [{"broker/a.cc": 'auto path = options.root + "/state";\n'},
                    {"tools/mqstore/a.cc": 'Copy("orbitmq/state");\n'}],
    "machine-paths": [{"x.sh": "cd /work/main\n"}, {"docs/A.md": "see /root/notes\n"},
                      {"store/a.cc": 'Open("/tmp/store");\n'}, {"x.py": "'/home/me'\n"}],
    "named-documents": [
        _source("// Format: bytes.md 2.2."), {"store/a.cc": C + "// See docs/B.md.\n", "B.md": "# B\n"},
        {"store/a.cc": C + '// Format: docs/B.md "Record".\n', "docs/B.md": "# B\n\n## Records\n"},
        {"store/a.cc": C + '// Format: docs/B.md\n// "Record".\n', "docs/B.md": "# B\n"},
        {"docs/A.md": 'See `B.md`, "Record".\n', "docs/B.md": "# B\n"},
        {"x.py": "# Why: decisions 0001, 0002.\n", "docs/internals/decisions/0001-a.md": "# A\n"},
    ],
    "document-links": [
        {"docs/A.md": "[b](B.md)\n", "B.md": "# B\n"}, {"docs/A.md": "![chart](images/a.svg)\n"},
        {"docs/A.md": "[b](../B.md#two) [b](../B.md#one-x)\n", "B.md": "# One `x`\n```sh\n# Two\n```\n"},
        {"A.md": '[b](B.md "title")\n'}, {"A.md": "[b]: b.png\n"}, {"A.md": '<img src="b.svg">\n'},
        {"A.md": "`wrapped\ncode` [b](B.md) `more`\n"},
    ],
    "document-index": [
        {"docs/A.md": "# A\n", "docs/README.md": "# Index\n"},
        {"docs/x/A.md": "", "docs/x/B.md": "", "docs/x/README.md": "[b](B.md)\n",
         "docs/README.md": "[x](x/README.md)\n"},
    ],
    "document-size": [{"README.md": "x" * 9001}, {"docs/A.md": "x" * 17000}],
    "decision-records": [
        {"docs/internals/decisions/0001-a.md": "## Measurements\n"},
        {"docs/internals/decisions/0001-a.md": "## Rejected alternatives\n\n- A\n- B\n- C\n"},
    ],
    "house-words": [_source("// Start anew."), _source("int kJobsAtOnce;"), _source("bool under_way_;"),
                    _source("// Stop at\n// once."), _source("class HAFigures;"), _source("int kDuty2;"),
                    {"broker/master_duty.h": H}, {"docs/A.md": "The slave heals its log.\n"}],
    "installed-mentions": [
        {"client/include/orbitmq/a.h": H + "// A bound in limits.h.\n", "common/limits.h": H},
        {"distribution/conf/a.conf": "# docs/A.md lists them.\n", "docs/A.md": "# A\n"},
    ],
    "named-sources": [
        {"docs/A.md": "Change `store/b.cc` first.\n", "store/a.cc": C},
        {"README.md": "See `test/sim`, `bench/b --smoke`.\n", "test/sim/a.cc": C, "bench/c": "#!/bin/sh\n"},
    ],
    "registry-hosts": [{"pom.xml": "<url>https://mirror.corp.internal/maven</url>\n"},
                       {"x.sh": "curl http://10.1.2.3:8081/pypi\n"},
                       {"x.md": "https://notapache.org/\n"}],
}

# Valid snippets that a careless rule would report.
VALID_CASES = [
    ("house words inside other words", {"docs/A.md": "It configures a healthy host; we recommend it.\n"}),
    ("links in code, and to other sites",
     {"docs/A.md": "`f[0](x)` [a](https://apache.org/a)\n```\n[a](b)\n```\n"}),
    ("words in comments and strings", {
        "store/a.cc": C + '#include "store/a.h"\n// std::thread and rand() and ::open() are banned here.\n'
        'const char* kText = "using namespace std; mmap(";\n/* throw\n sleep(1) */\n',
        "store/a.h": H, "store/CMakeLists.txt": C.replace("//", "#") + "orbitmq_module(SRCS a.cc)\n"}),
    ("methods with the names of system calls", {
        "store/a.cc": C + "int F() { return file->open() + Store::open(p) + net.connect(x) + brand(3); }\n"
        "auto t = clock.time(x); Duration timeout(0); files.rename(a, b); poll.rand(); operand(1);\n"
        "Random& random();\n",
        "store/CMakeLists.txt": C.replace("//", "#") + "orbitmq_module(SRCS a.cc)\n"}),
    ("the SDK's debug checks", {
        "client/runtime/a.h": H + 'static_assert(A);\nORBITMQ_DCHECK(a, "b");\nDCHECK_ON(loop);\n'}),
    ("the seam itself", {
        "common/env/posix_file_system.cc": C + "int fd = ::open(p, 0);\n",
        "remoting/transport/event_loop.cc":
            C + "#include <event2/event.h>\n#include <thread>\nstd::thread t;\n",
        "common/CMakeLists.txt": C.replace("//", "#") + "SRCS env/posix_file_system.cc\n",
        "remoting/CMakeLists.txt": C.replace("//", "#") + "SRCS transport/event_loop.cc\n"}),
    ("allowed edges", {
        "broker/main.cc": C + '#include <gflags/gflags.h>\n\n#include "namesrv/namesrv.h"\n'
        '#include "store/b.h"\n',
        "namesrv/namesrv.h": H + '#include "orbitmq/status.h"\n', "store/b.h": H,
        "common/include/orbitmq/status.h": H + "#include <string.h>\n// orbitmq/status.h\n",
        "example/e.cc": C + '#include "orbitmq/status.h"\n#include <orbitmq/status.h>\n',
        "broker/admin/a.cc": C + '#include "broker/config/o.h"\n#include "broker/stats/t.h"\n'
        '#include "store/b.h"\n',
        "broker/config/o.h": H, "broker/stats/t.h": H,
        "bench/b.cc": C + '#include "broker/stats/t.h"\n',
        "CMakeLists.txt": C.replace("//", "#") + "broker/main.cc broker/admin/a.cc bench/b.cc "
        "example/e.cc\n"}),
    ("wire names, plain nouns and lower-case library types", {
        "store/a.h": H + "struct TopicRouteData;\nclass Database;\nstruct event_base;\nusing Base = int;\n"}),
    ("exact limits", {
        "store/a.cc": C + "int F() {\n" + "  G();\n" * 68 + "}\n" + "x" * 110 + "\n",
        "store/CMakeLists.txt": C.replace("//", "#") + "SRCS a.cc\n"}),
    ("listed from another folder", {
        "test/a.cc": C, "bench/CMakeLists.txt": C.replace("//", "#") + "${PROJECT_SOURCE_DIR}/test/a.cc\n"}),
    ("threads and paths in tests", {
        "test/a.cc": C + '#include <thread>\nstd::thread t; auto p = "data/tmp/x";\n',
        "CMakeLists.txt": C.replace("//", "#") + "test/a.cc\n"}),
    ("public and loopback hosts", {
        "docs/A.md": "http://www.apache.org/licenses https://repo.maven.apache.org/x http://127.0.0.1:80\n"}),
    ("documents, headings and decisions that exist", {
        "store/a.h": H + '// Format: docs/B.md "One record" and ../docs/B.md "B"; decisions 0001 and 0002.\n'
        '// So says decision\n// 0001, docs/B.md "One\n// record". README.md "says" it.\n'
        'auto a = "docs/B.md", b = "none";\n',
        "store/README.md": "# says\n", "docs/B.md": "# B\n\n### One record\n",
        "docs/internals/decisions/0001-a.md": "# `store/gone.cc`\n",
        "docs/internals/decisions/0002-b.md": "# B\n",
        "docs/C.md": "`store/a`, `store/a.h`, `store/`, `store/*_test.cc`, `store/<name>.cc`, `bytes/b.cc`\n",
        "x.sh": "#!/bin/sh\n# SPDX-License-Identifier: Apache-2.0\ncat $root/x/gone.md\n"}),
    ("mktemp template and lower case", {"x.sh": "#!/bin/sh\n# SPDX-License-Identifier: Apache-2.0\n"
                                        "mktemp -d ./a.XXXXXX # todo\n"}),
]

# Text -> the lengths of its functions in the order of their closing braces.
FUNCTIONS = [
    ("int F() { return 1; }\n", [1]),
    ("int\nF(int a,\n  int b)\n{\n}\n", [5]),
    ("namespace a {\nclass B {\n  void F() {\n  }\n  int x = 3;\n  void G() const { if (x) { } }\n};\n}\n",
     [2, 1]),
    ("A::A(int b) : b_{b}, c_{\n  2} {\n  G();\n}\n", [4]),
    ("A::A(int b)\n    : b_(b),\n      c_(2) {\n}\n", [4]),
    ("constexpr int kTable[] = {\n 1,\n 2};\nint F() {\n}\n", [2]),
    ("bool A::operator==(const A& o) const {\n}\nA& operator=(A&&) {\n}\n", [2, 2]),
    ("void F(int a = 3) {\n  auto f = [](int x) {\n    return x;\n  };\n}\n", [5]),
    ("auto F() -> std::vector<int> {\n}\n", [2]),
    ("TEST(A, B) {\n  const char* s = \"}{\";\n  char c = '{';\n  int n = 1'000;\n}\n", [5]),
    ('const char* s = R"x({ " )y" {)x";\nint F() {\n}\n', [2]),
    ("#define M(x) { x\nint F() {\n}\n", [2]),
    ("enum class E { kA, kB };\nstruct S { int a = 1; };\n", []),
    ("template <class T, class = void>\nint F(T t) {\n}\n", [3]),
    ("extern \"C\" {\nint F() {\n}\n}\n", [2]),
    ("class A {\n public:\n  explicit A(int x) noexcept : x_(x) {}\n  ~A() override {\n  }\n};\n", [1, 2]),
    ("struct alignas(64) S {\n  int F() {\n  }\n};\n", [2]),
]

UNBALANCED = ["int F() {\n", "int F() { } }\n"]
