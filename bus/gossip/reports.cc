#include "bus/gossip/reports.h"

#include "bus/gossip/pinger.h"

namespace skein::bus {

void FailureReports::TakeReport(Node* from, std::string_view suspect) {
  if (Node* node = failures_.TakeReport(*from, suspect); node != nullptr) pinger_.Ping(node, Tell::kNothing);
}

void FailureReports::OnSuspicions(Node* from, const proto::Suspicions& message) {
  if (message.suspect_size() + message.cleared_size() > static_cast<int>(kMaxNodes)) {
    ++stats_.messages_refused;
    return;
  }
  for (const std::string& id : message.suspect()) TakeReport(from, id);
  for (const std::string& id : message.cleared()) failures_.TakeCleared(*from, id);
}

void FailureReports::OnFailed(Node* from, const proto::Failed& message) {
  if (message.id_size() > static_cast<int>(kMaxNodes)) {
    ++stats_.messages_refused;
    return;
  }
  for (const std::string& id : message.id()) failures_.TakeFailed(*from, id);
}

}  // namespace skein::bus
