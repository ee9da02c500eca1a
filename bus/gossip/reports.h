// Passes what other nodes say about failures to the failure detector.
#ifndef SKEIN_BUS_GOSSIP_REPORTS_H_
#define SKEIN_BUS_GOSSIP_REPORTS_H_

#include <string_view>

#include "bus/api/engine.h"
#include "bus/gossip/failure_detector.h"
#include "bus/state/component.h"
#include "bus/state/limits.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class Pinger;

struct FailureReportsParts : Component {
  EngineStats& stats_;
  FailureDetector& failures_;
  Pinger& pinger_;
};

class FailureReports : private FailureReportsParts {
 public:
  explicit FailureReports(const FailureReportsParts& parts) : FailureReportsParts(parts) {}

  void TakeReport(Node* from, std::string_view suspect);
  void OnSuspicions(Node* from, const proto::Suspicions& message);
  void OnFailed(Node* from, const proto::Failed& message);
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_REPORTS_H_
