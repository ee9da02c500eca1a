#include "bus/quorum_wiring/quorum_admission.h"

namespace skein::bus {

std::string QuorumAdmission::WhyNotAdopt(const Record& record) const {
  if (!census_->any_governed() || record.knows_quorum) return "";
  return "runs a release without write-commit quorum: upgrade it, then it can join";
}

}  // namespace skein::bus
