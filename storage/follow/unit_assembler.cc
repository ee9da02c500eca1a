#include "storage/follow/unit_assembler.h"

#include <utility>

namespace skein::storage {

UnitAssembler::UnitAssembler(uint32_t shards, LogOf log_of)
    : shards_(shards), log_of_(std::move(log_of)), incomplete_(shards), flows_(shards) {
  for (uint32_t shard = 0; shard < shards; ++shard) CheckComplete(shard);
}

void UnitAssembler::Connect(uint32_t shard, const std::string& source) {
  const MutexLock lock(&mutex_);
  flows_[shard].source = source;
}

void UnitAssembler::Disconnect(uint32_t shard) {
  Flow dropped;
  const MutexLock lock(&mutex_);
  std::swap(flows_[shard], dropped);
}

size_t UnitAssembler::IndependentBytes(std::string_view records) const {
  if (shards_ == 1) return records.size();
  for (std::string_view rest = records; !rest.empty();) {
    const std::string_view body = rest.substr(kRecordHeaderSize, RawBodySize(rest.data()));
    if (RawSlot(rest.data()) == kNoSlot) {
      // An invalid header is refused when it is applied.
      const absl::StatusOr<RecordHeader> header = DecodeRecordHeaderUnsummed(rest);
      if (header.ok() && MayBeUnitPart(*header, body)) return records.size() - rest.size();
    }
    rest.remove_prefix(kRecordHeaderSize + body.size());
  }
  return records.size();
}

void UnitAssembler::Hold(uint32_t shard, std::string_view records) {
  std::string copy(records);
  const MutexLock lock(&mutex_);
  flows_[shard].held = std::move(copy);
  flows_[shard].applied = 0;
  FindStep(shard);
}

void UnitAssembler::FindStep(uint32_t shard) {
  Flow& flow = flows_[shard];
  flow.parts.clear();
  flow.step_bytes = 0;
  const std::string_view rest = std::string_view(flow.held).substr(flow.applied);
  if (rest.empty() || !flow.status.ok()) return std::string().swap(flow.held);
  flow.step_bytes = IndependentBytes(rest);
  if (flow.step_bytes != 0) return;
  const RecordHeader header = *DecodeRecordHeaderUnsummed(rest);
  absl::StatusOr<UnitParts> parts =
      ReadUnitParts(header, rest.substr(kRecordHeaderSize, header.body_size), shard, shards_);
  if (flow.status = parts.status(); !parts.ok()) return;
  flow.parts = *std::move(parts);
  flow.step_bytes = kRecordHeaderSize + header.body_size;
}

bool UnitAssembler::SameSource(uint32_t a, uint32_t b) const {
  return !flows_[a].source.empty() && flows_[a].source == flows_[b].source;
}

const UnitPart* UnitAssembler::Awaited(uint32_t shard) const {
  for (const UnitPart& part : flows_[shard].parts) {
    const RecordLog* const other = log(part.shard);
    if (other == nullptr) return &part;
    if (flows_[part.shard].parts == flows_[shard].parts) continue;
    const PartState state = other->StateOf(part);
    if (state != PartState::kPresent && (state != PartState::kLost || !SameSource(shard, part.shard))) return &part;
  }
  return nullptr;
}

bool UnitAssembler::Ready(uint32_t shard) {
  const MutexLock lock(&mutex_);
  return flows_[shard].step_bytes != 0 && Awaited(shard) == nullptr;
}

void UnitAssembler::Apply(Follow follow) {
  const MutexLock lock(&mutex_);
  for (bool progress = true; std::exchange(progress, false);) {
    for (uint32_t shard = 0; shard < shards_; ++shard) {
      if (flows_[shard].step_bytes == 0 || Awaited(shard) != nullptr) continue;
      flows_[shard].parts.empty() ? TakeStep(shard, follow) : ApplyUnit(shard, follow);
      progress = true;
    }
  }
}

void UnitAssembler::ApplyUnit(uint32_t shard, Follow follow) {
  std::vector<RecordLog*> logs(shards_);
  UnitParts arrived, present;
  for (const UnitPart& part : flows_[shard].parts) {
    logs[part.shard] = log(part.shard);
    if (flows_[part.shard].parts == flows_[shard].parts) {
      arrived.push_back(part);
    } else if (logs[part.shard]->StateOf(part) == PartState::kPresent) {
      present.push_back(part);
    }
  }
  RecordLog::LinkUnit(logs, arrived);
  for (const UnitPart& part : arrived) {
    for (const UnitPart& other : present) logs[part.shard]->AddDependency(other);
    TakeStep(part.shard, follow);
  }
}

void UnitAssembler::TakeStep(uint32_t shard, Follow follow) {
  Flow& flow = flows_[shard];
  flow.status = follow(shard, std::string_view(flow.held).substr(flow.applied, flow.step_bytes));
  flow.applied += flow.step_bytes;
  FindStep(shard);
}

UnitAssembler::Progress UnitAssembler::Poll(uint32_t shard) {
  const MutexLock lock(&mutex_);
  Progress progress;
  if (const RecordLog* const own = log(shard)) progress.end = own->end();
  if (flows_[shard].step_bytes == 0) progress.done = flows_[shard].status;
  const UnitPart* const awaited = Awaited(shard);
  if (const RecordLog* const other = awaited != nullptr ? log(awaited->shard) : nullptr) {
    progress.awaited_end = other->end();
    progress.doubtful = SameSource(shard, awaited->shard) && other->StateOf(*awaited) == PartState::kUnknown;
  }
  return progress;
}

bool UnitAssembler::CheckComplete(uint32_t shard) {
  const MutexLock lock(&mutex_);
  bool incomplete = false;
  // A storage shard without a log is being replaced, and is checked afterwards.
  for (uint32_t owner = 0; owner < shards_; ++owner) {
    RecordLog* const dependent = log(owner);
    if (dependent == nullptr) continue;
    for (const UnitPart& part : dependent->dependencies()) {
      const RecordLog* const other = owner == shard || part.shard == shard ? log(part.shard) : nullptr;
      if (other == nullptr) continue;
      const PartState state = other->StateOf(part);
      if (state == PartState::kLost && SameSource(owner, part.shard)) {
        dependent->RemoveDependency(part);
      } else if (state != PartState::kPresent) {
        incomplete = true;
      }
    }
  }
  if (incomplete_[shard].exchange(incomplete) != incomplete) incomplete_count_ += incomplete ? 1 : -1;
  return !incomplete;
}

}  // namespace skein::storage
