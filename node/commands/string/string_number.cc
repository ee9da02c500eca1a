// Strings as numbers: INCR and its relatives.
#include <cmath>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <type_traits>

#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/string/string.h"
#include "node/commands/string/string_options.h"
#include "node/config/config.h"
#include "storage/shard/string_effects.h"

namespace skein::node {
namespace {

using storage::Entry;
using storage::IntText;
using storage::Key;

// Returns an empty text for a string that is too long to be a number, instead of copying it.
std::string_view NumberTextOf(const Entry& entry, IntText* scratch) {
  constexpr size_t kLongerThanAnyNumber = size_t{64} << 10;
  return entry.string_size() > kLongerThanAnyNumber ? "" : entry.string(scratch);
}

void IncrementBy(Call& call, int64_t by) {
  const Key key = call.key(1);
  const Entry* entry = FindToWrite(call, key);
  int64_t value = 0;
  if (entry != nullptr) {
    if (!CheckString(call, *entry)) return;
    IntText scratch;
    if (!entry->integer(&value) && !ParseInt64(NumberTextOf(*entry, &scratch), &value))
      return call.reply->NotAnInteger();
  }
  if (__builtin_add_overflow(value, by, &value)) {
    return call.reply->Error("ERR increment or decrement would overflow");
  }
  storage::SetInteger(call.shard->context(), call.caller.db, key, value, "incrby");
  call.reply->Integer(value);
}

}  // namespace

void RunIncr(Call& call) { IncrementBy(call, 1); }

void RunDecr(Call& call) { IncrementBy(call, -1); }

void RunIncrby(Call& call) {
  int64_t by = 0;
  if (!ParseInt64(call.argv[2], &by)) return call.reply->NotAnInteger();
  IncrementBy(call, by);
}

void RunDecrby(Call& call) {
  int64_t by = 0;
  if (!ParseInt64(call.argv[2], &by)) return call.reply->NotAnInteger();
  if (by == std::numeric_limits<int64_t>::min()) return call.reply->Error("ERR decrement would overflow");
  IncrementBy(call, -by);
}

void RunIncrbyfloat(Call& call) {
  const Key key = call.key(1);
  const Entry* entry = FindToWrite(call, key);
  long double value = 0, by = 0;
  if (entry != nullptr) {
    if (!CheckString(call, *entry)) return;
    IntText scratch;
    if (!ParseLongDouble(NumberTextOf(*entry, &scratch), &value))
      return call.reply->Error("ERR value is not a valid float");
  }
  if (!ParseLongDouble(call.argv[2], &by)) return call.reply->Error("ERR value is not a valid float");
  value += by;
  if (std::isnan(value) || std::isinf(value)) {
    return call.reply->Error("ERR increment would produce NaN or Infinity");
  }
  const std::string text = FormatLongDouble(value);
  storage::SetStringKeepExpiry(call.shard->context(), call.caller.db, key, text, "incrbyfloat");
  call.reply->Bulk(text);
}

// ---- INCREX --------------------------------------------------------------------------------------------------------

namespace {

// What INCREX says beside the expiry.
struct NumberOptions {
  bool by_float = false, saturate = false;
  std::string_view by, lower, upper;  // data() null: not said
};

// An increment that stays within its bounds. T: int64_t or long double. False: it does not, and is not to saturate.
template <typename T>
bool Increment(T value, T by, T lower, T upper, bool saturate, T* result) {
  bool above;
  bool below;
  if constexpr (std::is_integral_v<T>) {
    const bool overflows = __builtin_add_overflow(value, by, result);
    above = overflows ? by > 0 : *result > upper;
    below = overflows ? by < 0 : *result < lower;
  } else {
    *result = value + by;
    above = *result > upper;
    below = *result < lower;
  }
  if (!above && !below) return true;
  // What lies outside already is not drawn to a bound.
  if (!saturate || (above && value > upper) || (below && value < lower)) return false;
  *result = above ? upper : lower;
  return true;
}

// Reads a number of the command's kind; `text` not said: `otherwise`. False: the error has been written.
bool ReadNumber(Call& call, std::string_view text, int64_t otherwise, int64_t* number) {
  *number = otherwise;
  if (text.data() == nullptr || ParseInt64(text, number)) return true;
  call.reply->NotAnInteger();
  return false;
}
bool ReadNumber(Call& call, std::string_view text, long double otherwise, long double* number) {
  *number = otherwise;
  if (text.data() == nullptr || ParseLongDouble(text, number)) return true;
  call.reply->Error("ERR value is not a valid float");
  return false;
}

void ReplyNumber(Call& call, int64_t number) { call.reply->Integer(number); }
void ReplyNumber(Call& call, long double number) {
  const std::string text = FormatLongDouble(number);
  if (call.reply->resp() == 2) return call.reply->Bulk(text);
  call.reply->Raw("," + text + "\r\n");
}

template <typename T>
void IncrementWithin(Call& call, const NumberOptions& n, const SetOptions& o) {
  constexpr T kLowest = std::numeric_limits<T>::lowest(), kHighest = std::numeric_limits<T>::max();
  T by, lower, upper;
  if (!ReadNumber(call, n.by, T{1}, &by) || !ReadNumber(call, n.lower, kLowest, &lower) ||
      !ReadNumber(call, n.upper, kHighest, &upper)) {
    return;
  }
  if (lower > upper) return call.reply->Error("ERR LBOUND can't be greater than UBOUND");
  const std::optional<storage::UnixMillis> expire_at = o.ExpireTime(call);
  if (!expire_at) return;
  const Key key = call.key(1);
  const Entry* const entry = FindToWrite(call, key);
  if (entry != nullptr && !CheckString(call, *entry)) return;
  IntText scratch;
  T value;
  if (!ReadNumber(call, entry != nullptr ? NumberTextOf(*entry, &scratch) : std::string_view(), T{0}, &value)) return;
  if constexpr (!std::is_integral_v<T>) {
    if (std::isinf(value) || std::isinf(by)) {
      return call.reply->Error("ERR value or increment would produce Infinity");
    }
  }
  T result;
  const bool applied = Increment(value, by, lower, upper, n.saturate, &result);
  if (!applied) result = value;
  call.reply->Array(2);
  ReplyNumber(call, result);
  ReplyNumber(call, result - value);
  if (!applied) return;
  const uint32_t db = call.caller.db;
  const bool timed = o.has_expire() && !(o.enx && entry != nullptr && entry->has_expiry());
  if (timed && *expire_at <= call.shard->now()) {
    call.shard->Delete(db, key, "del", call.config->lazyfree_lazy_expire);
    return;
  }
  std::string text;
  if constexpr (std::is_integral_v<T>) {
    text = std::to_string(result);
  } else {
    text = FormatLongDouble(result);
  }
  const std::string_view event = n.by_float ? "incrbyfloat" : "incrby";
  if (!timed && !o.persist) return storage::SetStringKeepExpiry(call.shard->context(), db, key, text, event);
  storage::SetString(call.shard->context(), db, key, text, timed ? *expire_at : storage::kNoExpiry, event);
}

}  // namespace

void RunIncrex(Call& call) {
  NumberOptions n;
  SetOptions o;
  for (size_t i = 2; i < call.argv.size(); ++i) {
    const std::string_view word = call.argv[i];
    const bool more = i + 1 < call.argv.size();
    const bool by_float = IsWord(word, "byfloat");
    if (IsWord(word, "saturate")) {
      n.saturate = true;
    } else if (more && n.by.data() == nullptr && (by_float || IsWord(word, "byint"))) {
      n.by_float = by_float;
      n.by = call.argv[++i];
    } else if (more && IsWord(word, "lbound")) {
      n.lower = call.argv[++i];
    } else if (more && IsWord(word, "ubound")) {
      n.upper = call.argv[++i];
    } else if (!o.Take(call.argv, &i, SetWords::kIncrex)) {
      return call.reply->SyntaxError();
    }
  }
  if (o.enx && !o.has_expire()) return call.reply->Error("ERR ENX flag requires an expiration");
  if (n.by_float) return IncrementWithin<long double>(call, n, o);
  IncrementWithin<int64_t>(call, n, o);
}

}  // namespace skein::node
