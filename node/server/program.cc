#include "node/server/program.h"

#include <glog/logging.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "bus/tls/validity.h"
#include "node/commands/import_command.h"
#include "node/commands/table.h"
#include "node/config/alone.h"
#include "node/config/check.h"
#include "node/config/command_line.h"
#include "node/config/default_maxmemory.h"
#include "node/config/load.h"
#include "node/config/peer_certificates.h"
#include "node/config/secret_warnings.h"
#include "node/config/start.h"
#include "node/log/crash_report.h"
#include "node/log/logging.h"
#include "node/net/descriptor_budget.h"
#include "node/server/node_impl.h"
#include "node/service/background.h"
#include "node/service/certificate_watch.h"
#include "node/service/huge_pages.h"
#include "node/service/oom_score.h"
#include "node/service/original_stderr.h"
#include "node/service/pid_file.h"
#include "node/service/supervisor.h"
#include "node/util/allocator.h"
#include "node/util/available_memory.h"
#include "node/util/poll_or_pause.h"
#include "storage/base/address_space.h"
#include "storage/base/kill_point.h"
#include "storage/base/memory_threads.h"
#include "storage/base/runbook.h"
#include "storage/base/thread.h"

namespace skein::node {
namespace {

constexpr int kExitStartRefused = 2;
// Threads may become available again, so a supervisor should restart the node. It does not after kExitStartRefused.
constexpr int kExitNoThread = 1;
constexpr char kBackgroundPidFile[] = "/var/run/skein-node.pid";

int RefuseStart(const absl::Status& status) {
  const std::string why(status.message());
  std::fprintf(stderr, "skein-node: %s\n", why.c_str());
  return storage::IsThreadFailure(status) ? kExitNoThread : kExitStartRefused;
}

// Any file that a start writes can be the first to find the disk full, so the runbook is added here.
absl::Status WithDiskFullRunbook(const absl::Status& status) {
  if (!storage::IsDiskFull(status)) return status;
  return {status.code(), std::string(status.message()) + storage::SeeRunbook("disk-full")};
}

std::string PidPath(const Config& config, bool background) {
  if (config.pidfile.empty()) return background ? kBackgroundPidFile : "";
  return PathOf(config, config.pidfile);
}

// What is no reason not to start, but why others may wonder.
std::vector<std::string> StartupWarnings(const Config& config) {
  std::vector<std::string> warnings;
  if (TlsInUse(config)) warnings = bus::CertificatesOutOfTime(TlsOptionsOf(config));
  if (const absl::StatusOr<bus::TlsContextPtr> tls = TlsContextOf(config); tls.ok()) {
    for (std::string& warning : PeerCertificateWarnings(config, *tls)) warnings.push_back(std::move(warning));
  }
  for (std::string& warning : SecretWarnings(config)) warnings.push_back(std::move(warning));
  if (config.maxmemory_derived()) warnings.push_back(DescribeDefaultMaxmemory(config));
  if (AloneWithoutSlots(config)) warnings.push_back(kAlone);
  return warnings;
}

// A container can be resized while it runs.
void FollowContainerMemory(NodeImpl& node) {
  const uint64_t limit = ContainerMemory();
  // One command, transaction or script can go far beyond maxmemory.
  storage::SetResidentLimit(node.config()->maxmemory_derived() ? limit : 0);
  if (limit == node.config()->container_memory) return;
  node.loops().Post(0, [&node, limit] { node.settings().OnContainerMemory(limit); });
}

// What ended a wait: a signal, a SHUTDOWN command, or neither.
struct StopCause {
  int signal = 0;
  bool command = false;
  explicit operator bool() const { return signal != 0 || command; }
};

// Until SIGTERM, SIGINT or a SHUTDOWN command; or, if `other` is a descriptor, until that is readable. Calls `tick`
// every second meanwhile.
StopCause AwaitShutdown(NodeImpl& node, int signals, int other, absl::FunctionRef<void()> tick) {
  pollfd fds[3] = {{signals, POLLIN, 0}, {node.shutdown().fd(), POLLIN, 0}, {other, POLLIN, 0}};
  constexpr int kTickMs = 1000;
  do {
    LogRepetitions(/*all=*/false);
    node.ReviewDescriptors();
    node.ReviewHealth();
    tick();
  } while (PollOrPause(fds, kTickMs) <= 0);
  StopCause cause{.command = fds[1].revents != 0};
  signalfd_siginfo info;
  if (fds[0].revents != 0 && read(signals, &info, sizeof(info)) == sizeof(info)) {
    cause.signal = static_cast<int>(info.ssi_signo);
    LOG(INFO) << "received " << (cause.signal == SIGTERM ? "SIGTERM" : "SIGINT") << ", stopping";
  }
  return cause;
}

// Returns when a shutdown has been accepted. `cause`: one that was asked for during the start.
void ServeUntilShutdown(NodeImpl& node, int signals, StopCause cause, absl::FunctionRef<void()> tick) {
  sigset_t interrupt;
  sigemptyset(&interrupt);
  sigaddset(&interrupt, SIGINT);
  for (;; cause = {}) {
    if (!cause) cause = AwaitShutdown(node, signals, -1, tick);
    pthread_sigmask(SIG_UNBLOCK, &interrupt, nullptr);
    const ConfigPtr config = node.config();
    if (node.PrepareStop(cause.signal == SIGINT ? config->shutdown_on_sigint : config->shutdown_on_sigterm).ok())
      return;
    pthread_sigmask(SIG_BLOCK, &interrupt, nullptr);
  }
}

// There is nothing to save, and to take apart what was read would only take time. The files are as after a crash at
// this moment, of which every start makes the same.
[[noreturn]] void EndWhileLoading() {
  LogRepetitions(/*all=*/true);
  LOG(INFO) << "stopped while the data set was being loaded; nothing was saved";
  std::quick_exit(0);
}

}  // namespace

int RunNodeProgram(int argc, char** argv) {
  signal(SIGPIPE, SIG_IGN);
  signal(SIGHUP, SIG_IGN);
  LoadMode mode;
  std::vector<std::string> warnings;
  absl::StatusOr<Config> loaded = LoadConfig(argc, argv, &mode, &warnings);
  RedactCommandLine(argc, argv);
  if (mode == LoadMode::kHelp || mode == LoadMode::kVersion) {
    std::fputs((mode == LoadMode::kHelp ? HelpText() : VersionText()).c_str(), stdout);
    return 0;
  }
  if (loaded.ok() && !storage::ArmKillPointFromEnvironment()) {
    loaded = absl::InvalidArgumentError("SKEIN_KILL_AT names no kill point; it is for tests, unset it");
  }
  if (!loaded.ok()) {
    // The value of `supervised` is unknown, so $NOTIFY_SOCKET alone decides.
    if (mode != LoadMode::kCheckConfig) Supervisor("systemd").Refused(std::string(loaded.status().message()));
    return RefuseStart(loaded.status());
  }
  Config config = *std::move(loaded);
  config.files_in_memory = (config.appendonly || !EffectiveSave(config).empty()) && IsInMemory(config.dir);
  SetContainerMemory(ContainerMemory(), &config);
  if (mode == LoadMode::kCheckConfig) {
    storage::StartAllocatorThread().IgnoreError();  // the check works without it
    ConfigureLog(config);
    AccessControl acl(AllCommands(), FindCommand, /*describe_client=*/nullptr);
    if (absl::Status status = acl.Start(config); !status.ok()) return RefuseStart(status);
    if (absl::Status status = CheckAll(config, RunImportedCommand, &warnings); !status.ok()) return RefuseStart(status);
    for (const std::string& warning : warnings) std::fprintf(stderr, "skein-node: warning: %s\n", warning.c_str());
    std::puts("the configuration is valid");
    for (const std::string& warning : StartupWarnings(config)) std::puts(warning.c_str());
    return 0;
  }
  Supervisor supervisor(config.supervised);
  Background background;
  const bool in_background = config.daemonize && !supervisor.present();
  if (in_background) {
    absl::StatusOr<Background> entered = Background::Enter(config.dir);
    if (!entered.ok()) return RefuseStart(entered.status());
    background = *std::move(entered);
  }
  // SIGTERM and SIGINT are read from a descriptor; a second SIGINT is not waited for: it ends the process.
  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGTERM);
  sigaddset(&stop, SIGINT);
  pthread_sigmask(SIG_BLOCK, &stop, nullptr);
  const int signals = signalfd(-1, &stop, SFD_CLOEXEC);

  OriginalStderr original_stderr;
  const auto refuse = [&](const absl::Status& cause) {
    const absl::Status status = WithDiskFullRunbook(cause);
    const std::string why(status.message());
    LogRepetitions(/*all=*/true);
    original_stderr.Refuse(why);
    supervisor.Refused(why);
    background.Refuse(why);
    return RefuseStart(storage::IsThreadFailure(cause) ? cause : status);
  };
  if (absl::Status status = StartLogging(argv[0], config); !status.ok()) return refuse(status);
  InstallCrashReport(argv[0], VersionText(), config.logfile.empty() ? "" : PathOf(config, config.logfile));
  if (!supervisor.complaint().empty()) LOG(WARNING) << supervisor.complaint();
  for (const std::string& warning : warnings) LOG(WARNING) << "configuration: " << warning;
  absl::Status prepared = storage::StartAllocatorThread();
  if (prepared.ok()) prepared = FitMaxClients(&config);
  if (prepared.ok()) prepared = CheckBeforeOpening(config);
  if (prepared.ok()) prepared = supervisor.Loading();
  if (!prepared.ok()) {
    LOG(ERROR) << prepared.message();
    return refuse(prepared);
  }
  HugePages huge_pages;
  huge_pages.Update(config);
  CertificateWatch certificates(config);
  NodeOptions options;
  options.config = std::make_shared<const Config>(config);
  absl::StatusOr<std::unique_ptr<NodeImpl>> node = NodeImpl::Begin(std::move(options));
  if (!node.ok()) {
    LOG(ERROR) << node.status().message();
    return refuse(node.status());
  }
  PidFile pid_file(PidPath(config, in_background));
  // A loop may end the process in the middle of a script (node/scripting/long_script.h).
  static PidFile* const to_remove = &pid_file;
  static NodeImpl* const to_close = node->get();
  std::at_quick_exit([] {
    to_remove->Remove();
    to_close->CloseEndpoints();
  });
  OomScore oom_score;
  const auto update_oom_score = [&] {
    const Replication& replication = *(*node)->replication();
    oom_score.Update(*(*node)->config(), /*primary=*/!replication.following() || replication.catching_up());
  };
  // Clients may have been served before this thread looks: then it is a stop like any other.
  const StopCause early_stop = AwaitShutdown(**node, signals, (*node)->startup().fd(), update_oom_score);
  if (early_stop && (*node)->startup().Abandon()) EndWhileLoading();
  if (absl::Status status = (*node)->startup().Await(); !status.ok()) {
    LOG(ERROR) << status.message();
    return refuse(status);
  }
  LogBanner(config, (*node)->loop_count(), (*node)->shard_count());
  for (const std::string& warning : StartupWarnings(config)) LOG(WARNING) << warning;
  if ((*node)->endpoints().port() != 0)
    LOG(INFO) << "ready to accept connections on port " << (*node)->endpoints().port();
  if ((*node)->endpoints().tls_port() != 0)
    LOG(INFO) << "ready to accept TLS connections on port " << (*node)->endpoints().tls_port();
  if (!config.unixsocket.empty()) LOG(INFO) << "ready to accept connections at " << PathOf(config, config.unixsocket);
  supervisor.Ready("Ready to accept connections");
  background.Ready();
  original_stderr.Close();
  FlushThreadCache();  // from now on, this thread allocates too little for the allocator to trim its cache

  FollowContainerMemory(**node);
  ServeUntilShutdown(**node, signals, early_stop, [&] {
    update_oom_score();
    FollowContainerMemory(**node);
    huge_pages.Update(*(*node)->config());
    certificates.Check(*(*node)->config(), [&] { return (*node)->settings().ReloadCertificates(); });
  });
  supervisor.Stopping();
  const absl::Status status = (*node)->Stop();
  node->reset();
  LogRepetitions(/*all=*/true);
  if (!status.ok()) {
    LOG(ERROR) << "stopped, but not all data could be saved: " << status.message();
    return 1;
  }
  LOG(INFO) << "stopped";
  return 0;
}

}  // namespace skein::node
