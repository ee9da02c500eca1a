// The id of an entry of a stream: milliseconds, and a sequence number among those of the same millisecond.
#ifndef SKEIN_STORAGE_KEYSPACE_STREAM_ID_H_
#define SKEIN_STORAGE_KEYSPACE_STREAM_ID_H_

#include <algorithm>
#include <compare>
#include <cstdint>
#include <optional>

namespace skein::storage {

struct StreamId {
  static constexpr StreamId Max() { return {UINT64_MAX, UINT64_MAX}; }
  // These return nullopt after the highest ID and before 0-0.
  std::optional<StreamId> Next() const {
    if (*this == Max()) return std::nullopt;
    return sequence == UINT64_MAX ? StreamId{ms + 1, 0} : StreamId{ms, sequence + 1};
  }
  std::optional<StreamId> Previous() const {
    if (*this == StreamId()) return std::nullopt;
    return sequence == 0 ? StreamId{ms - 1, UINT64_MAX} : StreamId{ms, sequence - 1};
  }
  std::strong_ordering operator<=>(const StreamId&) const = default;

  uint64_t ms = 0, sequence = 0;
};

// Both ends are included.
struct StreamIdRange {
  StreamIdRange Including(const StreamIdRange& other) const {
    return {std::min(first, other.first), std::max(last, other.last)};
  }

  StreamId first, last;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_STREAM_ID_H_
