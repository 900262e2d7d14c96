// SPDX-License-Identifier: Apache-2.0
// Leaves main while the clients of running_clients.cc are running.
//   host NAMESRV return|blocked|unload|start_in_loader [PLUGIN]
#include <windows.h>

#include <cstdlib>
#include <string_view>

extern "C" void StartClients(const char* namesrv, bool listener_blocks);

int main(int argc, char** argv) {
  if (argc < 3) return 2;
  const std::string_view ending = argv[2];
#ifdef LOADS_PLUGIN
  if (ending == "start_in_loader") _putenv("START_IN_LOADER=1");
  // The second round shows that the first one has left the SDK usable.
  for (int round = 0; round < (ending == "unload" ? 2 : 1); ++round) {
    HMODULE plugin = LoadLibraryA(argv[argc - 1]);
    void* start = reinterpret_cast<void*>(GetProcAddress(plugin, "StartClients"));
    if (start == nullptr) return 3;
    reinterpret_cast<decltype(&StartClients)>(start)(argv[1], ending == "blocked");
    if (ending == "unload" && FreeLibrary(plugin) == 0) return 4;
  }
#else
  StartClients(argv[1], ending == "blocked");
#endif
  return 0;
}
