#include "storage/search/aggregate/cursor_table.h"

#include <utility>

#include "fmt/format.h"
#include "glog/logging.h"

namespace skein::storage::search::aggregate {

CursorTable::CursorTable(uint32_t node_tag, uint64_t seed, const CursorLimits& limits)
    : node_tag_(node_tag), limits_(limits), serial_(seed) {
  CHECK_LT(node_tag, kNodeTags);
}

Result CursorTable::Cursor::TakePage() {
  Result page{rest.output, rest.total, {}};
  for (; !rest.rows.empty() && page.rows.size() < options.count; rest.rows.pop_front()) {
    bytes -= rest.rows.front().memory();
    page.rows.push_back(std::move(rest.rows.front()));
  }
  return page;
}

absl::Status CursorTable::Admit(const Cursor& cursor) const {
  const auto refuse = [](size_t limit, std::string_view unit) {
    return absl::ResourceExhaustedError(fmt::format(
        "Too many cursors: the limit is {} {}; read open cursors to their end, or use FT.CURSOR DEL", limit, unit));
  };
  if (CountOf(cursor.owner.index) >= limits_.per_index) return refuse(limits_.per_index, "for each index");
  if (size() >= limits_.total) return refuse(limits_.total, "for each node");
  if (memory() + cursor.bytes > limits_.memory) return refuse(limits_.memory, "bytes");
  return absl::OkStatus();
}

absl::StatusOr<CursorPage> CursorTable::Open(const CursorOwner& owner, Result result, const CursorOptions& options,
                                             int64_t now) {
  if (result.rows.size() <= options.count) return CursorPage{std::move(result)};
  EraseIdle(now);
  const size_t bytes = sizeof(Cursor) + result.memory();
  Cursor cursor{owner, options, now, bytes, std::move(result)};
  CursorPage page{cursor.TakePage()};
  if (absl::Status admitted = Admit(cursor); !admitted.ok()) return admitted;
  while (page.id == 0 || cursors_.contains(page.id))
    page.id = (++serial_ * kNodeTags + node_tag_) % (uint64_t{1} << 53);
  cursors_.emplace(page.id, std::move(cursor));
  return page;
}

CursorTable::Cursor* CursorTable::Find(const CursorOwner& owner, uint64_t id, int64_t now) {
  const auto at = cursors_.find(id);
  return at != cursors_.end() && at->second.owner == owner && !at->second.IsIdle(now) ? &at->second : nullptr;
}

absl::StatusOr<CursorPage> CursorTable::Read(const CursorOwner& owner, uint64_t id, size_t count, int64_t now) {
  Cursor* cursor = Find(owner, id, now);
  if (cursor == nullptr) return absl::NotFoundError(fmt::format("Cursor not found, id: {}", id));
  cursor->last_use = now;
  if (count > 0) cursor->options.count = count;
  CursorPage page{cursor->TakePage(), id};
  if (cursor->rest.rows.empty()) cursors_.erase(std::exchange(page.id, 0));
  return page;
}

absl::Status CursorTable::Erase(const CursorOwner& owner, uint64_t id, int64_t now) {
  if (Find(owner, id, now) == nullptr) return absl::NotFoundError("Cursor does not exist");
  cursors_.erase(id);
  return absl::OkStatus();
}

void CursorTable::EraseIndex(uint64_t index) {
  std::erase_if(cursors_, [&](const auto& entry) { return entry.second.owner.index == index; });
}

void CursorTable::EraseIdle(int64_t now) {
  std::erase_if(cursors_, [&](const auto& entry) { return entry.second.IsIdle(now); });
}

size_t CursorTable::CountOf(uint64_t index) const {
  size_t count = 0;
  for (const auto& [id, cursor] : cursors_) count += cursor.owner.index == index;
  return count;
}

size_t CursorTable::memory() const {
  size_t bytes = 0;
  for (const auto& [id, cursor] : cursors_) bytes += cursor.bytes;
  return bytes;
}

}  // namespace skein::storage::search::aggregate
