#include "storage/shard/group_text.h"

#include <array>
#include <string>
#include <vector>

#include "storage/keyspace/stream.h"
#include "storage/shard/decimal.h"

namespace skein::storage {

void ForEachGroupEffect(std::string_view key, const ConsumerGroup& group,
                        absl::FunctionRef<void(Verb, std::span<const std::string_view>)> fn) {
  constexpr size_t kWordsPerEffect = 96;
  fn(Verb::kGroupCreate, std::array{key, group.name(), StreamIdText(group.position().last_id).text(),
                                    Decimal(group.position().entries_read).text()});
  std::vector<std::string> texts;  // of the pending entries that no effect has listed yet
  const auto flush = [&](Verb verb, std::vector<std::string_view> words) {
    words.insert(words.end(), texts.begin(), texts.end());
    fn(verb, words);
    texts.clear();
  };
  group.consumers().ForEach([&](const Consumer& consumer) {
    const Decimal seen(consumer.times.seen), active(consumer.times.active);
    const std::vector<std::string_view> head = {key, group.name(), consumer.name.view(), seen.text(), active.text()};
    consumer.pending.ForEach([&](const PendingId& pending) {
      if (texts.size() >= kWordsPerEffect) flush(Verb::kGroupPutConsumer, head);
      const Delivery& delivery = group.pending().Find(pending.id)->delivery;
      texts.emplace_back(StreamIdText(delivery.id).text());
      texts.push_back(std::to_string(delivery.time));
      texts.push_back(std::to_string(static_cast<int64_t>(delivery.count)));
    });
    flush(Verb::kGroupPutConsumer, head);
  });
  group.released().ForEach([&](const PendingId& pending) {
    if (texts.size() >= kWordsPerEffect) flush(Verb::kGroupRelease, {key, group.name()});
    texts.emplace_back(StreamIdText(pending.id).text());
    texts.push_back(std::to_string(static_cast<int64_t>(group.pending().Find(pending.id)->delivery.count)));
  });
  if (!texts.empty()) flush(Verb::kGroupRelease, {key, group.name()});
}

}  // namespace skein::storage
