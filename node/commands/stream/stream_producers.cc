// Idempotent producers: the options IDMP and IDMPAUTO of XADD, and XCFGSET.
#include <xxhash.h>

#include <bit>
#include <optional>
#include <string>

#include "fmt/format.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/stream/stream.h"
#include "node/config/config.h"
#include "storage/shard/producer_effects.h"

namespace skein::node {
namespace {

using storage::Key;
using storage::ProducerLimits;
using storage::ProducerSettings;
using storage::Stream;
using streams::Refuse;

// The stream that the first argument names. Nothing: the reply is an error.
std::optional<Stream> FindExistingStream(Call& call, const Key& key) {
  bool refused;
  const std::optional<Stream> stream = streams::AsStream(call, FindToWrite(call, key), &refused);
  if (!refused && !stream) call.reply->NoSuchKey();
  return stream;
}

struct LimitOption {
  std::string_view name, unit;
  uint64_t most;
  std::optional<uint64_t> value = {};

  bool Parse(Call& call, std::string_view word) {
    if (value) return Refuse(call, fmt::format("ERR {} specified multiple times", name));
    int64_t number;
    if (!streams::ParseNumber(call, word, &number)) return false;
    value = static_cast<uint64_t>(number);
    return (number >= 1 && *value <= most) ||
           Refuse(call, fmt::format("ERR {} must be between 1 and {} {}", name, most, unit));
  }
};

// Changes those of the limits that `words` name.
bool ParseProducerLimits(Call& call, Args words, ProducerLimits* limits) {
  if (words.empty()) return Refuse(call, "ERR At least one parameter must be specified");
  LimitOption seconds{"IDMP-DURATION", "seconds", ProducerLimits::kMostSeconds};
  LimitOption messages{"IDMP-MAXSIZE", "entries", ProducerLimits::kMostMessages};
  for (; !words.empty(); words = words.subspan(2)) {
    const bool duration = IsWord(words[0], "idmp-duration");
    if (words.size() < 2 || (!duration && !IsWord(words[0], "idmp-maxsize"))) return Refuse(call, "ERR syntax error");
    if (!(duration ? seconds : messages).Parse(call, words[1])) return false;
  }
  *limits = {seconds.value.value_or(limits->seconds), messages.value.value_or(limits->messages)};
  return true;
}

bool CheckMessageNames(Call& call, std::string_view producer, std::string_view message) {
  return (storage::SharedName::Fits(producer) && storage::SharedName::Fits(message)) ||
         Refuse(call, "ERR a producer ID or idempotent ID must be below 4 GiB");
}

}  // namespace

void RunXcfgset(Call& call) {
  const Key key = call.key(1);
  const std::optional<Stream> stream = FindExistingStream(call, key);
  if (!stream) return;
  const ProducerSettings before = streams::SettingsOf(*call.config, *stream);
  ProducerSettings after = before;
  if (!ParseProducerLimits(call, call.argv.subspan(2), &after.limits)) return;
  if (after != before) {
    storage::ProducersSet(call.shard->context(), call.caller.db, key, after);
  }
  call.reply->Ok();
}

void RunLoggedXidmprecord(Call& call) {
  const Key key = call.key(1);
  storage::StreamId id;
  if (!FindExistingStream(call, key) || !CheckMessageNames(call, call.argv[2], call.argv[3])) return;
  if (!streams::ParseId(call, call.argv[4], &id)) return;
  streams::RecordMessage(call, key, {call.argv[2], call.argv[3]}, id);
  call.reply->Ok();
}

namespace streams {

bool BeginsWithIdempotence(Args words) {
  return (words.size() > 2 && IsWord(words[0], "idmp")) || (words.size() > 1 && IsWord(words[0], "idmpauto"));
}

bool ParseIdempotence(Call& call, Args* words, std::optional<Idempotence>* idempotence) {
  if (idempotence->has_value()) return Refuse(call, "ERR syntax error, IDMP/IDMPAUTO specified multiple times");
  const Args w = *words;
  const bool named = IsWord(w[0], "idmp");
  if (w[1].empty()) {
    return Refuse(call,
                  fmt::format("ERR syntax error, {} requires a non-empty producer ID", named ? "IDMP" : "IDMPAUTO"));
  }
  if (named && w[2].empty()) return Refuse(call, "ERR syntax error, IDMP requires a non-empty idempotent ID");
  const Idempotence& parsed = idempotence->emplace(Idempotence{w[1], named ? w[2] : std::string_view()});
  *words = w.subspan(named ? 3 : 2);
  return CheckMessageNames(call, parsed.producer, parsed.message);
}

// Files hold these names, so they must equal those of Redis. Each pair is hashed as the field, its length in eight
// bytes and the value. The order of the pairs does not matter, and their sum keeps repeated pairs from cancelling out.
std::string ContentName(Args pairs) {
  static_assert(std::endian::native == std::endian::little);
  uint64_t sum[2] = {}, parity[2] = {};
  std::string text;
  for (; !pairs.empty(); pairs = pairs.subspan(2)) {
    const uint64_t length = pairs[0].size();
    text.assign(pairs[0]).append(reinterpret_cast<const char*>(&length), sizeof(length)).append(pairs[1]);
    const XXH128_hash_t hash = XXH3_128bits(text.data(), text.size());
    sum[0] += hash.low64;
    sum[1] += hash.high64;
    parity[0] ^= hash.low64;
    parity[1] ^= hash.high64;
  }
  const uint64_t name[] = {sum[0] ^ std::rotl(parity[1], 1), sum[1] ^ std::rotl(parity[0], 1)};
  return text.assign(reinterpret_cast<const char*>(name), sizeof(name));
}

ProducerSettings SettingsOf(const Config& config, const Stream& stream) {
  if (stream.producers() != nullptr) return stream.producers()->settings();
  return {.limits = {config.stream_idmp_duration, config.stream_idmp_maxsize}};
}

void RecordMessage(Call& call, const Key& key, const storage::ProducedMessage& message, storage::StreamId id) {
  const storage::Entry* const entry = call.shard->Find(call.caller.db, key, Touch::kNo);
  if (entry == nullptr) return;  // the slot guard has refused the key
  if (const Stream stream(*entry); stream.producers() == nullptr) {
    storage::ProducersSet(call.shard->context(), call.caller.db, key, SettingsOf(*call.config, stream));
  }
  storage::ProducersRecord(call.shard->context(), call.caller.db, key, message, id);
}

void CountDuplicate(Call& call, const Key& key, const Stream& stream) {
  ProducerSettings settings = SettingsOf(*call.config, stream);
  ++settings.duplicates;
  storage::ProducersSet(call.shard->context(), call.caller.db, key, settings);
}

}  // namespace streams
}  // namespace skein::node
