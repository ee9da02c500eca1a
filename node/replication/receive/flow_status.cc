#include "node/replication/receive/flow_status.h"

#include <variant>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"

namespace skein::node {
namespace {

struct FlowPublisher : FlowContext {
  void operator()(const flow::Note& note) const {
    LOG_IF(INFO, note.level == flow::Note::Level::kInfo) << note.text;
    LOG_IF(WARNING, note.level == flow::Note::Level::kWarning) << note.text;
    LOG_IF(ERROR, note.level == flow::Note::Level::kError) << note.text;
  }

  void operator()(const flow::ShowState& show) const {
    const bool changed = show.state != show.previous;
    if (changed && show.previous == FlowState::kConnected) status->down_since_ms.store(loop->now_mono_ms());
    if (show.state == FlowState::kConnected) {
      loop->copy().full_sync().SetContinuing(host->index, link->fetches() ? std::string() : link->run_id);
      loop->node().shards().units().Connect(host->index, link->run_id);
      status->down_since_ms.store(-1);
      const storage::MutexLock lock(&status->mutex);
      status->error.clear();
    }
    // First, so that a replica whose link is shown as up serves reads.
    if (show.origin) (*this)(flow::Announce::kOrigin);
    status->state.store(show.state);
    if (changed) loop->events().OnFlowChanged();
  }

  void operator()(const flow::ShowError& error) const {
    if (error.permanent) LOG(ERROR) << "following " << link->address() << ": " << error.text;
    const storage::MutexLock lock(&status->mutex);
    // Attempts that fail for the same reason are logged once.
    if (!error.permanent && status->error != error.text) {
      LOG(WARNING) << "shard " << host->index << ": following " << link->address() << ": " << error.text;
    }
    status->error = error.text;
  }

  void operator()(const flow::ShowContact& show) const { status->heard_ms.store(show.ms, std::memory_order_relaxed); }

  void operator()(const flow::ShowCommitted& show) const {
    loop->exports().SetUpstream(host->index, show.lsn.value_or(ExportGate::kAll));
  }

  void operator()(const flow::ShowLost& lost) const {
    status->lost_records.fetch_add(lost.records);
    status->lost_bytes.fetch_add(lost.bytes);
  }

  void operator()(const flow::ShowRefusing& show) const {
    loop->copy().origins().SetRefusing(host->index, show.refusing, show.snapshot_ms);
  }

  void operator()(const flow::ShowOutdated& show) const {
    loop->copy().origins().SetOutdated(host->index, show.shared);
  }

  void operator()(flow::Announce what) const {
    switch (what) {
      case flow::Announce::kPrimaryServes:
        return loop->copy().set_inquired(false);
      case flow::Announce::kRunId: {
        const storage::MutexLock lock(&status->mutex);
        status->primary_id = link->run_id;
        return;
      }
      case flow::Announce::kStreaming:
        return loop->copy().full_sync().SetStreaming(host->index, true);
      case flow::Announce::kOrigin:
        return loop->copy().origins().Set(host->index, {link->upstream.shard_id, link->upstream.name(), link->run_id,
                                                        host->log()->history(), link->heard_ms, link->changed_ms});
      case flow::Announce::kKeepFiles:
        return loop->copy().file_keeper().Request();
      case flow::Announce::kStopped:
        return status->stopped.store(true);
    }
  }
};

}  // namespace

void PublishFlowReport(const FlowContext& context, const flow::Report& report) {
  std::visit(FlowPublisher{context}, report);
}

}  // namespace skein::node
