#include <cerrno>
#include <cstdio>
#include <cstring>

#include "ops/admin/base/interrupt.h"
#include "ops/admin/commands.h"

int main(int argc, char** argv) {
  skein::admin::InstallSignalHandlers();
  // Keeps both streams in order, and loses nothing if a signal ends the program.
  std::setvbuf(stdout, nullptr, _IONBF, 0);
  skein::ops::StandardConsole console;
  const int code = skein::admin::RunAdmin({argv, argv + argc}, &console);
  const int error = console.Close();
  if (error == 0 || error == EPIPE) return code;
  std::fprintf(stderr, "skein-admin: standard output: %s\n", std::strerror(error));
  return code == 0 ? 1 : code;
}
