// The part of effect_commands.h for streams, consumer groups and idempotent producers.
#include <algorithm>
#include <charconv>
#include <string>
#include <vector>

#include "node/to_redis/effect_commands.h"
#include "storage/keyspace/stream.h"

namespace skein::node {
namespace {

using storage::Stream;
using storage::StreamId;
using storage::StreamIdText;
using storage::Verb;

StreamId IdInEffect(std::string_view word) {
  StreamId id;
  const char* const end = word.data() + word.size();
  std::from_chars(std::from_chars(word.data(), end, id.ms).ptr + 1, end, id.sequence);
  return id;
}

// The commands for one effect on a stream that exists. Methods that return bool do so as AddCommands.
class StreamTranslator {
 public:
  StreamTranslator(const KeyEffect& effect, ChangeText* out)
      : db_(effect.db), key_(effect.key), words_(effect.words), stream_(*effect.before), out_(out) {}

  // XSETID cannot reset the highest deleted ID, nor move the last ID below it.
  bool SetCounters() {
    const StreamId last = IdInEffect(words_[0]);
    const StreamId deleted = IdInEffect(words_[4]);
    if (deleted < stream_.counters().max_deleted_id && deleted == StreamId()) return false;
    if (last < std::max(deleted, stream_.counters().max_deleted_id)) return false;
    if (NumberInEffect(words_[2]) < static_cast<int64_t>(stream_.size())) return false;
    out_->Add(db_, {"XSETID", key_}, words_);
    return true;
  }

  // The effect comes from trimming with ACKED, which removes every acknowledged entry up to some ID.
  bool TrimRuns(const Dialect& dialect) {
    if (dialect.version < storage::kRdbVersionOfProducers) return false;
    const auto end = static_cast<uint64_t>(NumberInEffect(words_[words_.size() - 2]) + NumberInEffect(words_.back()));
    const std::optional<StreamId> limit = stream_.IdAt(end - 1).Next();
    if (limit.has_value()) out_->Add(db_, {"XTRIM", key_, "MINID", StreamIdText(*limit).text(), "ACKED"});
    return limit.has_value();
  }

  bool SetPosition() {
    if (!IsValidReadCount(words_[2])) return false;
    out_->Add(db_, {"XGROUP", "SETID", key_, words_[0], words_[1], "ENTRIESREAD", words_[2]});
    return true;
  }

  // XCLAIM drops the IDs that the stream does not have.
  bool PutConsumer() {
    for (size_t i = 4; i < words_.size(); i += 3) {
      if (!stream_.Has(IdInEffect(words_[i]))) return false;
    }
    CreateConsumer();
    for (size_t i = 4; i < words_.size(); i += 3) Claim(words_.subspan(i, 1), words_[i + 1], words_[i + 2]);
    return true;
  }

  bool Read() {
    if (!IsValidReadCount(words_[4])) return false;
    CreateConsumer();
    if (words_.size() > 5) Claim(words_.subspan(5), words_[2], "1");
    out_->Add(db_, {"XGROUP", "SETID", key_, words_[0], words_[3], "ENTRIESREAD", words_[4]});
    return true;
  }

  bool Release() {
    for (size_t i = 1; i < words_.size(); i += 2) {
      const StreamId id = IdInEffect(words_[i]);
      if (group().pending().Find(id) == nullptr && !stream_.Has(id)) return false;
    }
    for (size_t i = 1; i < words_.size(); i += 2) {
      out_->Add(db_, {"XNACK", key_, words_[0], "FAIL", "IDS", "1", words_[i], "RETRYCOUNT", words_[i + 1], "FORCE"});
    }
    return true;
  }

  void AcknowledgeOldest() {
    std::vector<StreamIdText> ids;
    group().pending().ForEachInStream(stream_.RangeOf(0, static_cast<uint64_t>(NumberInEffect(words_[1]))),
                                      [&ids](const storage::PendingEntry& entry) { ids.emplace_back(entry.key()); });
    std::vector<std::string_view> texts;
    texts.reserve(ids.size());
    for (const StreamIdText& id : ids) texts.push_back(id.text());
    out_->Add(db_, {"XACK", key_, words_[0]}, texts);
  }

  // No command sets the counters. That of duplicates is a statistic, and is left behind.
  bool SetProducers() {
    const storage::StreamProducers* const before = stream_.producers();
    const storage::ProducerSettings settings = before == nullptr ? storage::ProducerSettings() : before->settings();
    if (words_[2] != std::to_string(settings.added)) return false;
    const storage::ProducerLimits limits{static_cast<uint64_t>(NumberInEffect(words_[0])),
                                         static_cast<uint64_t>(NumberInEffect(words_[1]))};
    if (before == nullptr || limits != settings.limits) {
      out_->Add(db_, {"XCFGSET", key_, "IDMP-DURATION", words_[0], "IDMP-MAXSIZE", words_[1]});
    }
    return true;
  }

  // XIDMPRECORD needs the entry, and does not replace a message.
  bool RecordMessage() {
    const storage::StreamProducers* const all = stream_.producers();
    const storage::Producer* const producer = all == nullptr ? nullptr : all->all().Find(words_[0]);
    if (!stream_.Has(IdInEffect(words_[2])) || (producer != nullptr && producer->Find(words_[1]))) return false;
    out_->Add(db_, {"XIDMPRECORD", key_}, words_);
    return true;
  }

 private:
  const storage::ConsumerGroup& group() const { return *stream_.groups().Find(words_[0]); }
  // Newer servers lower a count that exceeds the entries added.
  bool IsValidReadCount(std::string_view count) const {
    return NumberInEffect(count) <= static_cast<int64_t>(stream_.counters().entries_added);
  }
  void CreateConsumer() {
    if (group().consumers().Find(words_[1]) != nullptr) return;
    out_->Add(db_, {"XGROUP", "CREATECONSUMER", key_, words_[0], words_[1]});
  }
  void Claim(ChangeText::Words ids, std::string_view time, std::string_view count) {
    out_->Add(db_, {"XCLAIM", key_, words_[0], words_[1], "0"}, ids,
              {"TIME", time, "RETRYCOUNT", count, "FORCE", "JUSTID"});
  }

  const uint32_t db_;
  const std::string_view key_;
  const ChangeText::Words words_;
  const Stream stream_;
  ChangeText* const out_;
};

bool AddGroupCreate(const KeyEffect& e, ChangeText* out) {
  const uint64_t added = e.before == nullptr ? 0 : Stream(*e.before).counters().entries_added;
  if (NumberInEffect(e.words[2]) > static_cast<int64_t>(added)) return false;
  out->Add(e.db, {"XGROUP", "CREATE", e.key, e.words[0], e.words[1], "MKSTREAM", "ENTRIESREAD", e.words[2]});
  return true;
}

}  // namespace

bool AddStreamCommands(const KeyEffect& e, const Dialect& dialect, ChangeText* out) {
  switch (e.verb) {
    case Verb::kStreamAdd:
    case Verb::kStreamDelete:
    case Verb::kStreamTrim:
    case Verb::kGroupAcknowledge:
      out->Add(e.db, {storage::RowOf(e.verb).name, e.key}, e.words);
      return true;
    case Verb::kGroupDestroy:
    case Verb::kGroupDeleteConsumer:
      out->Add(e.db, {"XGROUP", e.verb == Verb::kGroupDestroy ? "DESTROY" : "DELCONSUMER", e.key}, e.words);
      return true;
    case Verb::kGroupCreate:
      return AddGroupCreate(e, out);
    case Verb::kStreamSetCounters:
      return StreamTranslator(e, out).SetCounters();
    case Verb::kStreamTrimRuns:
      return StreamTranslator(e, out).TrimRuns(dialect);
    case Verb::kGroupSetPosition:
      return StreamTranslator(e, out).SetPosition();
    case Verb::kGroupPutConsumer:
      return StreamTranslator(e, out).PutConsumer();
    case Verb::kGroupRead:
      return StreamTranslator(e, out).Read();
    case Verb::kGroupRelease:
      return StreamTranslator(e, out).Release();
    case Verb::kGroupAcknowledgeOldest:
      StreamTranslator(e, out).AcknowledgeOldest();
      return true;
    case Verb::kProducersSet:
      return StreamTranslator(e, out).SetProducers();
    case Verb::kProducersRecord:
      return StreamTranslator(e, out).RecordMessage();
    case Verb::kProducersExpire:  // Redis forgets messages by itself
      return true;
    default:
      return false;
  }
}

}  // namespace skein::node
