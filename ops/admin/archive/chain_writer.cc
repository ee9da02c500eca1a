#include "ops/admin/archive/chain_writer.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/store/split_file.h"
#include "storage/base/wall_clock.h"
#include "storage/shard/effect_rows.h"

namespace skein::admin {
namespace {

void FindFlushes(const storage::RecordHeader& header, std::string_view body, std::vector<Flush>* flushes) {
  uint32_t db = header.db;
  for (Words words; storage::TakeResp(&body, &words) && !words.empty() && flushes->size() < kMaxFlushes;) {
    const std::string_view name = words[0].substr(0, words[0].find(':'));
    if (name == "SELECT") db = static_cast<uint32_t>(ops::ParseNumber(words.back()).value_or(0));
    const storage::EffectRow* const row = storage::FindEffect(name);
    if (row == nullptr || row->shape.scope != storage::EffectScope::kDatabases || !row->Takes(words.size())) continue;
    std::string text(name);
    if (row->shape.action == storage::EffectAction::kFlushDatabase)
      text += fmt::format(" {}", storage::DatabaseNumber(db));
    for (size_t i = 1; i < words.size(); ++i) text += fmt::format(" {}", words[i]);
    flushes->push_back({header.time, std::move(text)});
  }
}

}  // namespace

ChainWriter::ChainWriter(Store* archive, Chain chain, const ChangeFeed& feed)
    : archive_(archive), folder_(archive->Child(chain.name)), chain_(std::move(chain)) {
  if (chain_.logs.empty()) {
    for (const Lsn start : feed.ends()) chain_.logs.push_back({start, 0, ""});
    snapshots_missing_ = feed.shards();
  }
  chain_.databases = std::max(chain_.databases, feed.databases());
  for (const Lsn start : feed.ends()) splitters_.emplace_back(start, /*skip_single_slot=*/true);
  segment_name_ = SegmentName(chain_.SegmentTime());
  chain_.log_names.push_back({segment_name_, log_name_});
}

absl::Status ChainWriter::OpenSegment() {
  if (segment_ != nullptr) return absl::OkStatus();
  if (chain_.from == 0) RETURN_IF_ERROR(folder_->Prepare());
  segment_ = folder_->Child(segment_name_);
  return segment_->Prepare();
}

absl::Status ChainWriter::Add(const FeedMessage& message) {
  using Kind = FeedMessage::Kind;
  if (message.kind == Kind::kSnapshot || message.kind == Kind::kSnapshotEnd) return AddSnapshot(message);
  if (message.kind == Kind::kRecords) return AddRecords(message);
  if (message.kind == Kind::kCheckpoint) return AddCheckpoint(message);
  if (message.kind == Kind::kSlotChange) slot_changes_.push_back(message);
  return absl::OkStatus();
}

absl::Status ChainWriter::AddSnapshot(const FeedMessage& message) {
  if (message.shard + snapshots_missing_ != chain_.logs.size()) return absl::InternalError("unexpected snapshot");
  RETURN_IF_ERROR(OpenSegment());
  if (snapshot_ == nullptr) {
    ASSIGN_OR_RETURN(snapshot_, CreateSplitFile(segment_.get(), SnapshotName(message.shard), &files_));
  }
  if (message.kind == FeedMessage::Kind::kSnapshot) return snapshot_->Append(message.bytes);
  chain_.logs[message.shard].memory = message.number;
  --snapshots_missing_;
  return std::exchange(snapshot_, nullptr)->Finish();
}

absl::Status ChainWriter::AddRecords(const FeedMessage& message) {
  RETURN_IF_ERROR(OpenSegment());
  if (!log_) {
    ASSIGN_OR_RETURN(std::unique_ptr<FileWriter> file, CreateSplitFile(segment_.get(), log_name_, &files_));
    log_.emplace(std::move(file));
  }
  RETURN_IF_ERROR(log_->Append(message.shard, message.lsn, message.bytes));
  return splitters_[message.shard].Add(message.bytes, [&](const storage::RecordHeader& header, std::string_view body) {
    if (header.kind != storage::RecordKind::kData) return absl::OkStatus();
    FindFlushes(header, body, &flushes_);
    ASSIGN_OR_RETURN(std::optional<FeedMessage> change, SlotChangeIn(message.shard, header, body));
    if (change) slot_changes_.push_back(*std::move(change));
    return absl::OkStatus();
  });
}

absl::Status ChainWriter::AddCheckpoint(const FeedMessage& message) {
  if (snapshots_missing_ != 0) return absl::InternalError("the change feed lacks a snapshot");
  // They come from two sources: the ownership records, and the messages that follow those records.
  std::ranges::stable_sort(slot_changes_, {}, &FeedMessage::lsn);
  for (const FeedMessage& change : std::exchange(slot_changes_, {})) chain_.NoteSlots(change);
  chain_.NoteCheckpoint(message, std::exchange(flushes_, {}), storage::WallClock());
  // Segment names must ascend, even if the primary's clock has not advanced.
  if (SegmentName(chain_.SegmentTime()) == segment_name_) ++chain_.until;
  if (log_) log_->Checkpoint();
  has_progress_ = true;
  return absl::OkStatus();
}

absl::Status ChainWriter::Publish(const Fence& fence) {
  absl::Status status = fence.Check(*archive_);
  // A store without conditional writes would not report the late segment of the previous follower.
  if (status.ok() && !has_committed_) {
    const absl::Status read = ReadManifestText(*segment_).status();
    if (!absl::IsNotFound(read)) status = read.ok() ? absl::AlreadyExistsError("") : read;
  }
  if (status.ok()) {
    status = segment_->Publish(files_, chain_.Text());
    if (!absl::IsAlreadyExists(status))
      return status;  // The manifest may exist even after a failure, so the files stay.
  }
  segment_->Discard(files_);
  if (!absl::IsAlreadyExists(status)) return status;
  // Any later conflict is with a follower that has ignored the fence.
  return has_committed_ ? ReplacedByAnotherFollower(*archive_) : AdoptLateSegment();
}

absl::Status ChainWriter::AdoptLateSegment() {
  absl::StatusOr<Chain> late = ReadSegmentManifest(*segment_);
  if (absl::IsNotFound(late.status())) return ReplacedByAnotherFollower(*archive_);
  RETURN_IF_ERROR(late.status());
  late->name = chain_.name;
  chain_ = *std::move(late);
  return absl::AlreadyExistsError("the previous follower has completed " + segment_->Text());
}

absl::Status ChainWriter::Commit(const Fence& fence) {
  RETURN_IF_ERROR(OpenSegment());
  if (log_) RETURN_IF_ERROR(log_->Finish());
  log_.reset();
  chain_.data_files += files_.size();
  RETURN_IF_ERROR(Publish(fence));
  has_committed_ = true;
  if (segment_name_ == SegmentName(0)) RETURN_IF_ERROR(SyncArchive());
  // Each manifest describes the whole chain, so an idle cluster leaves nothing behind.
  if (empty_segment_ != nullptr) empty_segment_->Remove(std::string(kManifestName)).IgnoreError();
  empty_segment_ = files_.empty() ? std::move(segment_) : nullptr;
  segment_ = nullptr;
  segment_name_ = SegmentName(chain_.SegmentTime());
  files_.clear();
  has_progress_ = false;
  return absl::OkStatus();
}

// A commit makes the name of a segment durable, but not that of a new chain.
absl::Status ChainWriter::SyncArchive() {
  return IsUrl(archive_->Text()) ? absl::OkStatus() : storage::RealFileSystem()->SyncDir(archive_->Text());
}

void ChainWriter::Abandon() {
  snapshot_.reset();
  log_.reset();
  if (segment_ == nullptr || segment_name_ != SegmentName(0)) return;
  segment_->Delete().IgnoreError();
  folder_->Delete().IgnoreError();
}

}  // namespace skein::admin
