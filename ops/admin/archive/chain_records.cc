#include "ops/admin/archive/chain_records.h"

#include <algorithm>

#include "fmt/format.h"
#include "ops/admin/archive/segment_log.h"
#include "ops/admin/base/status_macros.h"
#include "storage/base/thread.h"
#include "storage/log/unit.h"

namespace skein::admin {
namespace {

// The effects of a record that name the parts of its unit. Searching a spooled body would make all of it resident.
std::string UnitEffectsOf(std::string_view body) {
  std::string effects;
  for (std::vector<std::string_view> words; storage::TakeResp(&body, &words);) {
    if (words[0].starts_with(storage::kUnitEffect)) storage::AppendResp(words, &effects);
  }
  return effects;
}

}  // namespace

absl::StatusOr<ChainRecords> ChainRecords::Fetch(const StoreOpener& open_archive, const ChainPlan& plan,
                                                 UnixMillis time, Output& output) {
  ASSIGN_OR_RETURN(std::unique_ptr<ScratchFile> file, ScratchFile::Create());
  ChainRecords records(plan.chain, BinSpool(std::move(file), plan.chain->logs.size()));
  for (const Chain::Log& log : plan.chain->logs) records.cuts_.push_back(log.start);
  RETURN_IF_ERROR(records.Download(open_archive, time, output));
  RETURN_IF_ERROR(records.Cut(plan, time));
  return records;
}

absl::Status ChainRecords::Download(const StoreOpener& open_archive, UnixMillis time, Output& output) {
  // A record has the time at which its command began, so it can follow a checkpoint with a later time.
  constexpr UnixMillis kMarginMs = 1000;
  ASSIGN_OR_RETURN(const std::unique_ptr<Store> archive, open_archive());
  const std::unique_ptr<Store> folder = archive->Child(chain_->name);
  ASSIGN_OR_RETURN(std::vector<std::string> segments, folder->List());
  const std::string next = SegmentName(chain_->until);
  std::erase_if(segments, [&](const std::string& name) { return !ops::ParseNumber(name) || name >= next; });
  // The manifest of the last segment that is read tells whether any before it is missing.
  std::vector<Chain::Log> expected = chain_->logs;
  if (const auto last = std::ranges::upper_bound(segments, SegmentName(time + kMarginMs)); last != segments.end()) {
    if (const absl::StatusOr<Chain> there = ReadSegmentManifest(*folder->Child(*last));
        there.ok() && chain_->Continues(*there, *last)) {
      expected = there->logs;
      segments.erase(last + 1, segments.end());
    }
  }
  RETURN_IF_ERROR(DownloadSegments(open_archive, segments, output));
  for (size_t shard = 0; shard < cuts_.size(); ++shard) {
    if (shard < expected.size() && LsnOfPosition(expected[shard].position) == cuts_[shard]) continue;
    return absl::DataLossError(fmt::format("{} lacks the changes of storage shard {} from LSN {} on; a file is missing",
                                           folder->Text(), shard, cuts_[shard]));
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
    if (shard >= cuts_.size() || lsn != cuts_[shard]) return absl::DataLossError("the changes before it are missing");
    cuts_[shard] += bytes.size();
    return spool_.Append(shard, {bytes});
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

absl::Status ChainRecords::Cut(const ChainPlan& plan, UnixMillis time) {
  const auto shards = static_cast<uint32_t>(cuts_.size());
  // Each log ends before its first record that is too late, or that is a part of a unit of which another is cut off.
  for (bool again = true; std::exchange(again, false);) {
    bool has_units = false;
    for (uint32_t shard = 0; shard < shards; ++shard) {
      RETURN_IF_ERROR(Read(shard, [&](const storage::RecordHeader& header, std::string_view body) -> absl::Status {
        bool counts = header.time <= time || header.lsn < plan.floors[shard];
        const std::string unit = counts && header.slot == storage::kNoSlot ? UnitEffectsOf(body) : "";
        if (!unit.empty()) {
          ASSIGN_OR_RETURN(const storage::UnitParts parts, storage::ReadUnitParts(header, unit, shard, shards));
          counts = std::ranges::all_of(parts, [&](const storage::UnitPart& p) { return p.lsn < cuts_[p.shard]; });
          has_units = true;
        }
        if (!counts) {
          cuts_[shard] = header.lsn;
          again = true;
        }
        return absl::OkStatus();
      }));
    }
    again = again && has_units;
  }
  return absl::OkStatus();
}

absl::Status ChainRecords::Read(uint32_t shard, RecordSplitter::OnRecord on_record) {
  splitter_ = RecordSplitter(chain_->logs[shard].start);
  return spool_.Read(shard, [&](std::string_view chunk) {
    return splitter_.Add(chunk, [&](const storage::RecordHeader& header, std::string_view body) {
      const bool counts = header.kind == storage::RecordKind::kData && header.lsn < cuts_[shard];
      return counts ? on_record(header, body) : absl::OkStatus();
    });
  });
}

}  // namespace skein::admin
