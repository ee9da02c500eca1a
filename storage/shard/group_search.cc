#include "storage/shard/group_search.h"

#include "storage/keyspace/keyspace.h"

namespace skein::storage {

void SearchGroups(Shard& shard, uint32_t db, const Key& key, Stream* stream,
                  absl::FunctionRef<void(const GroupSearch&)> fn) {
  if (stream->groups().size() <= StreamGroups::kFew) return fn(GroupSearch(stream->groups(), nullptr));
  shard.keyspace().db(db).Edit(key, [&](Entry* entry) {
    const GroupSearch search = StreamOps::SearchGroups(entry);
    *stream = Stream(*entry);
    fn(search);
    return entry;
  });
}

}  // namespace skein::storage
