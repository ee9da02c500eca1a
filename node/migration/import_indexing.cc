#include "node/migration/import_indexing.h"

#include <algorithm>

#include "node/migration/step.h"
#include "node/search/search_service.h"
#include "node/util/clock.h"

namespace skein::node {

absl::Status ImportIndexing::Begin() {
  SKEIN_STEP(AwaitBackfills());
  initial_bytes_ = worker_.node().search()->counted_bytes();
  other_backlog_ = Backlog();
  return absl::OkStatus();
}

absl::Status ImportIndexing::Pace() {
  constexpr uint64_t kMostAdded = 1024;
  constexpr int64_t kIntervalMs = 2;  // Reading the backlog visits every index.
  if (ReadMonoMs() < next_pace_ms_) return absl::OkStatus();
  SKEIN_STEP(AwaitBacklog(kMostAdded));
  next_pace_ms_ = ReadMonoMs() + kIntervalMs;
  return absl::OkStatus();
}

absl::Status ImportIndexing::PrepareCutover() {
  constexpr uint64_t kMostAdded = 128;
  SKEIN_STEP(AwaitBackfills());
  return AwaitBacklog(kMostAdded);
}

uint64_t ImportIndexing::growth() const {
  return std::max(worker_.node().search()->counted_bytes(), initial_bytes_) - initial_bytes_;
}

absl::Status ImportIndexing::AwaitBackfills() {
  const auto ended = [this] {
    const SearchFigures figures = worker_.node().search()->Figures();
    if (figures.backfills_paused != 0)
      return absl::UnavailableError("the target lacks the memory to build a search index: raise its maxmemory");
    if (figures.backfills_running == 0) return absl::OkStatus();
    return absl::UnavailableError("the target is building a search index (search_backfills_running in INFO)");
  };
  // This is less than the source's patience, so that it learns the reason.
  return worker_.Retry(ended, worker_.patience().timeout_ms / 3);
}

absl::Status ImportIndexing::AwaitBacklog(uint64_t most_added) {
  const auto is_short = [&] {
    const uint64_t backlog = Backlog();
    other_backlog_ = std::min(other_backlog_, backlog);
    return backlog <= other_backlog_ + most_added;
  };
  absl::Status status = worker_.Until(is_short, "the target is indexing the keys that it has received",
                                      worker_.patience().timeout_ms / 6);
  if (!absl::IsDeadlineExceeded(status)) return status;
  // Clients keep the indexes busy. A backlog only slows queries down, so it must not prevent a resharding.
  other_backlog_ = Backlog();
  return absl::OkStatus();
}

uint64_t ImportIndexing::Backlog() const {
  const SearchFigures figures = worker_.node().search()->Figures();
  return figures.backlog + figures.vector_backlog;
}

}  // namespace skein::node
