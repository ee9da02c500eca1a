// The proof accepts any bytes, and never accepts a script that ends with a call on another key.
#include <cstddef>
#include <cstdint>
#include <string>

#include "glog/logging.h"
#include "node/scripting/declared_keys.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using skein::node::CommandSpec;
  static constexpr skein::node::KeySpec kAll[] = {{.last_key = -1}};
  CommandSpec spec{};
  spec.scope = skein::node::Scope::kShard;
  spec.keys = kAll;
  spec.name = "del";
  const auto lookup = [&spec](skein::node::Args) { return &spec; };
  const std::string source(reinterpret_cast<const char*>(data), size);
  using enum skein::node::ScriptReach;
  const auto prove = [&](const char* end) { return skein::node::ProveScript(source + end, lookup); };
  const skein::node::ScriptProof proof = prove("");
  CHECK(proof.keeps_to_keys || proof.reach >= kAnyKeys);
  CHECK(!prove("\n; redis.call(\"del\", 1) --").keeps_to_keys);
  CHECK(prove("\n; redis.call(\"del\", KEYS[1], 1) --").reach != kDeclaredKeys);
  CHECK(prove("\n; redis.call(name) --").reach == kAnything);
  return 0;
}
