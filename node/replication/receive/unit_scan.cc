#include "node/replication/receive/unit_scan.h"

#include <string_view>

#include "node/replication/wire/flow_frame.h"
#include "storage/log/record.h"

namespace skein::node {

absl::StatusOr<bool> UnitScan::Advance(storage::Lsn last, const FlowSpool* spool) {
  if (absl::Status status = TakeFrames(); !status.ok()) return status;
  if (absl::Status status = TakeRecords(last); !status.ok()) return status;
  if (end_ > last || spool == nullptr) return false;
  const absl::StatusOr<std::string> piece = spool->Peek(spool_offset_);
  if (!piece.ok()) return piece.status();
  spool_offset_ += piece->size();
  frames_ += *piece;
  return !piece->empty();
}

absl::Status UnitScan::TakeFrames() {
  size_t done = 0;
  for (size_t used = 0;; done += used) {
    Frame frame;
    std::string why;
    const FrameResult result = DecodeFrame(std::string_view(frames_).substr(done), &frame, &used, &why);
    if (result == FrameResult::kIncomplete) break;
    if (result == FrameResult::kBad) return absl::DataLossError(why);
    storage::Lsn lsn;
    std::string_view bytes;
    if (frame.type == FrameType::kRecords && DecodeRecords(frame.payload, &lsn, &bytes)) records_ += bytes;
  }
  frames_.erase(0, done);
  return absl::OkStatus();
}

absl::Status UnitScan::TakeRecords(storage::Lsn last) {
  std::string_view rest = records_;
  while (end_ <= last && rest.size() >= storage::kRecordHeaderSize) {
    const absl::StatusOr<storage::RecordHeader> header = storage::DecodeRecordHeaderUnsummed(rest);
    if (!header.ok()) return header.status();
    const std::string_view body = rest.substr(storage::kRecordHeaderSize, header->body_size);
    if (body.size() < header->body_size) break;
    const absl::StatusOr<storage::UnitParts> parts = storage::ReadUnitParts(*header, body, shard_, shards_);
    if (!parts.ok()) return parts.status();
    for (const storage::UnitPart& part : *parts) storage::SetDependency(part, &dependencies_);
    end_ = header->lsn + storage::kRecordHeaderSize + body.size();
    rest.remove_prefix(storage::kRecordHeaderSize + body.size());
  }
  records_.erase(0, records_.size() - rest.size());
  return absl::OkStatus();
}

}  // namespace skein::node
