// A client that reads, writes and deletes the key of one part, one command at a time, and follows ASK. It checks that
// every read returns the last acknowledged write, or a later one whose outcome it has not learned.
#ifndef SKEIN_TESTS_SIM_KEY_CLIENT_H_
#define SKEIN_TESTS_SIM_KEY_CLIENT_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "tests/sim/key_mover.h"

namespace skein::sim {

class KeyClient {
 public:
  // The pointers must outlive this.
  KeyClient(World* world, QuorumPlane* plane, const KeyMover* mover, int part)
      : world_(*world), plane_(*plane), mover_(*mover), part_(part) {}

  void Step();
  // ASKING names no migration, so an ASK must not be followed once the slot may have been opened again. That is a
  // documented limit.
  void OnMigrating() { ++openings_; }
  uint64_t reads() const { return reads_; }

 private:
  struct Command {
    std::optional<Value> write;  // 0 deletes
    uint64_t openings;
    int target = -1;  // of the ASK that it has got, or is waiting for
    bool asking = false;
    // While it waits for a reply.
    int64_t due_ms = 0;
    std::optional<Tenure> at = {};
    Value found = 0;
    size_t lsn = 0;
    uint64_t probe = 0;
  };

  int64_t Below(int64_t n) { return static_cast<int64_t>(world_.random().Below(static_cast<uint64_t>(n))); }
  // These return whether the command is over.
  bool Execute(int n, Command* command);
  bool AwaitReply(Command* command);
  void CheckRead(int n, Value value);

  World& world_;
  QuorumPlane& plane_;
  const KeyMover& mover_;
  const int part_;
  std::optional<Command> command_;
  std::vector<Value> possible_{0};  // the last known value, and those written since
  Value last_value_ = 0;
  std::optional<Command> last_asking_;
  uint64_t openings_ = 0, reads_ = 0;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_KEY_CLIENT_H_
