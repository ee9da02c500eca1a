// Large strings that are sent from where they are stored, instead of being copied to a session's output buffer.
//
// The buffer still has room for each, so that its size and all positions in it are what they would be with a copy. That
// room is a gap of uninitialized bytes: call CopyInto before reading or moving anything there. One thread at a time.
#ifndef SKEIN_NODE_API_VALUE_REFERENCES_H_
#define SKEIN_NODE_API_VALUE_REFERENCES_H_

#include <sys/uio.h>

#include <cstddef>
#include <span>
#include <vector>

#include "node/util/buffer.h"
#include "storage/keyspace/entry_ops.h"

namespace skein::node {

class ValueReferences {
 public:
  // Smaller strings are cheaper to copy.
  static constexpr size_t kMinSize = size_t{16} << 10;

  bool empty() const { return references_.empty(); }
  // Appends a gap for the entry's string to `out`, which has the capacity. With the lock of the entry's shard.
  void Append(const storage::Entry& entry, Buffer* out);
  // Fills `parts` with the bytes [begin, end) of `out`, or with the longest prefix that fits. Returns the number used.
  size_t Gather(const Buffer& out, size_t begin, size_t end, std::span<iovec> parts) const;
  // The first `sent` bytes of the buffer are no longer needed.
  void Release(size_t sent);
  // Removes the first `n` bytes, which were released, from the buffer. The gaps are not touched, so they take no pages.
  void Consume(size_t n, Buffer* out);
  // Fills the gaps, and forgets the references.
  void CopyInto(Buffer* out);
  void Clear() { references_.clear(); }

 private:
  struct Reference {
    storage::EntryPtr value;
    size_t begin, end;   // of the gap
    size_t skipped = 0;  // bytes of the value before the gap
  };

  std::vector<Reference> references_;  // in the order of their gaps
};

}  // namespace skein::node

#endif  // SKEIN_NODE_API_VALUE_REFERENCES_H_
