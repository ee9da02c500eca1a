// SIGINT and SIGTERM. They end the program at once, with exit code 130, until a command calls DeferInterrupts.
#ifndef SKEIN_OPS_ADMIN_BASE_INTERRUPT_H_
#define SKEIN_OPS_ADMIN_BASE_INTERRUPT_H_

#include <chrono>

#include "absl/status/status.h"

namespace skein::admin {

// From here on the first signal only sets Interrupted(): connections keep working, so that the command can finish a
// step and clean up. After the second, Aborted() is set and every wait of a Connection fails with Cancelled. The third
// ends the program.
void DeferInterrupts();

// These may be called on any thread.
bool Interrupted();
bool Aborted();
// Cancelled if Interrupted().
absl::Status CheckInterrupt();
// Returns Cancelled early if Interrupted().
absl::Status Sleep(std::chrono::milliseconds time);
// For work that the first signal must not cut short. Returns Cancelled early if Aborted().
absl::Status SleepUnlessAborted(std::chrono::milliseconds time);

// A literal to print on standard output if a signal ends the program.
void SetInterruptMessage(const char* text);

// For main. Also ignores SIGPIPE.
void InstallSignalHandlers();

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_INTERRUPT_H_
