// A long string: pieces of 14 KiB below a tree of pointers, so that growing moves only the last, shorter piece.
//
// These strings are copy-on-write: a snapshot or copy only takes a reference. A writer copies each shared piece that it
// changes once, so shared parts never change. The thread that drops the last reference frees a part. Pieces that hold
// only zeros are not stored, however they were written.
//
// Thread: one writer; any thread may read and drop a reference that it holds.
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

  // Creates a string with one reference. Release each reference with Drop.
  static LongString* New(std::string_view text);
  LongString* Share() {
    owners_.fetch_add(1, std::memory_order_relaxed);
    return this;
  }
  static void Drop(LongString* string);
  // The same in steps of about `pieces` pieces; true if more is left. What is left is not a usable string.
  static bool DropSome(LongString* string, size_t pieces);
  // Call it before any change. Exchanges a reference for an exclusive one: to the same string, or to a new head over
  // the same pieces.
  static LongString* Own(LongString* string);
  // Relocates the unshared parts from `*cursor` on, until the budget is spent. The cursor is 0 at the start and at the
  // end. Returns the string, which may have moved.
  [[nodiscard]] static LongString* Relocate(LongString* string, uint64_t* cursor, Relocator* relocator);

  uint64_t size() const { return size_; }
  // Allocated bytes, including shared parts.
  size_t bytes() const { return bytes_; }
  // Shows `size` bytes from `offset` on, in order and in pieces; offset + size <= size().
  void ForEach(uint64_t offset, uint64_t size, Visit fn) const;
  // Overwrites from `offset` on, growing the string and padding it with zeros as needed. `bytes` must not point into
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
  // Returns the node at `place`, after creating it if it is missing or copying it if it is shared.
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
