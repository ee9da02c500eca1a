// Sees every effect of a storage shard before the data changes, whether it comes from a command or a replayed record.
// Thread: the holder of the shard's lock. A listener must not change the shard.
#ifndef SKEIN_STORAGE_SHARD_EFFECT_LISTENER_H_
#define SKEIN_STORAGE_SHARD_EFFECT_LISTENER_H_

#include <cstdint>
#include <string_view>

#include "storage/log/effect.h"
#include "storage/shard/effect_rows.h"

namespace skein::storage {

class EffectListener {
 public:
  virtual ~EffectListener() = default;
  // Before the change. `words` and then `rest` are the arguments, as storage/FORMAT.md lists them.
  virtual void OnEffect(uint32_t db, Verb verb, std::string_view event, LoggedEffect::Words words,
                        LoggedEffect::Words rest) = 0;
  // After the last change of a record, or of a command that made none. False: the shard destroys the listener, as it
  // also does when keys are loaded into it without effects.
  virtual bool OnRecordEnd() = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_EFFECT_LISTENER_H_
