#include "ops/aof_tool/item_effects.h"

#include <charconv>
#include <deque>
#include <iterator>
#include <span>
#include <string>
#include <string_view>

#include "storage/keyspace/hash.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/module_entry.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/keyspace/stream.h"
#include "storage/shard/group_text.h"
#include "storage/values/kept_texts.h"

namespace skein::ops {
namespace {

using storage::RdbItem;
using Show = absl::FunctionRef<void(const Effect&)>;

void ShowString(const RdbItem& item, Show fn) {
  storage::IntText scratch;
  const std::string expiry = std::to_string(item.expire_at);
  Effect effect{item.db, {"SET", item.key, storage::StringOf(item, &scratch)}};
  if (item.expire_at != storage::kNoExpiry) effect.argv.insert(effect.argv.end(), {"PXAT", expiry});
  fn(effect);
}

void ShowHash(const RdbItem& item, Show fn) {
  const storage::Hash hash(*item.entry);
  storage::KeptTexts texts;
  Effect effect{item.db, {"HSET", item.key}};
  hash.ForEach([&](const storage::FieldValue& pair) {
    effect.argv.push_back(texts.Keep(pair.field));
    effect.argv.push_back(texts.Keep(pair.value));
  });
  fn(effect);
  hash.ForEach([&](const storage::FieldValue& pair) {
    if (pair.expire_at == storage::kNoExpiry) return;
    const std::string time = std::to_string(pair.expire_at);
    fn({item.db, {"HPEXPIREAT", item.key, time, pair.field}});
  });
}

void ShowSet(const RdbItem& item, Show fn) {
  std::deque<std::string> members;  // integers have no text of their own
  Effect effect{item.db, {"SADD", item.key}};
  storage::Set(*item.entry).ForEach([&](std::string_view member) {
    effect.argv.push_back(members.emplace_back(member));
  });
  fn(effect);
}

void ShowList(const RdbItem& item, Show fn) {
  std::deque<std::string> elements;  // numbers have no text of their own
  Effect effect{item.db, {"RPUSH", item.key}};
  const storage::List list(*item.entry);
  list.ForEach(0, list.size(), [&](const storage::ListElement& element) {
    storage::ListElement::Scratch scratch;
    effect.argv.push_back(element.is_number() ? elements.emplace_back(element.text(&scratch)) : element.text());
    return true;
  });
  fn(effect);
}

void ShowSortedSet(const RdbItem& item, Show fn) {
  std::deque<std::string> scores;
  storage::KeptTexts texts;
  Effect effect{item.db, {"ZADD", item.key}};
  storage::SortedSet(*item.entry).ForEach([&](const storage::ScoredMember& member) {
    char text[32];
    effect.argv.push_back(scores.emplace_back(text, std::to_chars(text, std::end(text), member.score).ptr));
    effect.argv.push_back(texts.Keep(member.member));
  });
  fn(effect);
}

void ShowGroup(const RdbItem& item, const storage::ConsumerGroup& group, Show fn) {
  storage::ForEachGroupEffect(item.key, group, [&](storage::Verb verb, std::span<const std::string_view> words) {
    Effect effect{item.db, {storage::RowOf(verb).name}};
    effect.argv.insert(effect.argv.end(), words.begin(), words.end());
    fn(effect);
  });
}

void ShowProducers(const RdbItem& item, const storage::StreamProducers& producers, Show fn) {
  const storage::ProducerSettings& settings = producers.settings();
  const std::string seconds = std::to_string(settings.limits.seconds), most = std::to_string(settings.limits.messages);
  // Each XIDMPADD counts its message again.
  const std::string added = std::to_string(settings.added - producers.messages());
  fn({item.db, {"XIDMPSET", item.key, seconds, most, added, std::to_string(settings.duplicates)}});
  producers.all().ForEach([&](const storage::Producer& producer) {
    producer.ForEach([&](std::string_view name, storage::StreamId id) {
      fn({item.db, {"XIDMPADD", item.key, producer.name(), name, storage::StreamIdText(id).text()}});
    });
  });
}

void ShowStream(const RdbItem& item, Show fn) {
  const storage::Stream stream(*item.entry);
  std::string numbers;
  stream.ForEach(0, stream.size(), [&](const storage::StreamEntry& entry) {
    const storage::StreamIdText id(entry.id());
    Effect effect{item.db, {"XADD", item.key, id.text()}};
    entry.AppendWords(&effect.argv, &numbers);
    fn(effect);
  });
  if (stream.size() == 0) {
    // Only an entry makes a stream.
    fn({item.db, {"XADD", item.key, "0-1", "", ""}});
    fn({item.db, {"XTRIM", item.key, "MAXLEN", "0"}});
  }
  const storage::StreamIdText last(stream.counters().last_id), deleted(stream.counters().max_deleted_id);
  const std::string added = std::to_string(stream.counters().entries_added);
  fn({item.db, {"XSETID", item.key, last.text(), "ENTRIESADDED", added, "MAXDELETEDID", deleted.text()}});
  stream.groups().ForEach([&](const storage::ConsumerGroup& group) { ShowGroup(item, group, fn); });
  if (stream.producers() != nullptr) ShowProducers(item, *stream.producers(), fn);
}

void ShowModuleValue(const RdbItem& item, Show fn) {
  const storage::ModuleType& type = storage::ModuleEntry::TypeOf(*item.entry);
  type.Rebuild(storage::ModuleEntry::BytesOf(*item.entry), [&](size_t index, storage::ModuleWords words) {
    Effect effect{item.db, {type.effects()[index].name, item.key}};
    effect.argv.insert(effect.argv.end(), words.begin(), words.end());
    fn(effect);
  });
}

}  // namespace

void ForEachEffect(const RdbItem& item, Show fn) {
  switch (item.type) {
    case storage::ValueType::kString:
      return ShowString(item, fn);
    case storage::ValueType::kHash:
      ShowHash(item, fn);
      break;
    case storage::ValueType::kList:
      ShowList(item, fn);
      break;
    case storage::ValueType::kSet:
      ShowSet(item, fn);
      break;
    case storage::ValueType::kSortedSet:
      ShowSortedSet(item, fn);
      break;
    case storage::ValueType::kStream:
      ShowStream(item, fn);
      break;
    case storage::ValueType::kModule:
      ShowModuleValue(item, fn);
      break;
  }
  if (item.expire_at == storage::kNoExpiry) return;
  const std::string expiry = std::to_string(item.expire_at);
  fn({item.db, {"PEXPIREAT", item.key, expiry}});
}

}  // namespace skein::ops
