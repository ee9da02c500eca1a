// The open cursors of a node. A cursor holds the remaining rows of a finished aggregation, and nothing of the index.
#ifndef SKEIN_STORAGE_SEARCH_AGGREGATE_CURSOR_TABLE_H_
#define SKEIN_STORAGE_SEARCH_AGGREGATE_CURSOR_TABLE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "storage/search/aggregate/pipeline.h"

namespace skein::storage::search::aggregate {

struct CursorLimits {
  size_t per_index = 128;
  size_t total = 4096;
  size_t memory = size_t{512} << 20;
};

// A cursor can be accessed only through the index, and by the user, for which it was opened.
struct CursorOwner {
  bool operator==(const CursorOwner&) const = default;

  uint64_t index = 0;  // RegisteredIndex::id
  std::string user;
};

struct CursorPage {
  Result result;
  uint64_t id = 0;  // 0 for the last page
};

// One thread at a time may use the table. Times are milliseconds of a monotonic clock.
class CursorTable {
 public:
  // An ID consists of the tag of its node and a serial number. It is less than 2^53, so JavaScript reads it exactly.
  static constexpr uint32_t kNodeTags = 1 << 24;
  static uint32_t NodeTagOf(uint64_t id) { return id % kNodeTags; }

  // A random seed makes it unlikely that an ID from before a restart finds a new cursor.
  CursorTable(uint32_t node_tag, uint64_t seed, const CursorLimits& limits = {});
  void set_node_tag(uint32_t tag) { node_tag_ = tag; }

  // Returns the first page, and keeps the other rows if there are any.
  absl::StatusOr<CursorPage> Open(const CursorOwner& owner, Result result, const CursorOptions& options, int64_t now);
  // Returns the next page. A count other than zero becomes the page size. A caller that cannot deliver a page must
  // erase the cursor, so that the client cannot continue after a gap.
  absl::StatusOr<CursorPage> Read(const CursorOwner& owner, uint64_t id, size_t count, int64_t now);
  absl::Status Erase(const CursorOwner& owner, uint64_t id, int64_t now);

  void EraseIndex(uint64_t index);
  // Frees the cursors that have been idle for too long. The caller does this periodically.
  void EraseIdle(int64_t now);

  const CursorLimits& limits() const { return limits_; }
  size_t size() const { return cursors_.size(); }
  // Both methods take time proportional to the number of cursors.
  size_t CountOf(uint64_t index) const;
  size_t memory() const;

 private:
  struct Cursor {
    bool IsIdle(int64_t now) const { return now - last_use > options.max_idle_ms; }
    Result TakePage();

    CursorOwner owner;
    CursorOptions options;
    int64_t last_use;
    size_t bytes;
    Result rest;
  };

  Cursor* Find(const CursorOwner& owner, uint64_t id, int64_t now);
  absl::Status Admit(const Cursor& cursor) const;

  uint32_t node_tag_;
  const CursorLimits limits_;
  uint64_t serial_;
  std::map<uint64_t, Cursor> cursors_;
};

}  // namespace skein::storage::search::aggregate

#endif  // SKEIN_STORAGE_SEARCH_AGGREGATE_CURSOR_TABLE_H_
