#include "node/server/health_watch.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <utility>

#include "bus/runtime/bus.h"
#include "bus/timeline/service.h"
#include "node/replication/replication_service.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

bus::timeline::Service* TimelineIfAny(const Node& node) {
  return node.bus() == nullptr ? nullptr : node.bus()->timeline();
}

}  // namespace

void HealthWatch::Review() {
  const ConfigPtr config = node_->config();
  if (struct statvfs disk{}; statvfs(config->home.c_str(), &disk) == 0) {
    disk_free_ = uint64_t{disk.f_bavail} * disk.f_frsize;
    // Nothing can be stored on a read-only file system, so its size does not matter.
    disk_total_ = (disk.f_flag & ST_RDONLY) != 0 ? 0 : uint64_t{disk.f_blocks} * disk.f_frsize;
  }
  if (TimelineIfAny(*node_) == nullptr) return;
  RecordTrouble();
  RecordBackup();
}

proto::ClientTrouble HealthWatch::Trouble() const {
  return clients_->Trouble(ReadClockNanos(CLOCK_MONOTONIC) / 1'000'000);
}

void HealthWatch::RecordTrouble() {
  const proto::ClientTrouble trouble = Trouble();
  std::map<std::string, std::string> current;
  for (const proto::ClientTrouble::Failure& failure : trouble.failure())
    current["no longer fail with " + failure.code()] = "fail with " + failure.example();
  if (trouble.has_slow_commits()) {
    current["are no longer delayed"] =
        trouble.slow_commits().own_disk() ? "are delayed by its disk" : "are delayed by its replicas";
  }
  bus::timeline::Service& timeline = *TimelineIfAny(*node_);
  for (const auto& [end, beginning] : recorded_) {
    if (!current.contains(end)) timeline.RecordClients(end, /*warning=*/false);
  }
  for (const auto& [end, beginning] : current) {
    if (!recorded_.contains(end)) timeline.RecordClients(beginning, /*warning=*/true);
  }
  recorded_ = std::move(current);
}

void HealthWatch::RecordBackup() {
  const int64_t last = replication_->last_backup_time();
  if (std::exchange(recorded_backup_, last) == last) return;
  // Every primary is told about a backup, and the owner of the first slot records it.
  const bus::TopologyPtr topology = node_->topology();
  if (topology != nullptr && topology->owner[0] == 0) TimelineIfAny(*node_)->RecordBackup();
}

HealthFigures HealthWatch::Figures() const {
  const proto::ClientTrouble trouble = Trouble();
  return {trouble.failure_size() != 0, trouble.has_slow_commits(), disk_free_, disk_total_};
}

void HealthWatch::AddBackups(proto::NodeStatus::Backups* out) const {
  int64_t last = replication_->last_backup_time();
  // The timeline outlasts restarts and failovers.
  if (const bus::timeline::Service* const timeline = TimelineIfAny(*node_)) {
    const auto entries = timeline->entries();
    const auto backup = std::ranges::find_if(*entries, [](const bus::timeline::EntryPtr& entry) {
      return static_cast<bus::timeline::Section>(entry->section()) == bus::timeline::Section::kBackups;
    });
    if (backup != entries->end()) last = std::max(last, (*backup)->unix_ms() / 1000);
  }
  const ConfigPtr config = node_->config();
  out->set_last_backup_time(last);
  out->set_last_archived_time(replication_->last_archived_time());
  out->set_max_age(config->backup_max_age);
  out->set_max_lag(config->archive_max_lag);
}

void HealthWatch::AddTo(proto::NodeStatus* status) const {
  *status->mutable_trouble() = Trouble();
  AddBackups(status->mutable_backups());
  if (disk_total_ == 0) return;
  status->mutable_disk()->set_free_bytes(disk_free_);
  status->mutable_disk()->set_total_bytes(disk_total_);
}

}  // namespace skein::node
