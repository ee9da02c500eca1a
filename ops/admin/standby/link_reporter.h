// Tells the nodes of a standby how far behind it is, and keeps other copies of the tool waiting meanwhile.
#ifndef SKEIN_OPS_ADMIN_STANDBY_LINK_REPORTER_H_
#define SKEIN_OPS_ADMIN_STANDBY_LINK_REPORTER_H_

#include <optional>
#include <string>
#include <string_view>

#include "ops/admin/base/patience.h"
#include "ops/admin/base/periodic_task.h"
#include "ops/admin/standby/site.h"

namespace skein::admin {

class LinkReporter {
 public:
  explicit LinkReporter(const Site& standby) : standby_(standby.Copy()) {}
  ~LinkReporter() { Leave(); }
  LinkReporter(const LinkReporter&) = delete;
  LinkReporter& operator=(const LinkReporter&) = delete;

  // Unavailable if another link is running, unless `displace` makes that one leave. This then waits until it
  // has sent its last steps, or has fallen silent, and is Unavailable if neither happens within a few seconds.
  absl::Status Start(bool displace);
  // The standby has all writes from before `complete`, which is empty while some slots are not followed.
  void Update(std::optional<Clock::time_point> complete, std::string problem);
  // Unavailable once another link has taken over, or the cluster's role has changed.
  absl::Status status() const { return task_.status(); }

  // Keeps a link that has taken over waiting, for as long as this is called again.
  void Linger();
  // Ends the reports, and gives up the turn.
  void Leave();

  // Leaves a finding on the nodes, unless another link is running.
  static void ReportEnd(Site& standby, std::string_view problem);

 private:
  absl::Status Report();

  Site standby_;
  bool started_ = false;
  Clock::time_point next_refresh_, next_lingering_;
  storage::Mutex mutex_;
  std::optional<Clock::time_point> complete_ ABSL_GUARDED_BY(mutex_);
  std::string problem_ ABSL_GUARDED_BY(mutex_);
  PeriodicTask task_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STANDBY_LINK_REPORTER_H_
