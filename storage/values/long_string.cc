#include "storage/values/long_string.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <new>
#include <utility>

#include "glog/logging.h"
#include "storage/base/memory.h"
#include "storage/base/prefetch.h"

namespace skein::storage {
namespace {

// With its head a piece is the largest of the allocator's small size classes: each larger allocation takes a page more
// than it asks for.
constexpr size_t kPieceBytes = size_t{14} << 10;
// Children of an inner part: four levels of them are more than the longest string.
constexpr int kFanoutBits = 6;
constexpr uint64_t kFanout = uint64_t{1} << kFanoutBits;

constexpr char kZeroPiece[kPieceBytes] = {};

bool AllZero(std::string_view bytes) { return std::memcmp(bytes.data(), kZeroPiece, bytes.size()) == 0; }

}  // namespace

struct LongString::Part {
  std::atomic<uint32_t> owners{1};
  uint8_t level = 0;       // 0: a piece
  uint8_t unused[3] = {};  // what follows is aligned
};

// What stands behind the end of the string is zero.
struct LongString::Piece : Part {
  static constexpr size_t kRoom = kPieceBytes - sizeof(Part);
  char bytes[kRoom];
};

// A child that is null stands for zeros.
struct LongString::Inner : Part {
  Part* children[kFanout];
};

size_t LongString::BytesOf(uint8_t level) { return AllocationSize(level == 0 ? sizeof(Piece) : sizeof(Inner)); }

LongString::Part* LongString::NewPart(uint8_t level) {
  static_assert(sizeof(Piece) == kPieceBytes);
  void* const memory = Allocate(BytesOf(level));
  Part* part;
  if (level == 0) {
    part = new (memory) Piece;
  } else {
    auto* const inner = new (memory) Inner;
    std::fill(inner->children, inner->children + kFanout, nullptr);
    part = inner;
  }
  part->level = level;
  return part;
}

void LongString::DropPart(Part* part) {
  if (part == nullptr || part->owners.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  if (part->level != 0) {
    for (Part* const child : static_cast<Inner*>(part)->children) DropPart(child);
  }
  std::free(part);
}

bool LongString::DropParts(Part* part, size_t* pieces) {
  if (part == nullptr) return false;
  if (*pieces == 0) return true;
  if (part->level == 0 || part->owners.load(std::memory_order_acquire) != 1) {
    DropPart(part);
    --*pieces;
    return false;
  }
  for (Part*& child : static_cast<Inner*>(part)->children) {
    if (DropParts(child, pieces)) return true;
    child = nullptr;
  }
  std::free(part);
  return false;
}

LongString::Part* LongString::OwnPart(Part** place, uint8_t level) {
  Part* const part = *place;
  if (part == nullptr) {
    bytes_ += BytesOf(level);
    return *place = NewPart(level);
  }
  // Pairs with the release of who dropped its share: what it read is read before this is changed.
  if (part->owners.load(std::memory_order_acquire) == 1) return part;
  void* const memory = Allocate(BytesOf(level));
  if (level == 0) {
    auto* const copy = new (memory) Piece;
    std::memcpy(copy->bytes, static_cast<Piece*>(part)->bytes, sizeof(copy->bytes));
    *place = copy;
  } else {
    auto* const copy = new (memory) Inner;
    for (uint64_t i = 0; i < kFanout; ++i) {
      Part* const child = copy->children[i] = static_cast<Inner*>(part)->children[i];
      if (child != nullptr) child->owners.fetch_add(1, std::memory_order_relaxed);
    }
    *place = copy;
  }
  (*place)->level = level;
  DropPart(part);
  return *place;
}

// ---- The string as a whole -----------------------------------------------------------------------------------------

LongString* LongString::New(std::string_view text) {
  auto* const string = new (Allocate(sizeof(LongString))) LongString;
  string->bytes_ = AllocationSize(sizeof(LongString));
  string->Write(0, text);
  return string;
}

void LongString::Drop(LongString* string) {
  if (string->owners_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  DropPart(string->root_);
  std::free(string);
}

bool LongString::DropSome(LongString* string, size_t pieces) {
  if (string->owners_.load(std::memory_order_acquire) == 1) {
    if (DropParts(string->root_, &pieces)) return true;
    string->root_ = nullptr;
  }
  Drop(string);
  return false;
}

LongString* LongString::Own(LongString* string) {
  if (string->owners_.load(std::memory_order_acquire) == 1) return string;
  auto* const own = new (Allocate(sizeof(LongString))) LongString;
  own->levels_ = string->levels_;
  own->root_ = string->root_;
  if (own->root_ != nullptr) own->root_->owners.fetch_add(1, std::memory_order_relaxed);
  own->size_ = string->size_;
  own->bytes_ = string->bytes_;
  Drop(string);
  return own;
}

bool LongString::RelocatePart(Part** place, uint64_t* cursor, Relocator* relocator) {
  if (*place == nullptr || (*place)->owners.load(std::memory_order_acquire) != 1) return true;
  Part* const part = *place = relocator->Relocate(*place);
  return part->level == 0 || relocator->VisitChildren(part->level, kFanout, cursor, [&](uint32_t i) {
    return RelocatePart(&static_cast<Inner*>(part)->children[i], cursor, relocator);
  });
}

LongString* LongString::Relocate(LongString* string, uint64_t* cursor, Relocator* relocator) {
  string = relocator->RelocateOwned(string, string->owners_);
  if (string->owners_.load(std::memory_order_acquire) != 1 || RelocatePart(&string->root_, cursor, relocator))
    *cursor = 0;
  return string;
}

// ---- Reading and writing -------------------------------------------------------------------------------------------

const LongString::Piece* LongString::FindPiece(uint64_t index) const {
  const Part* part = root_;
  for (int level = levels_; level > 0 && part != nullptr; --level) {
    part = static_cast<const Inner*>(part)->children[index >> (kFanoutBits * (level - 1)) & (kFanout - 1)];
  }
  return static_cast<const Piece*>(part);
}

LongString::Part** LongString::OwnPlace(uint64_t index) {
  Part** place = &root_;
  for (uint8_t level = levels_; level > 0; --level) {
    auto* const inner = static_cast<Inner*>(OwnPart(place, level));
    place = &inner->children[index >> (kFanoutBits * (level - 1)) & (kFanout - 1)];
  }
  return place;
}

void LongString::WritePiece(uint64_t index, size_t at, std::string_view bytes) {
  if (AllZero(bytes)) {
    const Piece* const piece = FindPiece(index);
    if (piece == nullptr) return;
    const std::string_view old(piece->bytes, Piece::kRoom);
    if (AllZero(old.substr(at + bytes.size())) && AllZero(old.substr(0, at))) {
      DropPart(std::exchange(*OwnPlace(index), nullptr));
      bytes_ -= BytesOf(0);
      return;
    }
  }
  Part** const place = OwnPlace(index);
  const bool is_new = *place == nullptr;
  auto* const piece = static_cast<Piece*>(OwnPart(place, 0));
  if (is_new && bytes.size() != Piece::kRoom) std::memset(piece->bytes, 0, sizeof(piece->bytes));
  CopyToColdMemory(piece->bytes + at, bytes.data(), bytes.size());
}

void LongString::ForEach(uint64_t offset, uint64_t size, Visit fn) const {
  DCHECK_LE(offset + size, size_);
  while (size > 0) {
    const Piece* const piece = FindPiece(offset / Piece::kRoom);
    const uint64_t at = offset % Piece::kRoom;
    const uint64_t count = std::min<uint64_t>(size, Piece::kRoom - at);
    fn({(piece == nullptr ? kZeroPiece : piece->bytes) + at, count});
    offset += count;
    size -= count;
  }
}

void LongString::Write(uint64_t offset, std::string_view bytes) {
  size_ = std::max(size_, offset + bytes.size());
  // Above a root that has no room for all pieces comes another one.
  while (size_ != 0 && (size_ - 1) / Piece::kRoom >> (kFanoutBits * levels_) != 0) {
    ++levels_;
    if (root_ == nullptr) continue;
    auto* const root = static_cast<Inner*>(NewPart(levels_));
    root->children[0] = root_;
    root_ = root;
    bytes_ += BytesOf(levels_);
  }
  while (!bytes.empty()) {
    const uint64_t at = offset % Piece::kRoom;
    const size_t count = std::min<uint64_t>(bytes.size(), Piece::kRoom - at);
    if (count < bytes.size()) PrefetchToRead(FindPiece(offset / Piece::kRoom + 1));
    WritePiece(offset / Piece::kRoom, at, bytes.substr(0, count));
    offset += count;
    bytes.remove_prefix(count);
  }
}

bool LongString::Assign(std::string_view text) {
  if (owners_.load(std::memory_order_acquire) != 1 || text.empty()) return false;
  if ((text.size() - 1) / Piece::kRoom < (size_ - 1) / Piece::kRoom) return false;
  Write(0, text);
  if (text.size() < size_) {
    Write(text.size(), {kZeroPiece, size_ - text.size()});
    size_ = text.size();
  }
  return true;
}

}  // namespace skein::storage
