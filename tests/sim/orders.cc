#include "tests/sim/orders.h"

#include <vector>

#include "tests/sim/starts.h"

namespace skein::sim {
namespace {

class Explorer {
 public:
  Explorer(const Orders& orders, uint64_t* runs) : orders_(orders), runs_(runs) {}

  std::string All() {
    uint64_t end = 0;
    if (std::string wrong = Run(&end); !wrong.empty()) return wrong;
    return Choose(0, end);
  }

 private:
  // Every set of at most `late` numbers from `first` on that has those chosen so far.
  std::string Choose(uint64_t first, uint64_t end) {
    if (static_cast<int>(late_.size()) == orders_.late) return "";
    for (uint64_t n = first; n < end; ++n) {
      late_.push_back(n);
      // What is late makes others speak longer, and what they say then may be late as well.
      uint64_t longer = 0;
      std::string wrong = Run(&longer);
      if (wrong.empty()) wrong = Choose(n + 1, longer);
      late_.pop_back();
      if (!wrong.empty()) return wrong;
    }
    return "";
  }

  std::string Run(uint64_t* end) {
    ++*runs_;
    bus::EngineOptions options;
    options.node_timeout_ms = 1000;
    options.seeds = {{"skein", 17000}};
    World world(orders_.seed, options);
    world.faults.delay_max = world.faults.persist_max = world.faults.resolve_max = 1;
    world.late = late_;
    world.late_ms = orders_.late_ms;
    std::string alarm;
    world.on_note = [&](int n, const bus::NoteEffect& note) {
      if (orders_.clusters < 2 && note.text.find("another cluster") != std::string::npos) {
        alarm = "node " + std::to_string(n) + " says: " + note.text;
      }
    };
    for (int n = 0; n < orders_.nodes; ++n) {
      const bool whole = n >= orders_.nodes - orders_.clusters;
      world.AddNode(whole);
    }
    if (orders_.clusters == 2) world.Run(500);  // they begin as what they are to stay
    const bool agreed = world.RunUntil(20000, [&] { return NotClusters(world, orders_.clusters).empty(); });
    *end = world.begun();
    if (agreed) world.Run(orders_.late_ms + 1000);
    std::string wrong = !world.failure().empty() ? world.failure() : NotClusters(world, orders_.clusters);
    if (wrong.empty()) wrong = alarm;
    if (wrong.empty()) return "";
    std::string which;
    for (uint64_t n : late_) which += " " + std::to_string(n);
    return world.Trace() + std::to_string(orders_.nodes) + " nodes, " + std::to_string(orders_.clusters) +
           " with slots, seed " + std::to_string(orders_.seed) + ", late are" + which + ": " + wrong;
  }

  const Orders& orders_;
  uint64_t* runs_;
  std::vector<uint64_t> late_;
};

}  // namespace

std::string Explore(const Orders& orders, uint64_t* runs) { return Explorer(orders, runs).All(); }

}  // namespace skein::sim
