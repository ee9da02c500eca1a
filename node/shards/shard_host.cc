#include "node/shards/shard_host.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/config/check.h"
#include "node/config/keyspace_events.h"
#include "storage/log/backlog.h"

namespace skein::node {

ShardHost::ShardHost(storage::Shard* shard, uint32_t shard_count, uint32_t home, LibraryListener on_libraries)
    : index(shard->index()),
      home(home),
      shard_(shard),
      shard_count_(shard_count),
      on_libraries_(std::move(on_libraries)) {
  state_.slots.resize(storage::kSlots / shard_count + 1);
  if (log() != nullptr) {
    state_.whole = end_ = log()->end();
    last_log_ = log();
    has_log_ = true;
  }
  shard->AddObserver(this);
  if (index == storage::kLibraryShard) on_libraries_(shard->libraries());
}

ShardFigures ShardHost::Figures() {
  ShardFigures figures = ShardFigures::Of(*shard());
  figures.watched_keys = state().watched.keys();
  figures.awaited_keys = state().blocked.keys();
  figures.awaited_for_any_change = state().blocked.KeysAwaitedForAnyChange();
  return figures;
}

void ShardHost::PublishFigures() {
  ShardFigures figures = Figures();
  const storage::MutexLock lock(&figures_mutex_);
  figures_ = std::move(figures);
}

ShardFigures ShardHost::published_figures() const {
  const storage::MutexLock lock(&figures_mutex_);
  return figures_;
}

void ShardHost::Configure(const Config& config, uint64_t version) {
  State& s = state();
  s.config_version = version;
  s.keyspace_events = (config.notify_keyspace_events & (kByKey | kByEvent)) != 0 ? config.notify_keyspace_events : 0;
  s.room_until = 0;
  shard_->set_limits(config.value_limits());
  shard_->set_access_rule(config.access_rule());
  if (!config.cluster_enabled || !config.cluster_slot_stats_enabled) {
    s.slot_stats.reset();
  } else if (s.slot_stats == nullptr) {
    s.slot_stats = std::make_unique<SlotStats>(shard_count_);
  }
  if (log() == nullptr) return;
  log()->set_fsync(EffectiveFsync(config));
  if (storage::Backlog* const backlog = log()->backlog()) backlog->set_limit(config.repl_backlog_size);
}

bool ShardHost::Publish() {
  if (const bool ready = state().blocked.any_ready(); ready != has_ready_clients()) {
    ready_.store(ready, std::memory_order_relaxed);
  }
  storage::Log* const now = log();
  if (now != current_log()) [[unlikely]] {
    if (now != nullptr) last_log_.store(now, std::memory_order_release);
    has_log_.store(now != nullptr, std::memory_order_release);
  } else if (now == nullptr || now->end() == end()) {
    return false;
  }
  if (now == nullptr) return false;
  now->Publish();
  end_.store(now->end(), std::memory_order_relaxed);
  return true;
}

void ShardHost::OnChange(const storage::Change& change) {
  State& s = state();
  if (!s.watched.empty()) s.watched.OnChange(change);
  if (!s.blocked.empty()) s.blocked.OnChange(change);
  const uint32_t events = s.keyspace_events;
  if (events == 0 || change.key.empty() || (events & ClassOfEvent(change.event)) == 0) return;
  if (!s.outbox->broker().has_subscriptions()) return;
  const auto publish = [&](const char* prefix, std::string_view name, std::string_view text) {
    s.outbox->Publish(ListedMessage::Kind::kKeyspaceEvent, absl::StrCat(prefix, change.db, "__:").append(name), text,
                      /*for_peers=*/false);
  };
  if ((events & kByKey) != 0) publish("__keyspace@", change.key, change.event);
  if ((events & kByEvent) != 0) publish("__keyevent@", change.event, change.key);
}

}  // namespace skein::node
