#include "ops/admin/standby/copy_sorter.h"

#include "ops/admin/base/status_macros.h"
#include "storage/shard/slot_effects.h"

namespace skein::admin {

absl::Status CopySorter::Add(uint16_t slot, const storage::RdbItem& item) {
  Content& content = slots_[slot];
  ++keys_;
  buffered_ -= content.rest.size();
  absl::Status spilled;
  const auto spill_if_large = [&] {
    if (content.rest.size() >= kPartBytes / 4) spilled.Update(Spill(content));
  };
  if (item.db != 0) storage::WriteSelect(item.db, &content.rest);
  RETURN_IF_ERROR(storage::WriteKey(item, &content.rest, spill_if_large));
  if (item.db != 0) storage::WriteSelect(0, &content.rest);
  spill_if_large();
  buffered_ += content.rest.size();
  if (buffered_ <= memory_limit_) return spilled;
  for (Content& each : slots_) spilled.Update(Spill(each));
  buffered_ = 0;
  return spilled;
}

absl::Status CopySorter::Spill(Content& content) {
  if (content.rest.empty()) return absl::OkStatus();
  std::string bytes;
  bytes.swap(content.rest);
  if (file_ == nullptr) {
    ASSIGN_OR_RETURN(file_, ScratchFile::Create());
  }
  content.spilled.emplace_back(file_->size(), bytes.size());
  return file_->Append(bytes);
}

bool CopySorter::FitsOnePart(uint16_t slot) const {
  size_t bytes = 0;
  for (const auto& [offset, size] : slots_[slot].spilled) bytes += size;
  return bytes <= kPartBytes;
}

absl::Status CopySorter::Read(uint16_t slot, absl::FunctionRef<absl::Status(std::string_view, bool)> take) {
  const bool splits = !FitsOnePart(slot);
  std::string part;
  storage::WriteEffect(storage::Verb::kFlushAll, {}, {}, &part);
  for (const auto& [offset, size] : slots_[slot].spilled) {
    if (splits && part.size() > kPartBytes) RETURN_IF_ERROR(take(std::exchange(part, {}), /*last=*/false));
    part.resize(part.size() + size);
    RETURN_IF_ERROR(file_->Read(offset, part.data() + part.size() - size, size));
  }
  return take(part.append(slots_[slot].rest), /*last=*/true);
}

}  // namespace skein::admin
