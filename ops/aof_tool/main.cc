// skein-aof: see tool.h. Run by ops/aof.
#include <glog/logging.h>
#include <signal.h>

#include <cstring>
#include <filesystem>
#include <string>
#include <system_error>

#include "ops/aof_tool/tool.h"
#include "storage/base/file_access.h"
#include "storage/base/kill_point.h"
#include "storage/base/memory_threads.h"

namespace skein::ops {
namespace {

int Main(int argc, char** argv) {
  // A pager that is left early ends the tool without a word.
  signal(SIGPIPE, SIG_DFL);
  google::InitGoogleLogging(argv[0]);
  FLAGS_logtostderr = true;
  FLAGS_minloglevel = google::GLOG_ERROR;
  StandardConsole console;
  if (!storage::ArmKillPointFromEnvironment()) {
    console.Err("skein-aof: SKEIN_KILL_AT names no kill point; it is for tests, unset it\n");
    return kRefused;
  }
  const int code = RunTool({storage::RealFileSystem(), &console}, {argv + 1, argv + argc});
  if (const int error = console.Close(); error != 0) {
    console.Err(std::string("skein-aof: standard output: ") + std::strerror(error) + "\n");
    return code == kOk ? kFailed : code;
  }
  return code;
}

}  // namespace
}  // namespace skein::ops

int main(int argc, char** argv) {
  skein::storage::StartAllocatorThread().IgnoreError();  // the tool works without it
  skein::storage::InheritFolderOwners();
  return skein::ops::Main(argc, argv);
}
