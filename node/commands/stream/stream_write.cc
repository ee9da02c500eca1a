// The commands that change a stream: XADD, XTRIM, XDEL, XSETID.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/stream/stream.h"
#include "node/config/config.h"
#include "storage/shard/stream_effects.h"

namespace skein::node {
namespace {

using storage::Key;
using storage::Stream;
using storage::StreamId;
using streams::AsStream;
using streams::ParseId;
using streams::ParseNumber;
using streams::References;
using streams::Refuse;

// The options of XADD and XTRIM.
struct Options {
  enum class Trim : uint8_t { kNone, kMaxLength, kMinId };
  Trim trim = Trim::kNone;
  int64_t max_length = 0;
  StreamId min_id;
  bool approximate = false;
  int64_t limit = -1;  // of entries that go; 0: none, -1: not given
  bool creates = true;
  bool replay = false;  // skein-admin import repeats an idempotent addition as another server has logged it
  std::optional<References> references;
  std::optional<streams::Idempotence> idempotence;
};

// Takes "MAXLEN|MINID [=|~] threshold" off `words`, which are at least two.
bool ParseThreshold(Call& call, Args* words, Options* o) {
  if (o->trim != Options::Trim::kNone) {
    return Refuse(call, "ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
  }
  const Args w = *words;
  o->trim = IsWord(w[0], "maxlen") ? Options::Trim::kMaxLength : Options::Trim::kMinId;
  const size_t at = w.size() > 2 && (w[1] == "~" || w[1] == "=") ? 2 : 1;
  o->approximate = w[at - 1] == "~";
  *words = w.subspan(at + 1);
  if (o->trim == Options::Trim::kMinId) return ParseId(call, w[at], &o->min_id);
  if (!ParseNumber(call, w[at], &o->max_length)) return false;
  return o->max_length >= 0 || Refuse(call, "ERR The MAXLEN argument must be >= 0.");
}

// Takes options off `words`, up to the first word that is none.
bool ParseOptions(Call& call, bool adds, Args* words, Options* o) {
  while (!words->empty()) {
    const std::string_view word = words->front();
    if (word == "*" || (!word.empty() && word[0] >= '0' && word[0] <= '9')) break;  // an ID
    const bool more = words->size() > 1;
    if (more && (IsWord(word, "maxlen") || IsWord(word, "minid"))) {
      if (!ParseThreshold(call, words, o)) return false;
    } else if (more && IsWord(word, "limit")) {
      if (!ParseNumber(call, (*words)[1], &o->limit)) return false;
      if (o->limit < 0) return Refuse(call, "ERR The LIMIT argument must be >= 0.");
      *words = words->subspan(2);
    } else if (adds && IsWord(word, "nomkstream")) {
      o->creates = false;
      *words = words->subspan(1);
    } else if (adds && IsWord(word, "replay") && streams::BeginsWithIdempotence(words->subspan(1))) {
      o->replay = true;
      *words = words->subspan(1);
    } else if (adds && streams::BeginsWithIdempotence(*words)) {
      if (!streams::ParseIdempotence(call, words, &o->idempotence)) return false;
    } else if (!streams::TakeReferences(words, &o->references)) {
      break;
    }
  }
  return true;
}

bool CheckOptions(Call& call, bool adds, const Options& o) {
  if (o.trim == Options::Trim::kNone) {
    if (o.limit > 0)
      return Refuse(call, "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
    if (!adds) return Refuse(call, "ERR syntax error, XTRIM must be called with a trimming strategy");
  }
  return o.limit < 0 || o.approximate ||
         Refuse(call, "ERR syntax error, LIMIT cannot be used without the special ~ option");
}

// How many entries one approximate trim may remove: without LIMIT, those of a hundred nodes.
uint64_t LimitOf(const Config& config, const Options& o) {
  if (o.limit >= 0) return o.limit == 0 ? UINT64_MAX : static_cast<uint64_t>(o.limit);
  return 100 * (config.stream_node_max_entries == 0 ? 100 : std::min<uint64_t>(config.stream_node_max_entries, 10'000));
}

// Whether the trim must look at consumer groups.
bool MindsGroups(const Stream& stream, const Options& o) {
  return o.references.value_or(References::kKeep) != References::kKeep && !stream.groups().empty();
}

// Returns how many entries went.
uint64_t Trim(Call& call, const Key& key, const Stream& stream, const Options& o) {
  const uint64_t size = stream.size();
  uint64_t count = o.trim == Options::Trim::kMinId ? stream.CountBelow(o.min_id)
                                                   : size - std::min(size, static_cast<uint64_t>(o.max_length));
  if (o.approximate) {
    count = std::min(count, LimitOf(*call.config, o));
    if (count < size) count -= count % streams::EntriesPerNode(*call.config, stream);
  }
  if (count == 0) return 0;
  if (MindsGroups(stream, o) && o.references == References::kAcknowledged) {
    return streams::TrimAcknowledged(call, key, stream,
                                     o.trim == Options::Trim::kMinId ? stream.CountBelow(o.min_id) : size, count,
                                     o.approximate && o.limit != 0);
  }
  if (MindsGroups(stream, o)) streams::DropReferencesToOldest(call, key, stream, count);
  storage::StreamTrim(call.shard->context(), call.caller.db, key, size - count);
  return count;
}

// The id that XADD asks for: "*", "milliseconds-*", or all of it.
struct WantedId {
  enum class Given : uint8_t { kNothing, kMilliseconds, kAll };
  Given given = Given::kNothing;
  StreamId id;
};

bool ParseWantedId(Call& call, std::string_view word, WantedId* wanted) {
  if (word == "*") return true;
  const bool partial = word.ends_with("-*") && word.find('-') == word.size() - 2;
  wanted->given = partial ? WantedId::Given::kMilliseconds : WantedId::Given::kAll;
  return ParseId(call, partial ? word.substr(0, word.size() - 2) : word, &wanted->id);
}

bool ChooseId(Call& call, const WantedId& wanted, StreamId last, StreamId* id) {
  const std::optional<StreamId> next = last.Next();
  if (!next) return Refuse(call, "ERR The stream has exhausted the last possible ID, unable to add more items");
  *id = wanted.id;
  if (wanted.given == WantedId::Given::kNothing) {
    *id = std::max(*next, StreamId{static_cast<uint64_t>(call.shard->now()), 0});
  } else if (wanted.given == WantedId::Given::kMilliseconds && id->ms == next->ms) {
    *id = *next;
  }
  return *id > last || Refuse(call, "ERR The ID specified in XADD is equal or smaller than the target stream top item");
}

// The words of XADD.
struct Addition {
  Options options;
  WantedId wanted;
  Args pairs;
  std::string content_name;  // of IDMPAUTO

  // Of an idempotent addition.
  storage::ProducedMessage message() const {
    return {options.idempotence->producer, content_name.empty() ? options.idempotence->message : content_name};
  }
};

// `logged`: an idempotent addition may have an ID.
bool ParseAddition(Call& call, bool logged, Addition* a) {
  Args words = call.argv.subspan(2);
  if (!ParseOptions(call, /*adds=*/true, &words, &a->options)) return false;
  if (!words.empty() && !ParseWantedId(call, words[0], &a->wanted)) return false;
  if (a->options.idempotence && a->wanted.given != WantedId::Given::kNothing && !logged && !a->options.replay) {
    return Refuse(call, "ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs");
  }
  if (!CheckOptions(call, /*adds=*/true, a->options)) return false;
  if (words.size() < 3 || words.size() % 2 == 0) {
    WrongArity(*call.spec, call.reply);
    return false;
  }
  a->pairs = words.subspan(1);
  if (a->options.idempotence && a->options.idempotence->message.empty())
    a->content_name = streams::ContentName(a->pairs);
  return a->wanted.given != WantedId::Given::kAll || a->wanted.id != StreamId() ||
         Refuse(call, "ERR The ID specified in XADD must be greater than 0-0");
}

// The ID with which an idempotent addition is answered if it repeats an earlier one.
std::optional<StreamId> EarlierId(const Call& call, const Stream& stream, const Addition& a, bool logged) {
  // The server that wrote the log has decided, at another time and perhaps with other limits.
  if (logged || a.options.replay)
    return a.wanted.id <= stream.counters().last_id ? std::optional(a.wanted.id) : std::nullopt;
  return stream.producers() == nullptr ? std::nullopt : stream.producers()->Find(a.message(), call.shard->now());
}

void AddStreamEntry(Call& call, bool logged) {
  Addition a;
  if (!ParseAddition(call, logged, &a)) return;
  const Key key = call.key(1);
  bool refused;
  const std::optional<Stream> stream = AsStream(call, FindToWrite(call, key), &refused);
  if (refused) return;
  if (!stream && !a.options.creates) return call.reply->Null();
  if (const auto earlier = stream && a.options.idempotence ? EarlierId(call, *stream, a, logged) : std::nullopt) {
    streams::CountDuplicate(call, key, *stream);
    return streams::ReplyId(call, *earlier);
  }
  StreamId id;
  if (!ChooseId(call, a.wanted, stream ? stream->counters().last_id : StreamId(), &id)) return;
  if (!storage::StreamEntry::Fits(a.pairs)) return call.reply->Error("ERR Elements are too large to be stored");
  storage::StreamAdd(call.shard->context(), call.caller.db, key, id, a.pairs);
  if (a.options.idempotence) streams::RecordMessage(call, key, a.message(), id);
  streams::ReplyId(call, id);
  if (a.options.trim == Options::Trim::kNone) return;
  if (const storage::Entry* grown = call.shard->Find(call.caller.db, key, Touch::kNo))
    Trim(call, key, Stream(*grown), a.options);
}

// The words of XSETID.
struct NewCounters {
  StreamId last_id;
  StreamId max_deleted_id;  // 0-0: it stays
  std::optional<uint64_t> entries_added;
};

// Up to 7.0, Redis lets XSETID move the last ID below that of a deleted entry.
bool MayReuseDeletedIds(const Call& call) { return call.caller.imported; }

bool ParseCounters(Call& call, NewCounters* c) {
  if (!ParseId(call, call.argv[2], &c->last_id)) return false;
  for (Args words = call.argv.subspan(3); !words.empty(); words = words.subspan(2)) {
    if (words.size() > 1 && IsWord(words[0], "entriesadded")) {
      int64_t added = 0;
      if (!ParseNumber(call, words[1], &added)) return false;
      // The counter is unsigned, but Redis writes it as a signed number when it rewrites its AOF.
      if (added < 0 && !call.caller.imported) return Refuse(call, "ERR entries_added must be positive");
      c->entries_added = static_cast<uint64_t>(added);
    } else if (words.size() > 1 && IsWord(words[0], "maxdeletedid")) {
      if (!ParseId(call, words[1], &c->max_deleted_id)) return false;
      if (c->last_id < c->max_deleted_id && !MayReuseDeletedIds(call)) {
        return Refuse(call, "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
      }
    } else {
      return Refuse(call, "ERR syntax error");
    }
  }
  return true;
}

bool CheckCounters(Call& call, const Stream& stream, const NewCounters& c) {
  if (c.last_id < stream.counters().max_deleted_id && !MayReuseDeletedIds(call)) {
    return Refuse(call, "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id");
  }
  if (c.last_id < stream.highest_id()) {
    return Refuse(call, "ERR The ID specified in XSETID is smaller than the target stream top item");
  }
  if (c.entries_added.has_value() && *c.entries_added < stream.size()) {
    return Refuse(call, "ERR The entries_added specified in XSETID is smaller than the target stream length");
  }
  return true;
}

}  // namespace

void RunXadd(Call& call) { AddStreamEntry(call, /*logged=*/false); }
void RunLoggedXadd(Call& call) { AddStreamEntry(call, /*logged=*/true); }

void RunXtrim(Call& call) {
  Args words = call.argv.subspan(2);
  Options o;
  if (!ParseOptions(call, /*adds=*/false, &words, &o)) return;
  if (!words.empty()) return call.reply->SyntaxError();
  if (!CheckOptions(call, /*adds=*/false, o)) return;
  const Key key = call.key(1);
  bool refused;
  const std::optional<Stream> stream = AsStream(call, FindToWrite(call, key), &refused);
  if (refused) return;
  if (!stream) return call.reply->Integer(0);
  call.reply->Integer(static_cast<int64_t>(Trim(call, key, *stream, o)));
}

void RunXdel(Call& call) {
  const Key key = call.key(1);
  bool refused;
  const std::optional<Stream> stream = AsStream(call, FindToWrite(call, key), &refused);
  if (refused) return;
  if (!stream) return call.reply->Integer(0);
  std::vector<StreamId> ids;
  for (const std::string_view word : call.argv.subspan(2)) {
    if (!ParseId(call, word, &ids.emplace_back())) return;
  }
  call.reply->Integer(static_cast<int64_t>(storage::StreamDelete(call.shard->context(), call.caller.db, key, ids)));
}

void RunXsetid(Call& call) {
  NewCounters given;
  if (!ParseCounters(call, &given)) return;
  const Key key = call.key(1);
  bool refused;
  const std::optional<Stream> stream = AsStream(call, FindToWrite(call, key), &refused);
  if (refused) return;
  if (!stream) return call.reply->NoSuchKey();
  if (!CheckCounters(call, *stream, given)) return;
  storage::StreamCounters counters = stream->counters();
  counters.last_id = given.last_id;
  if (given.max_deleted_id != StreamId()) counters.max_deleted_id = given.max_deleted_id;
  counters.entries_added = given.entries_added.value_or(counters.entries_added);
  storage::StreamSetCounters(call.shard->context(), call.caller.db, key, counters);
  call.reply->Ok();
}

}  // namespace skein::node
