#include "ops/aof_tool/item_effects.h"

#include <charconv>
#include <deque>
#include <iterator>
#include <string>
#include <string_view>

#include "storage/keyspace/hash.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/set.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/keyspace/stream.h"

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
  Effect effect{item.db, {"HSET", item.key}};
  hash.ForEach([&](const storage::FieldValue& pair) {
    effect.argv.push_back(pair.field);
    effect.argv.push_back(pair.value);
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
  Effect effect{item.db, {"ZADD", item.key}};
  storage::SortedSet(*item.entry).ForEach([&](const storage::ScoredMember& member) {
    char text[32];
    effect.argv.push_back(scores.emplace_back(text, std::to_chars(text, std::end(text), member.score).ptr));
    effect.argv.push_back(member.member);
  });
  fn(effect);
}

void ShowGroup(const RdbItem& item, const storage::ConsumerGroup& group, Show fn) {
  const storage::StreamIdText last(group.position().last_id);
  const std::string read = std::to_string(group.position().entries_read);
  fn({item.db, {"XGCREATE", item.key, group.name(), last.text(), read}});
  group.consumers().ForEach([&](const storage::Consumer& consumer) {
    std::deque<std::string> texts = {std::to_string(consumer.times.seen), std::to_string(consumer.times.active)};
    consumer.pending.ForEach([&](const storage::Consumer::PendingId& pending) {
      const storage::Delivery& delivery = group.pending().Find(pending.id)->delivery;
      texts.emplace_back(storage::StreamIdText(delivery.id).text());
      texts.push_back(std::to_string(delivery.time));
      texts.push_back(std::to_string(static_cast<int64_t>(delivery.count)));
    });
    Effect effect{item.db, {"XGCONSUMER", item.key, group.name(), consumer.name.view()}};
    effect.argv.insert(effect.argv.end(), texts.begin(), texts.end());
    fn(effect);
  });
  group.pending().ForEach([&](const storage::PendingEntry& entry) {
    if (!entry.released()) return;
    const std::string count = std::to_string(static_cast<int64_t>(entry.delivery.count));
    fn({item.db, {"XGRELEASE", item.key, group.name(), storage::StreamIdText(entry.key()).text(), count}});
  });
}

void ShowStream(const RdbItem& item, Show fn) {
  const storage::Stream stream(*item.entry);
  stream.ForEach(0, stream.size(), [&](const storage::StreamEntry& entry) {
    const storage::StreamIdText id(entry.id());
    Effect effect{item.db, {"XADD", item.key, id.text()}};
    entry.ForEachPair([&](std::string_view field, std::string_view value) {
      effect.argv.push_back(field);
      effect.argv.push_back(value);
    });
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
  }
  if (item.expire_at == storage::kNoExpiry) return;
  const std::string expiry = std::to_string(item.expire_at);
  fn({item.db, {"PEXPIREAT", item.key, expiry}});
}

}  // namespace skein::ops
