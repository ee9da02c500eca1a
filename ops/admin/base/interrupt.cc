#include "ops/admin/base/interrupt.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <thread>

namespace skein::admin {
namespace {

std::atomic<int> signals_received{0};
std::atomic<int> signals_deferred{0};
std::atomic<const char*> interrupt_message{""};

void CountSignal(int /*number*/) {
  if (++signals_received <= signals_deferred) return;
  const char* const text = interrupt_message;
  [[maybe_unused]] const ssize_t written = write(STDOUT_FILENO, text, std::strlen(text));
  _exit(130);
}

absl::Status SleepUnless(bool (*ended)(), std::chrono::milliseconds time) {
  using Clock = std::chrono::steady_clock;
  for (const auto end = Clock::now() + time; !ended() && Clock::now() < end;) {
    std::this_thread::sleep_until(std::min(end, Clock::now() + std::chrono::milliseconds(20)));
  }
  return ended() ? CheckInterrupt() : absl::OkStatus();
}

}  // namespace

void DeferInterrupts() { signals_deferred = 2; }
void SetInterruptMessage(const char* text) { interrupt_message = text; }
bool Interrupted() { return signals_received > 0; }
bool Aborted() { return signals_received > 1; }

absl::Status CheckInterrupt() { return Interrupted() ? absl::CancelledError("interrupted") : absl::OkStatus(); }

absl::Status Sleep(std::chrono::milliseconds time) { return SleepUnless(Interrupted, time); }
absl::Status SleepUnlessAborted(std::chrono::milliseconds time) { return SleepUnless(Aborted, time); }

void InstallSignalHandlers() {
  struct sigaction action {};
  action.sa_handler = CountSignal;
  action.sa_flags = SA_RESTART;
  sigaction(SIGINT, &action, nullptr);
  sigaction(SIGTERM, &action, nullptr);
  signal(SIGPIPE, SIG_IGN);
}

}  // namespace skein::admin
