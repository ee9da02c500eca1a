#include "ops/admin/archive/chain_records.h"

#include <algorithm>

#include "fmt/format.h"
#include "ops/admin/archive/segment_log.h"
#include "ops/admin/base/status_macros.h"
#include "storage/base/thread.h"

namespace skein::admin {

absl::StatusOr<ChainRecords> ChainRecords::Fetch(const StoreOpener& open_archive, const ChainPlan& plan,
                                                 Output& output) {
  std::vector<Lsn> starts;
  starts.reserve(plan.chain->logs.size());
  for (const Chain::Log& log : plan.chain->logs) starts.push_back(log.start);
  ChainRecords records(plan.chain, starts);
  RETURN_IF_ERROR(records.Download(open_archive, plan.segment_time, output));
  RETURN_IF_ERROR(records.Cut(plan));
  return records;
}

absl::Status ChainRecords::Download(const StoreOpener& open_archive, UnixMillis segment_time, Output& output) {
  // A record has the time at which its command began, so it can follow a checkpoint with a later time.
  constexpr UnixMillis kMarginMs = 1000;
  ASSIGN_OR_RETURN(const std::unique_ptr<Store> archive, open_archive());
  const std::unique_ptr<Store> folder = archive->Child(chain_->name);
  ASSIGN_OR_RETURN(std::vector<std::string> segments, folder->List());
  const std::string next = SegmentName(chain_->SegmentTime());
  std::erase_if(segments, [&](const std::string& name) { return !ops::ParseNumber(name) || name >= next; });
  // The manifest of the last segment that is read tells whether any before it is missing.
  std::vector<Chain::Log> expected = chain_->logs;
  if (const auto last = std::ranges::upper_bound(segments, SegmentName(segment_time + kMarginMs));
      last != segments.end()) {
    if (const absl::StatusOr<Chain> there = ReadSegmentManifest(*folder->Child(*last));
        there.ok() && chain_->Continues(*there, *last)) {
      expected = there->logs;
      segments.erase(last + 1, segments.end());
    }
  }
  RETURN_IF_ERROR(DownloadSegments(open_archive, segments, output));
  logs_.Seal();
  for (uint32_t shard = 0; shard < logs_.size(); ++shard) {
    if (shard < expected.size() && LsnOfPosition(expected[shard].position) == logs_.end(shard)) continue;
    return absl::DataLossError(fmt::format("{} lacks the changes of storage shard {} from LSN {} on; a file is missing",
                                           folder->Text(), shard, logs_.end(shard)));
  }
  return absl::OkStatus();
}

// A day has 20,000 segments, so the latency of object storage matters more than its speed.
absl::Status ChainRecords::DownloadSegments(const StoreOpener& open_archive, const std::vector<std::string>& segments,
                                            Output& output) {
  constexpr size_t kLanes = 8;
  struct Lane {
    std::unique_ptr<Store> archive;
    absl::StatusOr<SegmentLogReader> next;  // valid once the thread has been joined
    storage::Thread thread;
  };
  std::vector<Lane> lanes(std::min(kLanes, segments.size()));
  const auto request = [&](size_t index) {
    Lane& lane = lanes[index % kLanes];
    const std::string* const segment = &segments[index];
    const auto open = [chain = chain_, &lane, segment] {
      const std::string name = chain->LogNameIn(*segment);
      lane.next = absl::NotFoundError("");
      if (!name.empty()) lane.next = SegmentLogReader::Open(*lane.archive->Child(chain->name)->Child(*segment), name);
    };
    if (!lane.thread.Start("download", open).ok()) open();  // the download is then only slower
  };
  const auto add_piece = [this](uint32_t shard, Lsn lsn, std::string_view bytes) {
    return logs_.Append(shard, lsn, bytes);
  };
  for (size_t i = 0; i < lanes.size(); ++i) {
    ASSIGN_OR_RETURN(lanes[i].archive, open_archive());
    request(i);
  }
  for (size_t i = 0; i < segments.size(); ++i) {
    output.Progress("reading changes", i, segments.size());
    Lane& lane = lanes[i % kLanes];
    lane.thread.Join();
    // Without a file, nothing was written then, or the LSNs will tell.
    if (absl::StatusOr<SegmentLogReader> log = std::move(lane.next); !absl::IsNotFound(log.status())) {
      RETURN_IF_ERROR(log.ok() ? log->Read(add_piece) : log.status());
    }
    if (i + kLanes < segments.size()) request(i + kLanes);
  }
  return absl::OkStatus();
}

// Each log ends before its first record that is too late, or whose transaction has a part behind such a record.
absl::Status ChainRecords::Cut(const ChainPlan& plan) {
  const auto counts = [&](uint32_t shard) -> absl::StatusOr<bool> {
    ASSIGN_OR_RETURN(const LogRecord* const head, logs_.Head(shard, plan.ceilings[shard]));
    return head != nullptr && (head->header.time <= plan.time || head->header.lsn < plan.floors[shard]);
  };
  while (true) {
    ASSIGN_OR_RETURN(const std::span<const LogRecord* const> parts, logs_.Next(counts));
    if (parts.empty()) break;
    for (const LogRecord* const part : parts) logs_.Skip(part->log);
  }
  for (uint32_t shard = 0; shard < logs_.size(); ++shard) {
    cuts_.push_back(logs_.lsn(shard));
    logs_.Rewind(shard, chain_->logs[shard].start);
  }
  return absl::OkStatus();
}

absl::Status ChainRecords::Read(uint32_t shard, RecordSplitter::OnRecord on_record) {
  for (logs_.Rewind(shard, chain_->logs[shard].start);; logs_.Skip(shard)) {
    ASSIGN_OR_RETURN(current_, logs_.Head(shard, cuts_[shard]));
    if (current_ == nullptr) return absl::OkStatus();
    RETURN_IF_ERROR(on_record(current_->header, current_->body.view()));
  }
}

}  // namespace skein::admin
