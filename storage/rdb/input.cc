#include "storage/rdb/input.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

#include "storage/base/copy_once.h"
#include "storage/rdb/crc64.h"

namespace skein::storage {

RdbFileInput::RdbFileInput(File* file, uint64_t offset, uint64_t size, bool sum,
                           std::function<void(uint64_t offset)> progress)
    : RdbInput(std::string_view()),
      file_(file),
      size_(size),
      sum_(sum),
      progress_(std::move(progress)),
      read_to_(std::min(offset, size)) {}

uint64_t RdbFileInput::Checksum() {
  if (at_ != summed_to_) {
    const std::string_view taken(summed_to_, static_cast<size_t>(at_ - summed_to_));
    if (sum_) crc_ = RdbCrc64(crc_, taken);
    if (tap_) tap_(taken);
    summed_to_ = at_;
  }
  return crc_;
}

std::string_view RdbFileInput::Peek(uint64_t size) {
  if (size > static_cast<uint64_t>(end_ - at_) && !Refill(size)) return {};
  return {at_, static_cast<size_t>(end_ - at_)};
}

void RdbFileInput::SetTap(std::function<void(std::string_view)> tap) {
  Checksum();
  tap_ = std::move(tap);
}

void RdbFileInput::Release(std::string_view taken) {
  Checksum();
  Discard(taken);
}

bool RdbFileInput::Resize(size_t capacity, size_t kept) {
  char* const room = static_cast<char*>(std::malloc(capacity));
  if (room == nullptr) {
    status_ = absl::ResourceExhaustedError(std::to_string(capacity) + " bytes for a string cannot be allocated");
    return false;
  }
  CopyOnce({at_, kept}, room);
  Discard({window_.get(), capacity_});
  window_.reset(room);
  capacity_ = capacity;
  return true;
}

bool RdbFileInput::Refill(uint64_t size) {
  if (size > left() || !status_.ok()) return false;
  Checksum();
  const auto kept = static_cast<size_t>(end_ - at_);
  // A string that is larger than the window has one of its own for as long as it is looked at.
  const size_t capacity =
      std::max<uint64_t>(std::min<uint64_t>(size, std::max(kept, kBelieved)), std::min<uint64_t>(kWindow, left()));
  if (capacity > capacity_ || (capacity_ > kWindow && size <= kWindow)) {
    if (!Resize(capacity, kept)) return false;
  } else if (kept != 0) {
    std::memmove(window_.get(), at_, kept);
  }
  at_ = summed_to_ = window_.get();
  end_ = at_ + kept;
  while (static_cast<uint64_t>(end_ - at_) < size) {
    const auto held = static_cast<size_t>(end_ - at_);
    if (held == capacity_) {
      if (!Resize(std::min<uint64_t>(size, 2 * uint64_t{capacity_}), held)) return false;
      at_ = summed_to_ = window_.get();
      end_ = at_ + held;
    }
    // A file may keep its own copy of what one call reads.
    const size_t want = std::min<uint64_t>({capacity_ - held, beyond(), kWindow});
    const absl::StatusOr<size_t> read = file_->ReadAt(read_to_, window_.get() + held, want);
    if (!read.ok()) {
      status_ = read.status();
      return false;
    }
    if (*read == 0) {
      status_ = absl::DataLossError("the file became shorter while it was read");
      return false;
    }
    end_ += *read;
    read_to_ += *read;
  }
  if (progress_) progress_(offset());
  return true;
}

}  // namespace skein::storage
