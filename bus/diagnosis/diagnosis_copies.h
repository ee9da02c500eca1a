// Compares the copies of a shard's data. Every finding that promotes a node gets its choice from here.
//
// One primary writes each reign, so two logs that share a reign agree up to the end of the shorter part of it. What
// follows is what the other log lacks. Logs without a common reign can be compared only by their numbers of keys.
#ifndef SKEIN_BUS_DIAGNOSIS_DIAGNOSIS_COPIES_H_
#define SKEIN_BUS_DIAGNOSIS_DIAGNOSIS_COPIES_H_

#include <string>

#include "bus/diagnosis/diagnosis_checks.h"

namespace skein::bus::diagnosis {

class Copies {
 public:
  // `candidates`: the nodes of one shard that can be promoted, at least one. Borrows `cluster`.
  Copies(const Cluster& cluster, const Nodes& candidates);

  // The candidate with the best data. It does not depend on which node is asked.
  NodeIndex best() const { return best_; }

  // Adds the comparison to the fix.
  Finding Show(Finding finding) const;
  // For commands that promote best() and may lose data. Also adds what they lose, and removes them while a running
  // node may have a better copy.
  Finding Vet(Finding finding) const;

 private:
  std::string Describe(NodeIndex node) const;
  std::string Loss() const;
  std::string Obstacle() const;

  const Cluster& cluster_;
  NodeIndex best_;
  Nodes candidates_;
  Nodes others_, unreachable_;  // together, the shard's nodes without best_
};

}  // namespace skein::bus::diagnosis

#endif  // SKEIN_BUS_DIAGNOSIS_DIAGNOSIS_COPIES_H_
