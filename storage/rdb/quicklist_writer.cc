// A snapshot's list allows only one forward pass (SharedTree::ReadOnce), so the passes before it run backwards.
#include "storage/rdb/quicklist_writer.h"

#include <cstddef>
#include <cstdint>
#include <optional>

#include "glog/logging.h"
#include "storage/rdb/block_writer.h"
#include "storage/rdb/listpack_builder.h"

namespace skein::storage {
namespace {

// Within Redis's default of 8 KiB, and below the sizes whose back lengths differ between servers.
constexpr size_t kQuicklistNodeBytes = 8180;

size_t MaxListpackBytes(const ListElement& element) {
  if (element.is_number()) return 10;
  return element.text().size() + (element.text().size() < 64 ? 2 : 7);
}

// Fills each node as far as possible. That gives the fewest nodes, and hence the same number from either end.
class NodeCounter {
 public:
  // Whether the element starts a node.
  bool Add(const ListElement& element) {
    const size_t bytes = MaxListpackBytes(element);
    const bool starts = bytes > free_;
    free_ = (starts ? kQuicklistNodeBytes : free_) - bytes;
    if (starts) ++nodes_;
    return starts;
  }
  uint64_t nodes() const { return nodes_; }

 private:
  uint64_t nodes_ = 0;
  size_t free_ = 0;
};

}  // namespace

bool SuitsQuicklist(const Entry& entry) {
  const List list(entry);
  if (!GainsFromBlock(list.size(), entry.memory_usage() - entry.key().size())) return false;
  bool fits = true;
  list.ForEachBackwards(0, list.size(), [&fits](const ListElement& element) {
    fits = MaxListpackBytes(element) <= kQuicklistNodeBytes;
    return fits;
  });
  return fits;
}

void WriteQuicklist(const List& list, CompressionLuck* luck, RdbWriter* writer, absl::FunctionRef<void()> pause) {
  constexpr uint64_t kPackedContainer = 2;
  NodeCounter announced, written;
  list.ForEachBackwards(0, list.size(), [&announced](const ListElement& element) {
    announced.Add(element);
    return true;
  });
  writer->Length(announced.nodes());
  std::optional<ListpackBuilder> node;
  const auto flush = [&] {
    if (!node) return;
    writer->Length(kPackedContainer);
    node->Write(luck, writer);
    pause();
  };
  list.ForEach(0, list.size(), [&](const ListElement& element) {
    if (written.Add(element)) {
      flush();
      node.emplace(/*short_backlen=*/false);
    }
    node->Element(element);
    return true;
  });
  flush();
  CHECK_EQ(written.nodes(), announced.nodes());
}

}  // namespace skein::storage
