// The entries for slot migrations.
#ifndef SKEIN_BUS_TIMELINE_MIGRATIONS_H_
#define SKEIN_BUS_TIMELINE_MIGRATIONS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "bus/state/slots.h"
#include "bus/timeline/entry.h"

namespace skein::bus::timeline {

struct Migration {
  std::string source_id, target_id;
  std::vector<SlotRange> slots;
  int64_t duration_ms = 0;
  std::string error = "";  // empty: the slots have moved
  enum class Method : uint8_t { kAtomic, kAutomatic, kKeyByKey } method = Method::kAtomic;
};

Entry MigrationEntry(const Topology& topology, const Migration& migration);

// Finds this node's key-by-key imports in its topologies. Slots that follow each other closely share an entry.
class KeyImports {
 public:
  void OnTopology(const Topology& topology, int64_t now_ms);
  // Appends the runs that have ended. Returns when it must be called again.
  int64_t Tick(const Topology& topology, int64_t now_ms, std::vector<Draft>* out);

 private:
  struct Import {
    std::string source_id;
    int64_t began_ms;
  };
  struct Run {
    int64_t began_ms, ended_ms;
    SlotSet slots;
  };

  std::map<uint16_t, Import> open_;  // by slot
  std::map<std::string, Run> runs_;  // by the source's ID
};

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_MIGRATIONS_H_
