#include "ops/admin/feed/key_feed.h"

#include "ops/admin/base/command.h"
#include "ops/admin/base/status_macros.h"
#include "ops/aof_tool/text.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/parsed_effects.h"

namespace skein::admin {
namespace {

void ReportEffect(const storage::ParsedEffect& effect, storage::LoggedEffect::Words words,
                  const KeyFeed::Listener& listener) {
  const std::string_view name = effect.row->name;
  const auto db_in = [&](size_t index) { return static_cast<uint32_t>(ops::ParseNumber(words[index]).value_or(0)); };
  if (effect.row->keys == 0) return name.starts_with("LIB") ? listener.on_libraries() : listener.on_all_keys();
  if (name == "COPY") return listener.on_key(db_in(2), words[0]);
  listener.on_key(effect.db, effect.key.bytes);
  if (name == "MOVE") listener.on_key(db_in(0), effect.key.bytes);
  if (effect.row->keys == 2) listener.on_key(effect.db, words[0]);
}

}  // namespace

absl::Status KeyFeed::CatchUp(const Listener& listener) {
  absl::Status status = feed_ ? absl::OkStatus() : Connect(listener);
  if (status.ok()) status = ReadToPresent(listener);
  if (!status.ok()) Disconnect();
  if (!absl::IsOutOfRange(status)) return status;
  positions_.clear();
  return absl::UnavailableError(Message(status));
}

absl::Status KeyFeed::Connect(const Listener& listener) {
  ASSIGN_OR_RETURN(ChangeFeed feed, ChangeFeed::Open(primary_, access_, positions_, /*snapshot=*/false));
  splitters_.clear();
  for (const storage::Lsn start : feed.ends()) splitters_.emplace_back(start);
  feed_.emplace(std::move(feed));
  if (positions_.empty()) listener.on_all_keys();
  return absl::OkStatus();
}

absl::Status KeyFeed::ReadToPresent(const Listener& listener) {
  ASSIGN_OR_RETURN(const uint64_t request, feed_->RequestCheckpoint());
  while (true) {
    RETURN_IF_ERROR(listener.between_messages());
    ASSIGN_OR_RETURN(std::optional<FeedMessage> message, feed_->Next(access_.timeout));
    if (!message) return absl::UnavailableError(primary_.Text() + ": the change feed has stalled");
    if (message->kind == FeedMessage::Kind::kRecords) RETURN_IF_ERROR(ReportRecords(*message, listener));
    if (message->kind != FeedMessage::Kind::kCheckpoint) continue;
    positions_ = std::move(message->positions);
    if (message->number >= request) return absl::OkStatus();
  }
}

absl::Status KeyFeed::ReportRecords(const FeedMessage& message, const Listener& listener) {
  const storage::ShardOptions shape{.index = message.shard, .count = feed_->shards(), .databases = feed_->databases()};
  storage::ParsedEffects parsed;
  return splitters_[message.shard].Add(message.bytes, [&](const storage::RecordHeader& header, std::string_view body) {
    if (header.kind != storage::RecordKind::kData) return absl::OkStatus();
    parsed.words.clear();
    parsed.effects.clear();
    RETURN_IF_ERROR(storage::ParseEffects(shape, header.db, body, &parsed));
    for (const storage::ParsedEffect& effect : parsed.effects) ReportEffect(effect, parsed.WordsOf(effect), listener);
    return absl::OkStatus();
  });
}

}  // namespace skein::admin
