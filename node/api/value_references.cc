#include "node/api/value_references.h"

#include <algorithm>
#include <cstring>
#include <string_view>

#include "glog/logging.h"

namespace skein::node {

void ValueReferences::Append(const storage::Entry& entry, Buffer* out) {
  const size_t size = entry.string_size();
  CHECK_LE(size, out->capacity() - out->size());
  references_.push_back({storage::EntryPtr(storage::EntryOps::ShareString(&entry)), out->size(), out->size() + size});
  out->Advance(size);
}

size_t ValueReferences::Gather(const Buffer& out, size_t begin, size_t end, std::span<iovec> parts) const {
  // More than a socket takes at once.
  constexpr size_t kMostBytes = size_t{4} << 20;
  end = std::min(end, begin + kMostBytes);
  size_t used = 0;
  const auto add = [&](std::string_view bytes) {
    if (!bytes.empty() && used < parts.size()) parts[used++] = {const_cast<char*>(bytes.data()), bytes.size()};
  };
  for (const Reference& reference : references_) {
    if (reference.begin >= end) break;
    if (reference.end <= begin) continue;
    const size_t from = std::max(begin, reference.begin), to = std::min(end, reference.end);
    add({out.data() + begin, from - begin});
    reference.value->ForEachPart(reference.skipped + from - reference.begin, to - from, add);
    begin = to;
  }
  add({out.data() + begin, end - begin});
  return used;
}

void ValueReferences::Release(size_t sent) {
  references_.erase(references_.begin(), std::ranges::upper_bound(references_, sent, {}, &Reference::end));
}

void ValueReferences::Consume(size_t n, Buffer* out) {
  size_t next = n;
  const auto move_until = [&](size_t end) {
    if (end > next) std::memmove(out->data() + next - n, out->data() + next, end - next);
  };
  for (Reference& reference : references_) {
    move_until(reference.begin);
    next = reference.end;
    const size_t gone = n - std::min(n, reference.begin);
    reference.skipped += gone;
    reference.begin -= n - gone;
    reference.end -= n;
  }
  move_until(out->size());
  out->Truncate(out->size() - n);
  if (empty()) out->Shrink();
}

void ValueReferences::CopyInto(Buffer* out) {
  for (const Reference& reference : references_) {
    char* at = out->data() + reference.begin;
    reference.value->ForEachPart(reference.skipped, reference.end - reference.begin, [&at](std::string_view part) {
      std::memcpy(at, part.data(), part.size());
      at += part.size();
    });
  }
  Clear();
}

}  // namespace skein::node
