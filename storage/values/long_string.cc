#include "storage/values/long_string.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <new>
#include <utility>

#include "glog/logging.h"
#include "storage/base/cold_copy.h"
#include "storage/base/memory.h"
#include "storage/base/prefetch.h"

namespace skein::storage {
namespace {

// With its head a piece is the largest of the allocator's small size classes: each larger allocation takes a page more
// than it asks for.
constexpr size_t kPieceBytes = size_t{14} << 10;
// The last piece grows in these steps, which are size classes too.
constexpr size_t kPieceStep = size_t{2} << 10;
// Children of an inner part: four levels of them are more than the longest string.
constexpr int kFanoutBits = 6;
constexpr uint64_t kFanout = uint64_t{1} << kFanoutBits;

constexpr char kZeroPiece[kPieceBytes] = {};

bool AllZero(std::string_view bytes) { return std::memcmp(bytes.data(), kZeroPiece, bytes.size()) == 0; }

}  // namespace

struct LongString::Part {
  std::atomic<uint32_t> owners{1};
  uint8_t level = 0;  // 0: a piece
  uint16_t room = 0;  // of a piece
};

// What stands behind the end of the string is zero.
struct LongString::Piece : Part {
  static constexpr size_t kRoom = kPieceBytes - sizeof(Part);
  char bytes[];
};

// A child that is null stands for zeros.
struct LongString::Inner : Part {
  Part* children[kFanout];
};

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

LongString::Inner* LongString::OwnInner(Part** place, uint8_t level) {
  auto* const old = static_cast<Inner*>(*place);
  // Pairs with the release of who dropped its share: what it read is read before this is changed.
  if (old != nullptr && old->owners.load(std::memory_order_acquire) == 1) return old;
  if (old == nullptr) bytes_ += AllocationSize(sizeof(Inner));
  auto* const inner = new (Allocate(sizeof(Inner))) Inner;
  inner->level = level;
  for (uint64_t i = 0; i < kFanout; ++i) {
    Part* const child = inner->children[i] = old == nullptr ? nullptr : old->children[i];
    if (child != nullptr) child->owners.fetch_add(1, std::memory_order_relaxed);
  }
  DropPart(std::exchange(*place, inner));
  return inner;
}

size_t LongString::RoomOf(uint64_t index) const {
  const size_t needed = sizeof(Part) + std::min<uint64_t>(size_ - index * Piece::kRoom, Piece::kRoom);
  return (needed + kPieceStep - 1) / kPieceStep * kPieceStep - sizeof(Part);
}

LongString::Piece* LongString::OwnPiece(uint64_t index, size_t skipped) {
  Part** const place = OwnPlace(index);
  auto* const old = static_cast<Piece*>(*place);
  const size_t room = RoomOf(index);
  if (old != nullptr && old->room == room && old->owners.load(std::memory_order_acquire) == 1) return old;
  auto* const piece = new (Allocate(sizeof(Part) + room)) Piece;
  piece->room = static_cast<uint16_t>(room);
  bytes_ += old == nullptr ? sizeof(Part) + room : room - old->room;
  const size_t kept = old == nullptr ? skipped : std::clamp<size_t>(old->room, skipped, room);
  if (kept > skipped) std::memcpy(piece->bytes + skipped, old->bytes + skipped, kept - skipped);
  std::memset(piece->bytes + kept, 0, room - kept);
  DropPart(std::exchange(*place, piece));
  return piece;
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
    Inner* const inner = OwnInner(place, level);
    place = &inner->children[index >> (kFanoutBits * (level - 1)) & (kFanout - 1)];
  }
  return place;
}

void LongString::WritePiece(uint64_t index, size_t at, std::string_view bytes) {
  if (AllZero(bytes)) {
    const Piece* const piece = FindPiece(index);
    if (piece == nullptr) return;
    const std::string_view old(piece->bytes, piece->room);
    if (AllZero(old.substr(at + bytes.size())) && AllZero(old.substr(0, at))) {
      DropPart(std::exchange(*OwnPlace(index), nullptr));
      bytes_ -= sizeof(Part) + old.size();
      return;
    }
  }
  Piece* const piece = OwnPiece(index, at == 0 ? bytes.size() : 0);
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

void LongString::Resize(uint64_t size) {
  const uint64_t before = std::exchange(size_, size), last = (before - 1) / Piece::kRoom;
  if (before != 0 && FindPiece(last) != nullptr) OwnPiece(last, 0);
  // Above a root that has no room for all pieces comes another one.
  while (size_ != 0 && (size_ - 1) / Piece::kRoom >> (kFanoutBits * levels_) != 0) {
    ++levels_;
    if (root_ == nullptr) continue;
    Part* const below = std::exchange(root_, nullptr);
    OwnInner(&root_, levels_)->children[0] = below;
  }
}

void LongString::Write(uint64_t offset, std::string_view bytes) {
  if (offset + bytes.size() > size_) Resize(offset + bytes.size());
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
    Resize(text.size());
  }
  return true;
}

}  // namespace skein::storage
