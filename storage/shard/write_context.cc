#include "storage/shard/write_context.h"

#include "storage/keyspace/keyspace.h"

namespace skein::storage {

WriteContext::WriteContext(const ShardOptions& options, Log* log, Keyspace* shared)
    : options_(options),
      owned_keyspace_(shared != nullptr ? nullptr
                                        : std::make_unique<Keyspace>(options.databases, options.index, options.count,
                                                                     options.background_free)),
      keyspace_(shared != nullptr ? shared : owned_keyspace_.get()),
      migration_(keyspace_),
      notifier_(keyspace_, &migration_.pinned_slots()),
      effect_log_(log, &clock_),
      access_(keyspace_, &clock_, &migration_) {}

WriteContext::~WriteContext() = default;

bool WriteContext::BeginEffect(uint32_t db, uint16_t slot, Verb verb, std::string_view event,
                               LoggedEffect::Words arguments) {
  if (!Admit(db, SlotOfEffect(db, slot), verb, arguments, {})) return false;
  effect_log_.Begin(db, verb, event, arguments, {});
  return true;
}

}  // namespace skein::storage
