// A long string: pieces of 14 KiB below a tree of pointers, so that growing moves only the last, shorter piece.
//
// Such strings are shared, not copied: a snapshot or a copy takes a share, which costs nothing. Whoever changes a
// string that others read as well replaces the pieces that he changes, once each; what nobody reads any more is freed
// by who drops it last, on whatever thread. A part with several owners never changes. Pieces that hold only zeros
// are not stored, however they were written.
//
// Thread: one changes; any may read and drop a share that it was given.
#ifndef SKEIN_STORAGE_VALUES_LONG_STRING_H_
#define SKEIN_STORAGE_VALUES_LONG_STRING_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/base/relocator.h"

namespace skein::storage {

class LongString {
 public:
  using Visit = absl::FunctionRef<void(std::string_view)>;

  // One with one owner. Whoever has a share gives it up with Drop.
  static LongString* New(std::string_view text);
  LongString* Share() {
    owners_.fetch_add(1, std::memory_order_relaxed);
    return this;
  }
  static void Drop(LongString* string);
  // The same in steps of about `pieces` pieces; true if more is left. What is left is not a usable string.
  static bool DropSome(LongString* string, size_t pieces);
  // The share in `string` becomes the only one in a string of the same content: the same one, or another head over the
  // same pieces. Only then may it be changed.
  static LongString* Own(LongString* string);
  // Relocates the unshared parts from `*cursor` on, until the budget is spent. The cursor is 0 at the start and at the
  // end. Returns the string, which may have moved.
  [[nodiscard]] static LongString* Relocate(LongString* string, uint64_t* cursor, Relocator* relocator);

  uint64_t size() const { return size_; }
  // What it takes in memory, as the allocator counts; what it shares with others included.
  size_t bytes() const { return bytes_; }
  // Shows `size` bytes from `offset` on, in order and in pieces; offset + size <= size().
  void ForEach(uint64_t offset, uint64_t size, Visit fn) const;
  // Overwrites from `offset` on. The string grows where it has to, with zeros up to `offset`. `bytes` are no part of
  // it.
  void Write(uint64_t offset, std::string_view bytes);
  // Replaces the content, reusing the pieces. False, and nothing has changed, if the string is shared or `text` needs
  // fewer pieces.
  bool Assign(std::string_view text);

 private:
  struct Part;
  struct Piece;
  struct Inner;

  LongString() = default;

  static void DropPart(Part* part);
  static bool DropParts(Part* part, size_t* pieces);
  static bool RelocatePart(Part** place, uint64_t* cursor, Relocator* relocator);
  // The node in this place, made if there is none, and replaced by a copy if others have a share in it.
  Inner* OwnInner(Part** place, uint8_t level);
  // The same for a piece, which also gets the room that size_ requires. The caller overwrites its first `skipped`
  // bytes.
  Piece* OwnPiece(uint64_t index, size_t skipped);
  size_t RoomOf(uint64_t index) const;
  // If it shrinks, it loses only zeros of its last piece.
  void Resize(uint64_t size);
  const Piece* FindPiece(uint64_t index) const;
  // Where the pointer to this piece is, below parts that may be changed.
  Part** OwnPlace(uint64_t index);
  void WritePiece(uint64_t index, size_t at, std::string_view bytes);

  std::atomic<uint32_t> owners_{1};
  uint8_t levels_ = 0;  // above the pieces
  Part* root_ = nullptr;
  uint64_t size_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_LONG_STRING_H_
