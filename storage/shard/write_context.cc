#include "storage/shard/write_context.h"

#include "storage/keyspace/keyspace.h"

namespace skein::storage {

WriteContext::WriteContext(const ShardOptions& options, Log* log)
    : options_(options),
      keyspace_(std::make_unique<Keyspace>(options.databases, options.index, options.count, options.background_free)),
      migration_(keyspace_.get()),
      notifier_(keyspace_.get(), &migration_.pinned_slots()),
      effect_log_(log, &clock_),
      access_(keyspace_.get(), &clock_, &migration_) {}

WriteContext::~WriteContext() = default;

bool WriteContext::BeginEffect(uint32_t db, uint16_t slot, Verb verb, std::string_view event,
                               LoggedEffect::Words arguments) {
  if (!Admit(db, SlotOfEffect(db, slot), verb, arguments, {})) return false;
  effect_log_.Begin(db, verb, event, arguments, {});
  return true;
}

}  // namespace skein::storage
