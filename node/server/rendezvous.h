// Holds a group of threads while a coordinator changes the state that they share. An object is used once.
#ifndef SKEIN_NODE_SERVER_RENDEZVOUS_H_
#define SKEIN_NODE_SERVER_RENDEZVOUS_H_

#include <cstdint>
#include <optional>

#include "absl/functional/function_ref.h"
#include "storage/base/mutex.h"

namespace skein::node {

class Rendezvous {
 public:
  explicit Rendezvous(uint32_t participants) : participants_(participants) {}

  // Each participant. Waits for the coordinator. If the change was made, runs `adopt` and waits until all have done so.
  void Attend(bool ready, absl::FunctionRef<void()> adopt);
  // Waits for all participants, and calls `change` if all are ready. If that returns true, waits until all have adopted
  // the change, and returns true.
  bool Coordinate(absl::FunctionRef<bool()> change);

 private:
  const uint32_t participants_;
  storage::Mutex mutex_;
  storage::CondVar progress_;
  uint32_t arrived_ ABSL_GUARDED_BY(mutex_) = 0;
  uint32_t adopted_ ABSL_GUARDED_BY(mutex_) = 0;
  bool all_ready_ ABSL_GUARDED_BY(mutex_) = true;
  std::optional<bool> changed_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVER_RENDEZVOUS_H_
