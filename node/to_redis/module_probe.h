// Finds out whether a Redis or Valkey replica has a module. No I/O.
//
// A replica sends no replies, but it answers REPLCONF GETACK. It discards a transaction that has an unknown command, so
// the GETACKs in a transaction with one of the module's commands are answered only if the module is loaded. A
// transaction without that command comes first, to recognize tools that pose as replicas and never answer GETACK.
#ifndef SKEIN_NODE_TO_REDIS_MODULE_PROBE_H_
#define SKEIN_NODE_TO_REDIS_MODULE_PROBE_H_

#include <cstdint>
#include <string>

#include "storage/modules/registry.h"

namespace skein::node {

class ModuleProbe {
 public:
  // `offset` is the number of bytes of the stream that precede the probe.
  ModuleProbe(storage::ModuleId module, uint64_t offset);

  // They change no data.
  const std::string& commands() const { return commands_; }
  void OnAck(uint64_t offset);
  // Whether the replica has processed the commands.
  bool done() const { return done_; }
  // Valid once done() is true.
  bool missing() const { return control_acks_ >= kAsks && test_acks_ < kAsks; }

 private:
  // A replica also acknowledges once a second unasked, so one answer would prove nothing.
  static constexpr int kAsks = 8;

  std::string commands_;
  uint64_t control_offset_ = 0, test_offset_ = 0, end_offset_ = 0;
  int control_acks_ = 0, test_acks_ = 0;
  bool done_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_TO_REDIS_MODULE_PROBE_H_
