// Edits scattered bytes of a string, and copies and logs only the ranges around them.
#ifndef SKEIN_NODE_COMMANDS_STRING_PATCH_H_
#define SKEIN_NODE_COMMANDS_STRING_PATCH_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "node/api/call.h"
#include "storage/keyspace/entry.h"

namespace skein::node {

// Usage: Cover every range that will be accessed, Load once, Read and Modify, then Commit.
class StringPatch {
 public:
  void Cover(uint64_t offset, size_t size) { windows_.push_back({.begin = offset, .end = offset + size}); }
  // Copies the covered bytes. Those beyond the end of the string, or of a missing key (null), are zero.
  void Load(const storage::Entry* entry);

  // The copy of a covered range. Commit writes a range that was passed to Modify, and extends the string up to it.
  const uint8_t* Read(uint64_t offset);
  uint8_t* Modify(uint64_t offset, size_t size);

  // Writes the modified ranges as SETRANGE effects. Only the last one has `event`, so the command has one notification.
  void Commit(Call& call, const storage::Key& key, std::string_view event) const;

 private:
  // Offsets in the string; the ends are exclusive.
  struct Window {
    uint64_t begin, end;
    uint64_t modified_begin = UINT64_MAX, modified_end = 0;
    size_t position = 0;  // of `begin` in bytes_
  };

  Window& WindowOf(uint64_t offset);

  absl::InlinedVector<Window, 4> windows_;  // after Load: disjoint and ascending
  absl::InlinedVector<uint8_t, 64> bytes_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_STRING_PATCH_H_
