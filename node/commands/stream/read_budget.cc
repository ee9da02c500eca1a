#include "node/commands/stream/read_budget.h"

#include <algorithm>
#include <string_view>

namespace skein::node::streams {
namespace {

// The size of a RESP header such as "*12\r\n".
uint64_t RespHeaderBytes(uint64_t number) {
  uint64_t bytes = 4;
  for (; number >= 10; number /= 10) ++bytes;
  return bytes;
}

uint64_t RespBulkBytes(std::string_view text) { return RespHeaderBytes(text.size()) + text.size() + 2; }

uint64_t BytesBeforeFields(storage::StreamId id, uint64_t words) {
  return RespHeaderBytes(2) + RespBulkBytes(storage::StreamIdText(id).text()) + RespHeaderBytes(words);
}

uint64_t BytesInReply(const storage::StreamEntry& entry) {
  uint64_t bytes = BytesBeforeFields(entry.id(), entry.words());
  entry.ForEachPair([&bytes](std::string_view field, std::string_view value) {
    bytes += RespBulkBytes(field) + RespBulkBytes(value);
  });
  return bytes;
}

}  // namespace

void ReadBudget::Charge(uint64_t bytes) {
  --entries_;
  bytes_ -= std::min(bytes, bytes_);
}

uint64_t ReadBudget::TakeRange(const storage::Stream& stream, uint64_t first, uint64_t most) {
  most = std::min({most, stream.size() - first, entries_});
  if (bytes_ == kUnlimited) {
    entries_ -= most;
    return most;
  }
  constexpr uint64_t kEntriesPerVisit = 64;  // a visit cannot stop early
  uint64_t taken = 0;
  while (taken < most && !spent()) {
    stream.ForEach(first + taken, first + std::min(taken + kEntriesPerVisit, most),
                   [&](const storage::StreamEntry& entry) {
                     if (spent()) return;
                     Charge(BytesInReply(entry));
                     ++taken;
                   });
  }
  return taken;
}

void ReadBudget::TakePending(const storage::Stream& stream, storage::StreamId id, std::optional<uint64_t> index) {
  if (bytes_ == kUnlimited) return Charge(0);
  Charge(index ? BytesInReply(stream.At(*index)) : BytesBeforeFields(id, 0));
}

}  // namespace skein::node::streams
