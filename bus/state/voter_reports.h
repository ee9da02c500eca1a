// The voters that suspect one member. When a zone is lost, each voter reports each node in it, so entries are small.
#ifndef SKEIN_BUS_STATE_VOTER_REPORTS_H_
#define SKEIN_BUS_STATE_VOTER_REPORTS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace skein::bus {

class VoterReports {
 public:
  struct Report {
    uint16_t voter : 16;  // Node::index
    int64_t at_ms : 48;
  };

  void Set(uint16_t voter, int64_t at_ms) {
    auto place = std::ranges::partition_point(reports_, [voter](Report report) { return report.voter < voter; });
    if (place == reports_.end() || place->voter != voter) place = reports_.insert(place, {voter, 0});
    place->at_ms = at_ms;
  }
  void Erase(uint16_t voter) {
    EraseIf([voter](Report report) { return report.voter == voter; });
  }
  template <typename Predicate>
  void EraseIf(Predicate matches) {
    std::erase_if(reports_, matches);
  }

  auto begin() const { return reports_.begin(); }
  auto end() const { return reports_.end(); }
  size_t size() const { return reports_.size(); }
  bool empty() const { return reports_.empty(); }

 private:
  std::vector<Report> reports_;  // sorted by voter
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_STATE_VOTER_REPORTS_H_
