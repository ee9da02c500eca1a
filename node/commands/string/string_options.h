// The options and conditions of SET and related commands.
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

  // Returns false if the argument is not one of these keywords.
  bool Read(std::string_view word);
  // Evaluates the condition; `entry` is null for a missing key. For a malformed digest, writes the error and sets
  // *refused.
  bool Holds(Call& call, const storage::Entry* entry, bool* refused) const;
};

struct SetOptions {
  bool nx = false, xx = false, get = false, keepttl = false, persist = false, enx = false;
  ValueCondition condition;
  std::string_view expire;  // the number as given; data() null if none
  bool seconds = false, absolute = false;

  bool has_expire() const { return expire.data() != nullptr; }
  // Parses the option at argv[*i], and leaves *i at its last argument. Returns false if it is unknown or conflicts with
  // an earlier one.
  bool Take(Args argv, size_t* i, SetWords words);
  // The same for all from argv[first] on. False: a syntax error.
  bool TakeAll(Args argv, size_t first, SetWords words);
  // The expiration time, or kNoExpiry if none was given. On failure, writes the error reply.
  std::optional<storage::UnixMillis> ExpireTime(Call& call) const;

 private:
  bool TakeExpire(std::string_view number, bool in_seconds, bool is_absolute);
};

// The absolute time that an expiry argument means. On failure, writes the error reply.
std::optional<storage::UnixMillis> ExpireTime(Call& call, std::string_view text, bool seconds, bool absolute);

// The 64-bit hash that DIGEST returns.
uint64_t ValueDigest(const storage::Entry& entry);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_STRING_STRING_OPTIONS_H_
