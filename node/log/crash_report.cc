// The handler neither allocates nor uses glog: the crash may have happened inside either.
#include "node/log/crash_report.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <glog/logging.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <utility>

#include "absl/debugging/symbolize.h"

namespace skein::node {
namespace {

constexpr int kCrashSignals[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGTRAP, SIGSYS};
constexpr int kCrashFrames = 64;
constexpr size_t kCrashStackBytes = 128U << 10;
// SIGALRM ends the process if the report hangs, for example on a full pipe.
constexpr unsigned kCrashReportSeconds = 10;

std::atomic<bool> crash_report_enabled{true};

struct CrashSettings {
  std::string version;
  std::string logfile;
  std::array<struct sigaction, NSIG> previous{};
  CrashStack main_stack;
};

CrashSettings& TheCrashSettings() {
  static auto* const settings = new CrashSettings;  // never destroyed: a crash may come during exit
  return *settings;
}

class CrashOutput {
 public:
  // Standard error usually is the log file, but not after the file has been rotated.
  explicit CrashOutput(const std::string& logfile)
      : file_(open(logfile.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0640)) {
    struct stat file {};
    struct stat error {};
    if (fstat(file_, &file) != 0 || fstat(STDERR_FILENO, &error) != 0) return;
    if (file.st_dev == error.st_dev && file.st_ino == error.st_ino) close(std::exchange(file_, -1));
  }

  template <typename... Values>
  void Line(fmt::format_string<Values...> format, Values&&... values) const {
    std::array<char, 1024> line{};
    char* end = fmt::format_to_n(line.data(), line.size() - 1, format, std::forward<Values>(values)...).out;
    *end++ = '\n';
    for (const int fd : {file_, STDERR_FILENO}) {
      [[maybe_unused]] const ssize_t written = write(fd, line.data(), static_cast<size_t>(end - line.data()));
    }
  }

 private:
  int file_;
};

void WriteStackTrace(const CrashOutput& out) {
  std::array<void*, kCrashFrames> frames{};
  const int depth = backtrace(frames.data(), kCrashFrames);
  for (int i = 0; i < depth; ++i) {
    // A return address may already belong to the next function.
    const char* const address = static_cast<const char*>(frames[i]) - 1;
    std::array<char, 512> name{};
    const bool named = absl::Symbolize(address, name.data(), name.size());
    Dl_info object{};
    const bool located = dladdr(address, &object) != 0;
    out.Line("  #{} {} ({}+{:#x})", i, named ? name.data() : "?", located ? object.dli_fname : "?",
             reinterpret_cast<uintptr_t>(address) - reinterpret_cast<uintptr_t>(object.dli_fbase));
  }
}

void OnCrashSignal(int number, siginfo_t* info, void* /*context*/) {
  static std::atomic<pid_t> reporter{0};
  const CrashSettings& settings = TheCrashSettings();
  const bool fault = info->si_code > 0;
  pid_t first = 0;
  if (crash_report_enabled.load() && reporter.compare_exchange_strong(first, gettid())) {
    alarm(kCrashReportSeconds);
    std::array<char, 16> thread{};
    prctl(PR_GET_NAME, thread.data());
    const CrashOutput out(settings.logfile);
    out.Line("=== CRASH REPORT: {} ===", settings.version);
    out.Line("SIG{} in thread {} of process {} at Unix time {}", sigabbrev_np(number), thread.data(), getpid(),
             time(nullptr));
    fault ? out.Line("fault address {}", info->si_addr) : out.Line("sent by process {}", info->si_pid);
    WriteStackTrace(out);
    out.Line("=== END OF CRASH REPORT: include it and the preceding log lines in a bug report ===");
    alarm(0);
  } else if (first != 0 && first != gettid()) {
    sleep(kCrashReportSeconds);  // the reporting thread ends the process
  }
  sigaction(number, &settings.previous[number], nullptr);
  // The instruction faults again, so a core dump or a sanitizer sees the original state.
  if (fault && number != SIGTRAP && number != SIGSYS) return;
  static_cast<void>(raise(number));
  _exit(128 + number);  // process 1 of a container is not ended by its own signal
}

// glog's function type has this attribute, which GCC does not see in the type of abort().
__attribute__((noreturn)) void AbortOnFailedCheck() { abort(); }

}  // namespace

void InstallCrashReport(const char* program, const std::string& version, const std::string& logfile) {
  CrashSettings& settings = TheCrashSettings();
  settings.version = version.substr(0, version.find('\n'));
  settings.logfile = logfile;
  absl::InitializeSymbolizer(program);
  void* frame = nullptr;
  backtrace(&frame, 1);                                // the first call loads a library
  google::InstallFailureFunction(AbortOnFailedCheck);  // a failed CHECK gets the same report
  struct sigaction action {};
  action.sa_sigaction = OnCrashSignal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER;
  for (const int number : kCrashSignals) sigaction(number, &action, &settings.previous[number]);
}

void EnableCrashReport(bool enabled) { crash_report_enabled.store(enabled); }

CrashStack::CrashStack() {
  stack_t stack{};
  if (sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0) return;
  memory_ = std::make_unique_for_overwrite<char[]>(kCrashStackBytes);
  stack = {.ss_sp = memory_.get(), .ss_flags = 0, .ss_size = kCrashStackBytes};
  sigaltstack(&stack, nullptr);
}

CrashStack::~CrashStack() {
  const stack_t none{.ss_sp = nullptr, .ss_flags = SS_DISABLE, .ss_size = 0};
  if (memory_ != nullptr) sigaltstack(&none, nullptr);
}

}  // namespace skein::node
