// The only way to start a thread in the node and the tools; the lint stage bans the others.
//
// The system can refuse a thread at any time. A caller then fails only the request that needed it, or tries again
// later. A caller that cannot undo its first steps reserves the thread before it takes them.
#ifndef SKEIN_STORAGE_BASE_THREAD_H_
#define SKEIN_STORAGE_BASE_THREAD_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <thread>  // for std::this_thread

#include "absl/status/status.h"
#include "storage/base/backoff.h"

namespace skein::storage {

// Owns one thread, and joins it when it is destroyed or replaced. Its methods must not be called concurrently.
//
// The thread blocks all signals except those that report its own faults, so that the main thread receives them.
class Thread {
 public:
  Thread() = default;
  Thread(Thread&&) noexcept = default;
  Thread& operator=(Thread&& other) noexcept;
  ~Thread() { Join(); }

  // Creates a thread that waits for Run. `top -H` shows the first 15 characters of `name`. If the system refuses,
  // returns the result of NoteThreadFailure. Requires !joinable().
  absl::Status Reserve(std::string_view name);
  // Runs `body` on the reserved thread, which also destroys it. This cannot fail.
  void Run(std::function<void()> body);
  // Reserve and Run in one step. After an error, `body` never runs.
  absl::Status Start(std::string_view name, std::function<void()> body);

  // Whether this object owns a thread, which may be reserved, running or finished.
  bool joinable() const { return state_ != nullptr; }
  // Whether the body has returned and has been destroyed, so that Join would not wait for it.
  bool finished() const;
  // Waits for the body, or releases a thread that was only reserved. Does nothing if there is no thread.
  void Join();
  // Lets the body finish on its own. Call it after Run.
  void Detach();

 private:
  struct State;
  std::shared_ptr<State> state_;
};

// Calls `work` on the calling thread and on up to `count` - 1 others, and waits for all calls. Because the system may
// refuse the others, each call must take tasks from a shared list until none is left. Returns the refusal, if any;
// the work is complete in either case.
absl::Status ShareWork(std::string_view name, size_t count, const std::function<void()>& work);

// The delays between attempts of background work to start its thread.
inline constexpr Backoff<std::chrono::milliseconds> kThreadRetry{std::chrono::milliseconds(100),
                                                                 std::chrono::seconds(5)};

// ---- Failures. Any thread may call these functions.

// Counts a thread that could not be started, and returns an Unavailable error that names the limits to raise.
// `error` is an errno value.
absl::Status NoteThreadFailure(std::string_view name, int error);
// Whether `status` is an unchanged result of NoteThreadFailure.
bool IsThreadFailure(const absl::Status& status);

struct ThreadFailures {
  uint64_t count = 0;
  // Whether a thread failed to start in the last five minutes. INFO, the doctor and the alert all report this value.
  bool recent = false;
};
// Describes the failures in this process since its start or since ResetThreadFailures.
ThreadFailures ReadThreadFailures(std::chrono::steady_clock::time_point now = std::chrono::steady_clock::now());
void ResetThreadFailures();

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_THREAD_H_
