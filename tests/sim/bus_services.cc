#include "tests/sim/bus_services.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "bus/timeline/file.h"

namespace skein::sim {
namespace {

// As in bus/timeline/service.cc and disk_thread.cc.
constexpr int64_t kTimelinePauseMs = 20, kTimelineSaveMs = 1000;

std::shared_ptr<const std::string> RulesOfAUser() { return std::make_shared<const std::string>(100, 'r'); }

}  // namespace

void SimCatalog::OnEffect(const bus::Effect& effect) {
  if (const auto* message = std::get_if<bus::CatalogEffect>(&effect)) inbox_.push_back(*message);
}

void SimCatalog::Step() {
  const bus::TopologyPtr& topology = world_.applied(node_);
  if (!protocol_.has_value()) {
    protocol_.emplace(saved_, *topology, world_.random().Next(), static_cast<Host*>(this));
  } else if (topology != topology_) {
    protocol_->SetTopology(*topology);
  } else if (inbox_.empty() && !protocol_->busy() && NowMs() < ticked_ms_ + bus::catalog::Protocol::kTickMs) {
    return;
  }
  topology_ = topology;
  for (const bus::CatalogEffect& effect : std::exchange(inbox_, {})) protocol_->Receive(effect.from, effect.message);
  protocol_->Tick();
  ticked_ms_ = NowMs();
}

void SimCatalog::Crash() {
  protocol_.reset();
  inbox_.clear();
  unanswered_ = 0;
}

void SimCatalog::Set(const std::string& key) {
  if (!protocol_.has_value()) return world_.Broken("a shared change was sent to a node that is down");
  const auto change = [key](const bus::catalog::Entries&, bool) {
    return bus::catalog::Changes{{key, RulesOfAUser()}};
  };
  const auto done = [this](const absl::Status& status) {
    --unanswered_;
    if (!status.ok()) world_.Broken("a shared change has failed: " + status.ToString());
  };
  ++unanswered_;
  protocol_->Submit({world_.random().Next(), change, done});
}

bool SimCatalog::active() const {
  return protocol_.has_value() && protocol_->stage() == bus::catalog::Stage::kActive && !protocol_->busy();
}

void SimCatalog::Send(const std::string& node_id, std::string message) {
  world_.Command(node_, bus::CatalogCommand{node_id, std::move(message)});
}

absl::Status SimCatalog::Save(const bus::catalog::Saved& saved, const proto::CatalogRecord* added) {
  saved_ = saved;
  disk_.Add(added != nullptr ? added->ByteSizeLong() : saved.Whole().ByteSizeLong());
  if (!saved.state.empty() && (added == nullptr || !added->update().entries().empty())) {
    world_.Command(node_, bus::NoteSharedStateCommand{saved.state.version.round});
  }
  return absl::OkStatus();
}

bus::catalog::Entries SimCatalog::OwnEntries() { return {{"user/default", RulesOfAUser()}}; }

bus::Now SimTimeline::now() const {
  constexpr int64_t kUnixStartMs = 1'700'000'000'000;
  return {world_.clock(node_), kUnixStartMs + world_.now()};
}

void SimTimeline::OnEffect(const bus::Effect& effect) {
  if (std::holds_alternative<bus::PublishEffect>(effect) || std::holds_alternative<bus::TimelineEffect>(effect) ||
      std::holds_alternative<bus::Fact>(effect)) {
    inbox_.push_back(effect);
  }
}

void SimTimeline::Start(bus::TopologyPtr topology) {
  const auto send = [this](std::vector<std::string> ids, std::string message) {
    world_.Command(node_, bus::TimelineCommand{std::move(ids), std::move(message)});
  };
  timeline_.emplace(std::move(topology), send, world_.random().Next(), now());
  timeline_->OnLoaded(bus::timeline::DecodeFile(file_).value_or(proto::TimelineFile()));
}

void SimTimeline::Take(const bus::Effect& effect) {
  const auto* const publish = std::get_if<bus::PublishEffect>(&effect);
  if (publish != nullptr && !timeline_.has_value()) Start(publish->topology);
  if (!timeline_.has_value()) return;
  if (publish != nullptr) {
    timeline_->OnTopology(publish->topology, now());
  } else if (const auto* message = std::get_if<bus::TimelineEffect>(&effect)) {
    timeline_->OnMessage(message->from, message->message, now());
  } else {
    timeline_->OnFact(std::get<bus::Fact>(effect), now());
  }
}

void SimTimeline::Step() {
  const int64_t now_ms = now().mono_ms;
  if (now_ms < paused_until_ms_ || (inbox_.empty() && now_ms < std::min(due_ms_, save_ms_))) return;
  for (const bus::Effect& effect : std::exchange(inbox_, {})) Take(effect);
  if (!timeline_.has_value()) return;
  due_ms_ = timeline_->Tick(now());
  if (const uint64_t digest = timeline_->entries().digest(); std::exchange(digest_, digest) != digest) {
    paused_until_ms_ = now_ms + kTimelinePauseMs;
    save_ms_ = std::min(save_ms_, now_ms + kTimelineSaveMs);
  }
  if (now_ms < save_ms_) return;
  save_ms_ = INT64_MAX;
  file_ = bus::timeline::EncodeFile(timeline_->cluster_id(), timeline_->entries().List());
  disk_.Add(file_.size());
}

void SimTimeline::Crash() {
  timeline_.reset();
  inbox_.clear();
  digest_ = 0;
  save_ms_ = INT64_MAX;
}

void SimTimeline::Record(const bus::timeline::ClientChange& change) {
  if (timeline_.has_value()) timeline_->OnChange(change, now());
  due_ms_ = 0;
}

void SimTimeline::Record(const bus::timeline::Migration& migration) {
  if (timeline_.has_value()) timeline_->OnMigration(migration, now());
  due_ms_ = 0;
}

}  // namespace skein::sim
