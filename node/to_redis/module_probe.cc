#include "node/to_redis/module_probe.h"

#include <vector>

#include "glog/logging.h"
#include "node/resp/client.h"

namespace skein::node {
namespace {

std::vector<std::string> ReadCommandOf(storage::ModuleId module) {
  constexpr char kKey[] = "skein:module-probe";
  switch (module) {
    case storage::ModuleId::kBloom:
      return {"BF.EXISTS", kKey, "item"};
    case storage::ModuleId::kJson:
      return {"JSON.TYPE", kKey};
  }
  LOG(FATAL) << "unknown module";
}

}  // namespace

ModuleProbe::ModuleProbe(storage::ModuleId module, uint64_t offset) : commands_(EncodeCommand({"PING"})) {
  const std::string ask = EncodeCommand({"REPLCONF", "GETACK", "*"});
  // Within a transaction, a replica reports the offset at which the transaction begins. This returns that offset.
  const auto add_transaction = [&](const std::vector<std::string>& command) {
    const uint64_t begin = offset + commands_.size();
    commands_ += EncodeCommand({"MULTI"}) + EncodeCommand(command);
    for (int i = 0; i < kAsks; ++i) commands_ += ask;
    commands_ += EncodeCommand({"EXEC"});
    return begin;
  };
  control_offset_ = add_transaction({"PING"});
  test_offset_ = add_transaction(ReadCommandOf(module));
  end_offset_ = offset + commands_.size();
  commands_ += ask;
}

void ModuleProbe::OnAck(uint64_t offset) {
  if (offset >= end_offset_) {
    done_ = true;
  } else if (offset >= control_offset_) {
    ++(offset >= test_offset_ ? test_acks_ : control_acks_);
  }
}

}  // namespace skein::node
