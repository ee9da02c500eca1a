#include "storage/base/thread.h"

#include <jemalloc/jemalloc.h>
#include <pthread.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "glog/logging.h"
#include "storage/base/mutex.h"

// Present when jemalloc is linked.
extern "C" decltype(mallctl) mallctl __attribute__((weak));

namespace skein::storage {
namespace {

constexpr size_t kMaxThreadName = 15;
constexpr std::chrono::minutes kRecentThreadFailure(5);
constexpr char kThreadFailurePayload[] = "skein/thread-failure";

std::atomic<uint64_t> thread_failure_count{0};
std::atomic<std::chrono::steady_clock::time_point> last_thread_failure{std::chrono::steady_clock::time_point()};

sigset_t SignalsForMainThread() {
  sigset_t signals;
  sigfillset(&signals);
  for (const int own : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGPROF}) sigdelset(&signals, own);
  return signals;
}

// Name prefixes of the permanent threads that rarely allocate. The allocator trims a thread's cache only while the
// thread allocates, so each of these would keep hundreds of KiB for ever.
constexpr std::string_view kUncachedThreads[] = {"bus-persist", "catalog", "data-origin", "memory-monitor", "timeline"};
// Name prefixes of the threads that allocate heavily and in parallel, and would contend for the shared arena.
constexpr std::string_view kParallelThreads[] = {"bus-io-", "load-", "reload-", "shard-files", "sync-load"};

// Configures jemalloc for the calling thread, according to the thread's name. An arena cannot be destroyed while it
// holds data, so a parallel thread borrows one until it ends. If none is available, it uses the shared arena.
class ThreadHeap {
 public:
  explicit ThreadHeap(std::string_view name) {
    if (mallctl == nullptr) return;
    const auto matches = [name](std::string_view prefix) { return name.starts_with(prefix); };
    if (bool enabled = false; std::ranges::any_of(kUncachedThreads, matches)) {
      mallctl("thread.tcache.enabled", nullptr, nullptr, &enabled, sizeof(enabled));
    }
    if (std::ranges::any_of(kParallelThreads, matches)) BorrowArena();
  }
  ThreadHeap(const ThreadHeap&) = delete;
  ThreadHeap& operator=(const ThreadHeap&) = delete;
  ~ThreadHeap() {
    if (arena_ != nullptr) arena_->borrowed.store(false);
  }

 private:
  struct Arena {
    std::atomic<bool> borrowed{false};
    unsigned index = 0;  // 0 until it has been created; only the borrower uses this
  };

  void BorrowArena() {
    static std::array<Arena, 256> arenas;
    for (Arena& arena : arenas) {
      if (arena.borrowed.exchange(true)) continue;
      arena_ = &arena;
      size_t size = sizeof(arena.index);
      if (arena.index != 0 || mallctl("arenas.create", &arena.index, &size, nullptr, 0) == 0) {
        mallctl("thread.arena", nullptr, nullptr, &arena.index, sizeof(arena.index));
      }
      return;
    }
  }

  Arena* arena_ = nullptr;
};

}  // namespace

struct Thread::State {
  static void* Main(void* argument) {
    const std::shared_ptr<State> state = std::move(static_cast<State*>(argument)->self);
    pthread_setname_np(pthread_self(), state->name.c_str());
    if (const std::function<void()> run = state->AwaitBody()) {
      const ThreadHeap heap(state->name);
      run();
    }
    state->finished.store(true, std::memory_order_release);
    return nullptr;
  }

  std::function<void()> AwaitBody() {
    const MutexLock lock(&mutex);
    while (!released) changed.Wait(&mutex);
    return std::exchange(body, nullptr);
  }

  // Ends the thread's wait. Returns false, without effect, if that has been done before.
  bool Release(std::function<void()> next) {
    {
      const MutexLock lock(&mutex);
      if (std::exchange(released, true)) return false;
      body = std::exchange(next, nullptr);
    }
    changed.Signal();
    return true;
  }

  std::string name;
  std::shared_ptr<State> self;  // the new thread takes this reference, because it may outlive its owner
  pthread_t handle{};           // used only by the owner
  std::atomic<bool> finished{false};
  Mutex mutex;
  CondVar changed;
  bool released ABSL_GUARDED_BY(mutex) = false;
  std::function<void()> body ABSL_GUARDED_BY(mutex);
};

Thread& Thread::operator=(Thread&& other) noexcept {
  Join();
  state_ = std::move(other.state_);
  return *this;
}

absl::Status Thread::Reserve(std::string_view name) {
  CHECK(!joinable());
  auto state = std::make_shared<State>();
  state->name = name.substr(0, kMaxThreadName);
  state->self = state;
  // A new thread inherits the signal mask of its creator.
  const sigset_t blocked = SignalsForMainThread();
  sigset_t before;
  pthread_sigmask(SIG_BLOCK, &blocked, &before);
  const int error = pthread_create(&state->handle, nullptr, State::Main, state.get());
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (error != 0) {
    state->self.reset();
    return NoteThreadFailure(name, error);
  }
  state_ = std::move(state);
  return absl::OkStatus();
}

void Thread::Run(std::function<void()> body) {
  CHECK(joinable()) << "the thread has not been reserved";
  CHECK(state_->Release(std::move(body))) << "the thread has a body already";
}

absl::Status Thread::Start(std::string_view name, std::function<void()> body) {
  absl::Status status = Reserve(name);
  if (status.ok()) Run(std::move(body));
  return status;
}

bool Thread::finished() const { return joinable() && state_->finished.load(std::memory_order_acquire); }

void Thread::Join() {
  if (!joinable()) return;
  state_->Release(nullptr);
  CHECK_EQ(pthread_join(state_->handle, nullptr), 0);
  state_.reset();
}

void Thread::Detach() {
  CHECK(joinable());
  CHECK_EQ(pthread_detach(state_->handle), 0);
  state_.reset();
}

absl::Status ShareWork(std::string_view name, size_t count, const std::function<void()>& work) {
  absl::Status refusal;
  std::vector<Thread> others;
  while (others.size() + 1 < count && refusal.ok()) refusal = others.emplace_back().Start(name, std::cref(work));
  work();
  return refusal;
}

absl::Status NoteThreadFailure(std::string_view name, int error) {
  last_thread_failure.store(std::chrono::steady_clock::now());
  thread_failure_count.fetch_add(1);
  const std::string cause = error == EAGAIN
                                ? "the process has reached its thread limit or has no memory for a stack; raise ulimit "
                                  "-u, TasksMax in systemd, or the container's pids limit"
                                : std::generic_category().message(error);
  absl::Status status = absl::UnavailableError("cannot start the " + std::string(name) + " thread: " + cause);
  status.SetPayload(kThreadFailurePayload, absl::Cord());
  return status;
}

bool IsThreadFailure(const absl::Status& status) { return status.GetPayload(kThreadFailurePayload).has_value(); }

ThreadFailures ReadThreadFailures(std::chrono::steady_clock::time_point now) {
  const uint64_t count = thread_failure_count.load();
  return {.count = count, .recent = count != 0 && now - last_thread_failure.load() < kRecentThreadFailure};
}

void ResetThreadFailures() { thread_failure_count.store(0); }

}  // namespace skein::storage
