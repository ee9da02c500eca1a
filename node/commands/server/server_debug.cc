// DEBUG: what tests of clients and of this node use. Refused unless enable-debug-command says otherwise.
#include <algorithm>
#include <cmath>
#include <cstring>
#include <ctime>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "node/acl/visibility.h"
#include "node/api/allocation_check.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/session.h"
#include "node/commands/help.h"
#include "node/commands/parse.h"
#include "node/commands/server/server.h"
#include "node/config/check.h"
#include "node/config/config.h"
#include "node/util/allocator.h"
#include "node/util/glob.h"
#include "storage/base/lock_probe.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/keyspace/keyspace.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/format.h"
#include "storage/shard/digest.h"
#include "storage/shard/shard.h"

namespace skein::node {
namespace {

bool Allowed(Call& call) { return node::Allows(call.config->enable_debug_command, call.session->state().addr); }

void DebugHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "DIGEST",
      "    Hash all data, to compare it with another node's.",
      "DIGEST-VALUE <key> [<key> ...]",
      "    Hash the value of each key.",
      "ERROR <string>",
      "    Fail with <string> as the error text.",
      "FAIL-BUFFER-GROWTH <n>",
      "    Make the <n>th growth of a buffer above 1 MiB fail, or none with 0. Return what was left of the last <n>.",
      "LOADAOF",
      "    Sync the append-only files and load the data from them.",
      "LOCK-PAUSES <n>",
      "    Make threads pause at one in <n> steps of locking, or never with 0.",
      "LOCK-TRACE <START|STOP>",
      "    Start to record the steps of locking, or stop and return those of each thread.",
      "OBJECT <key>",
      "    Describe how a key is stored.",
      "PROTOCOL <type>",
      "    Send a sample of one RESP type: array, attrib, bignum, double, false, integer, map, null, push, set,",
      "    string, true or verbatim.",
      "RELOAD [NOSAVE] [NOFLUSH] [MERGE]",
      "    Save the RDB file, unless NOSAVE is given, and load the data from it. NOFLUSH",
      "    keeps the existing keys, and MERGE lets the file replace them.",
      "SET-ACTIVE-EXPIRE <0|1>",
      "    Switch the background search for expired keys off (0) or on (1).",
      "SLEEP <seconds>",
      "    Simulate a stall of this length, which can have a fractional part.",
      "SLOT-DIGEST <slot>",
      "    Hash the data in one slot.",
      "STRINGMATCH-LEN <len> <pattern>",
      "    Return 1 if a string of <len> times 'a' matches the <pattern>, else 0.",
  };
  ReplyHelp(call, "DEBUG", kLines);
}

// Stops every loop at once, so that the node hangs as a whole; an hour at most.
void DebugSleep(Call& call) {
  const double asked = std::strtod(std::string(call.argv[2]).c_str(), nullptr);
  const double seconds = std::isfinite(asked) ? std::clamp(asked, 0.0, 3600.0) : 0.0;
  call.loop->GatherLoops(
      call,
      [seconds](Loop&) {
        timespec left{};
        left.tv_sec = static_cast<time_t>(seconds);
        left.tv_nsec = static_cast<long>((seconds - std::floor(seconds)) * 1e9);
        while (nanosleep(&left, &left) != 0) {
        }
        return std::string();
      },
      [](ReplyWriter& reply, const std::vector<std::string>&) { reply.Ok(); });
}

void GatherDigests(Call& call, const std::function<storage::Digest(storage::Shard&)>& of) {
  storage::Digest whole;
  call.loop->ForEachShard([&](storage::Shard& shard, const SlotStats*) { whole ^= of(shard); });
  call.reply->Status(whole.Hex());
}

// The same wherever the same keys are: on a primary and on its replicas, before and after a restart.
void DebugDigest(Call& call) {
  GatherDigests(call, [](storage::Shard& shard) { return storage::DigestOf(shard); });
}

void DebugSlotDigest(Call& call) {
  int64_t slot;
  if (!ParseInt64(call.argv[2], &slot) || slot < 0 || slot >= storage::kSlots) {
    return call.reply->Error("ERR Invalid or out of range slot");
  }
  const uint32_t owner = static_cast<uint32_t>(slot) % call.node->shard_count();
  GatherDigests(call, [slot, owner](storage::Shard& shard) {
    return shard.index() == owner ? storage::DigestOfSlot(shard, static_cast<uint16_t>(slot)) : storage::Digest();
  });
}

// The name does not count, and of the expiry only whether there is one: MIGRATE shifts it by the time on the way.
storage::Digest DigestOfValue(storage::Shard& shard, uint32_t db, const storage::Key& key) {
  using storage::EntryOps;
  const storage::Entry* const entry = shard.keyspace().db(db).Find(key);
  if (entry == nullptr) return {};
  storage::EntryPtr nameless(EntryOps::CopyAs(entry, ""));
  if (entry->expire_at() != storage::kNoExpiry) nameless.reset(EntryOps::WithExpiry(nameless.release(), 1));
  return storage::DigestOf(0, *nameless);
}

// These subcommands have no key specifications. Returns whether it has written the error.
bool RefuseHiddenKeys(Call& call, Args keys) {
  const Visibility visibility = Visibility::Of(call);
  if (std::ranges::all_of(keys, [&](std::string_view key) { return visibility.ShowsKey(call.caller.db, key); }))
    return false;
  call.reply->Error("NOPERM No permissions to access a key");
  return true;
}

// redis-cli asks this when a key that it moves is at the target already.
void DebugDigestValue(Call& call) {
  const Args names = call.argv.subspan(2);
  if (RefuseHiddenKeys(call, names)) return;
  std::vector<storage::Digest> digests(names.size());
  call.loop->ForEachShard([&](storage::Shard& shard, const SlotStats*) {
    for (size_t i = 0; i < names.size(); ++i) {
      const storage::Key key(names[i]);
      if (storage::SlotIn(call.caller.db, key.slot) % call.node->shard_count() == shard.index())
        digests[i] = DigestOfValue(shard, call.caller.db, key);
    }
  });
  call.reply->Array(names.size());
  for (const storage::Digest& digest : digests) call.reply->Status(digest.Hex());
}

// What the value would take in an RDB file, without compression.
size_t SerializedLength(const storage::Entry& entry) {
  int64_t number;
  if (entry.integer(&number)) {
    if (number >= std::numeric_limits<int8_t>::min() && number <= std::numeric_limits<int8_t>::max()) return 2;
    if (number >= std::numeric_limits<int16_t>::min() && number <= std::numeric_limits<int16_t>::max()) return 3;
    if (number >= std::numeric_limits<int32_t>::min() && number <= std::numeric_limits<int32_t>::max()) return 5;
    return fmt::formatted_size("{}", number) + 1;
  }
  if (entry.type() != storage::ValueType::kString) {
    storage::RdbItem item;
    item.type = entry.type();
    item.entry = &entry;
    return storage::EncodeDumpPayload(item, {.compress = false}).size() - storage::rdb::kFooterSize - 1;
  }
  const size_t size = entry.string_size();
  return size + (size < 64 ? 1 : size < 16384 ? 2 : 5);
}

// Replies with the line about a key. An expired key is not deleted.
void Describe(Call& call, storage::Shard& shard, const storage::Key& key) {
  const storage::Entry* const entry = shard.keyspace().db(call.caller.db).Find(key);
  if (entry == nullptr || shard.context().clock().IsExpired(*entry)) return call.reply->NoSuchKey();
  if (entry->type() != storage::ValueType::kString && !CheckAddressSpace(call, MemoryToSerialize(*entry))) return;
  constexpr uint32_t kClockMask = 0xffffff;
  const auto unix_seconds = static_cast<uint32_t>(call.loop->now_unix_ms() / 1000);
  call.reply->Status(fmt::format("Value at:{} refcount:1 encoding:{} serializedlength:{} lru:{} lru_seconds_idle:{}",
                                 static_cast<const void*>(entry), storage::EncodingName(entry->encoding()),
                                 SerializedLength(*entry), entry->access(),
                                 (unix_seconds - entry->access()) & kClockMask));
}

void DebugObject(Call& call) {
  if (RefuseHiddenKeys(call, call.argv.subspan(2))) return;
  const storage::Key key(call.argv[2]);
  call.loop->ForEachShard([&](storage::Shard& shard, const SlotStats*) {
    if (shard.index() == storage::SlotIn(call.caller.db, key.slot) % call.node->shard_count())
      Describe(call, shard, key);
  });
}

void DebugSetActiveExpire(Call& call) {
  const bool on = std::strtol(std::string(call.argv[2]).c_str(), nullptr, 10) != 0;
  const absl::Status status = call.node->settings().Set({{"debug-active-expire", on ? "yes" : "no"}});
  if (!status.ok()) return call.reply->Error(std::string(status.message()));
  call.reply->Ok();
}

void DebugFailBufferGrowth(Call& call) {
  int64_t nth = 0;
  if (!ParseInt64(call.argv[2], &nth) || nth < 0) return call.reply->NotAnInteger();
  call.reply->Integer(static_cast<int64_t>(FailBufferGrowth(static_cast<uint64_t>(nth))));
}

void DebugLockPauses(Call& call) {
  int64_t period = 0;
  if (!ParseInt64(call.argv[2], &period) || period < 0 || period > INT32_MAX) return call.reply->NotAnInteger();
  storage::SetLockPauses(static_cast<uint32_t>(period));
  call.reply->Ok();
}

void DebugLockTrace(Call& call) {
  if (IsWord(call.argv[2], "start")) {
    storage::StartLockTrace();
    return call.reply->Ok();
  }
  if (!IsWord(call.argv[2], "stop")) return call.reply->Error("ERR DEBUG LOCK-TRACE takes START or STOP");
  const std::vector<std::string> threads = storage::StopLockTrace();
  call.reply->Array(threads.size());
  for (const std::string& steps : threads) call.reply->Bulk(steps);
}

void DebugStringmatchLen(Call& call) {
  int64_t length;
  if (!ParseInt64(call.argv[2], &length) || length < 0 || length > 1 << 20) return call.reply->NotAnInteger();
  call.reply->Integer(GlobMatch(call.argv[3], std::string(static_cast<size_t>(length), 'a')) ? 1 : 0);
}

void ReplyThree(ReplyWriter& r) {
  for (int64_t i = 0; i < 3; ++i) r.Integer(i);
}

void DebugProtocol(Call& call) {
  ReplyWriter& r = *call.reply;
  const std::string_view type = call.argv[2];
  if (IsWord(type, "string")) return r.Bulk("Hello World");
  if (IsWord(type, "integer")) return r.Integer(12345);
  if (IsWord(type, "double")) return r.Double(3.141);
  if (IsWord(type, "null")) return r.Null();
  if (IsWord(type, "array")) return r.Array(3), ReplyThree(r);
  if (IsWord(type, "set")) return r.Set(3), ReplyThree(r);
  if (IsWord(type, "true")) return r.Bool(true);
  if (IsWord(type, "false")) return r.Bool(false);
  if (IsWord(type, "verbatim")) return r.Verbatim("txt", "This is a verbatim\nstring");
  if (IsWord(type, "bignum")) {
    constexpr std::string_view kNumber = "1234567999999999999999999999999999999";
    if (r.resp() < 3) return r.Bulk(kNumber);
    return r.Raw(fmt::format("({}\r\n", kNumber));
  }
  if (IsWord(type, "map")) {
    r.Map(3);
    for (int64_t i = 0; i < 3; ++i) {
      r.Integer(i);
      r.Bool(i == 1);
    }
    return;
  }
  if (IsWord(type, "attrib")) {
    if (r.resp() >= 3) {
      r.Raw("|1\r\n");
      r.Bulk("key-popularity");
      r.Array(2);
      r.Bulk("key:123");
      r.Integer(90);
    }
    return r.Bulk("Some real reply following the attribute");
  }
  if (IsWord(type, "push")) {
    if (r.resp() < 3) return r.Error("ERR RESP2 is not supported by this command");
    r.Push(2);
    r.Bulk("server-cpu-usage");
    r.Integer(42);
    return r.Bulk("Some real reply following the push reply");
  }
  r.Error(
      "ERR Wrong protocol type name. Please use one of the following: "
      "string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false");
}

void RequestReload(Call& call, const ReloadRequest& request) {
  auto owed = std::make_shared<DeferredReply>(call.loop->Defer(call));
  call.node->Reload(request, [owed, source = request.from_aof ? "AOF" : "RDB dump"](const absl::Status& status) {
    owed->Complete([status, source](ReplyWriter& reply) {
      if (status.ok()) return reply.Ok();
      reply.Error(fmt::format("ERR Error trying to load the {}: {}", source, std::string(status.message())));
    });
  });
}

void DebugLoadAof(Call& call) { RequestReload(call, {.from_aof = true}); }

void DebugReload(Call& call) {
  ReloadRequest request;
  for (const std::string_view word : call.argv.subspan(2)) {
    if (IsWord(word, "NOSAVE")) {
      request.save = false;
    } else if (IsWord(word, "NOFLUSH")) {
      request.flush = false;
    } else if (IsWord(word, "MERGE")) {
      request.merge = true;
    } else {
      return call.reply->Error("ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.");
    }
  }
  RequestReload(call, request);
}

struct Subcommand {
  std::string_view name;
  size_t argc;
  void (*run)(Call&);
};

constexpr Subcommand kDebugSubcommands[] = {
    {"digest", 2, DebugDigest},
    {"digest-value", 0, DebugDigestValue},
    {"fail-buffer-growth", 3, DebugFailBufferGrowth},
    {"help", 2, DebugHelp},
    {"loadaof", 2, DebugLoadAof},
    {"lock-pauses", 3, DebugLockPauses},
    {"lock-trace", 3, DebugLockTrace},
    {"object", 3, DebugObject},
    {"protocol", 3, DebugProtocol},
    {"reload", 0, DebugReload},
    {"sleep", 3, DebugSleep},
    {"set-active-expire", 3, DebugSetActiveExpire},
    {"slot-digest", 3, DebugSlotDigest},
    {"stringmatch-len", 4, DebugStringmatchLen},
};

}  // namespace

void RunDebug(Call& call) {
  if (!Allowed(call)) {
    return call.reply->Error(
        "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can run it from a "
        "local connection, otherwise you need to set this option in the configuration file, and then restart the "
        "server.");
  }
  if (IsWord(call.argv[1], "error") && call.argv.size() == 3) return call.reply->Error(call.argv[2]);
  for (const Subcommand& sub : kDebugSubcommands) {
    if (!IsWord(call.argv[1], sub.name)) continue;
    if (sub.argc == 0 || sub.argc == call.argv.size()) return sub.run(call);
  }
  call.reply->Error(fmt::format("ERR unknown subcommand or wrong number of arguments for '{}'. Try DEBUG HELP.",
                                call.argv[1].substr(0, 128)));
}

}  // namespace skein::node
