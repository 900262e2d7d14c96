// SPDX-License-Identifier: Apache-2.0
// The entry point of the container image, which has no shell. Flags are added to the command of a standalone
// broker. A first argument that is not a flag is a program, which runs instead.
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <vector>

int main(int argc, char** argv) {
  std::vector<char*> command(argv + 1, argv + argc);
  char broker[] = "mqbroker";
  char standalone[] = "--standalone";
  if (command.empty() || command.front()[0] == '-') {
    command.insert(command.begin(), {broker, standalone});
    // A variable, unlike a flag, leaves the user both ways to override it. The default name would be the host
    // name, which changes when a container is recreated.
    setenv("ORBITMQ_SET_BROKER_NAME", "broker-a", 0);
  }
  command.push_back(nullptr);
  execvp(command.front(), command.data());
  std::fprintf(
      stderr,
      "error: cannot run '%s': %s; the image has mqbroker, mqnamesrv, mqcontroller, mqadmin, mqstore "
      "and mqperf, and no shell\n",
      command.front(), std::strerror(errno));
  return 127;
}
