// What the commands that set strings share: their options, and the conditions on what a key holds.
#ifndef SKEIN_NODE_COMMANDS_STRING_STRING_OPTIONS_H_
#define SKEIN_NODE_COMMANDS_STRING_STRING_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "node/api/call.h"
#include "storage/keyspace/entry.h"

namespace skein::node {

// Which options a command takes beside its expiry.
enum class SetWords : uint8_t {
  kSet,     // NX XX IFEQ IFNE IFDEQ IFDNE GET KEEPTTL
  kMsetex,  // NX XX KEEPTTL
  kGetex,   // PERSIST
  kIncrex,  // PERSIST ENX, and its own: see NumberOptions
};

// A condition on the value: IFEQ and IFNE compare it with `operand`, IFDEQ and IFDNE its digest.
struct ValueCondition {
  enum class Kind : uint8_t { kNone, kEqual, kNotEqual, kDigestEqual, kDigestNotEqual };
  Kind kind = Kind::kNone;
  std::string_view operand;

  // Reads the word; false: it is none of them.
  bool Read(std::string_view word);
  // Whether a value of this kind satisfies it; `entry` null: there is none. The error is written if the operand is no
  // digest, and then *refused is set.
  bool Holds(Call& call, const storage::Entry* entry, bool* refused) const;
};

struct SetOptions {
  bool nx = false, xx = false, get = false, keepttl = false, persist = false, enx = false;
  ValueCondition condition;
  std::string_view expire;  // the number as given; data() null if none
  bool seconds = false, absolute = false;

  bool has_expire() const { return expire.data() != nullptr; }
  // Takes the option at argv[*i], which then is the last of its words. False: it is none, or goes not with the others.
  bool Take(Args argv, size_t* i, SetWords words);
  // The same for all from argv[first] on. False: a syntax error.
  bool TakeAll(Args argv, size_t first, SetWords words);
  // When the key expires; kNoExpiry: nothing was said. Nothing: the error has been written.
  std::optional<storage::UnixMillis> ExpireTime(Call& call) const;

 private:
  bool TakeExpire(std::string_view number, bool in_seconds, bool is_absolute);
};

// The absolute time that an expiry argument means. Nothing: the error has been written.
std::optional<storage::UnixMillis> ExpireTime(Call& call, std::string_view text, bool seconds, bool absolute);

// 64 bits of a string, as DIGEST gives them.
uint64_t ValueDigest(const storage::Entry& entry);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_STRING_STRING_OPTIONS_H_
