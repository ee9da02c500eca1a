// The data plane's side of key-by-key migration over a QuorumPlane, as node/migration/KEY_BY_KEY.md describes it. The
// first slot of each part holds one key, whose value 0 means that it does not exist.
#ifndef SKEIN_TESTS_SIM_KEY_MOVER_H_
#define SKEIN_TESTS_SIM_KEY_MOVER_H_

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "tests/sim/quorum_plane.h"

namespace skein::sim {

// The entry for the first slot of `part`, or null.
const bus::SlotMove* FindMove(const std::vector<bus::SlotMove>& moves, int part);

// Identifies the time for which a node is the elected primary without interruption.
struct Tenure {
  int node;
  uint32_t life, depositions;
  bool operator==(const Tenure&) const = default;
};

class KeyMover {
 public:
  // The pointers must outlive this.
  KeyMover(World* world, QuorumPlane* plane) : world_(*world), plane_(*plane) {}

  void Tend();
  // These return false and do nothing unless node `n` is ready for them as the source of an open slot.
  bool Migrate(int n, int part) { return Start(n, part, Kind::kMigrate); }
  bool HandOver(int n, int part) { return Start(n, part, Kind::kHandOver); }

  // Whether node `n` is an elected primary that runs commands at the moment.
  bool Leads(int n) const;
  Tenure TenureOf(int n) const { return {n, world_.life(n), plane_.depositions(n)}; }
  // Whether a command on the key has to wait at its owner, node `n`.
  bool Holds(int n, int part, bool write) const;

 private:
  enum class Kind : uint8_t { kMigrate, kReconcile, kRecall, kHandOver };
  // A request reaches the target even if its sender has given up.
  struct Request {
    Kind kind;
    int part, target;
    uint32_t target_life;
    bus::SlotMove move;
    uint64_t number;
    Value value;  // at the source; the reply to a recall has that of the target
    int64_t arrives_ms;
    std::optional<Tenure> executed = {};
    Lsns ends = {};
    bool answered = false;
  };
  // Each task syncs the slot, exchanges a request with the target, and syncs again. Some skip a step.
  struct Task {
    Kind kind;
    Lsns ends;
    int64_t deadline_ms;
    std::shared_ptr<Request> request = nullptr;
    bool concluded = false;  // only the last sync is left
    ReplyPtr reply = nullptr;
  };
  // What the source knows in one SlotMove::session.
  struct Source {
    Tenure tenure;
    uint64_t session;
    bool doubtful;  // the target may have a duplicate
    std::optional<Task> task = {};
  };
  struct Attempt {
    uint32_t life = 0;
    uint64_t fence = 0, number = 0;
  };
  using Place = std::pair<int, int>;  // node and part

  // The entry of node `n` for a slot that it is migrating, or null.
  const bus::SlotMove* MoveAt(int n, int part) const;
  bool IsCurrent(const Source& source, const bus::SlotMove& move) const;
  bool Start(int n, int part, Kind kind);
  void TendSource(int n, int part, const bus::SlotMove& move);
  // These return whether the task or the request is over.
  bool Work(int n, int part, const bus::SlotMove& move, Source* source);
  bool Serve(Request* request);
  void Send(int n, int part, const bus::SlotMove& move, Task* task);
  bool Admit(const Request& request, const bus::SlotMove& import);

  World& world_;
  QuorumPlane& plane_;
  std::map<Place, Source> sources_;
  std::map<Place, Attempt> latest_;                    // at targets
  std::map<std::pair<int, uint32_t>, uint64_t> sent_;  // attempts, by node and life
  std::list<std::shared_ptr<Request>> requests_;
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_KEY_MOVER_H_
