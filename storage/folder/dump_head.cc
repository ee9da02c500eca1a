#include "storage/folder/dump_head.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "storage/log/history.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/encoder.h"

namespace skein::storage {
namespace {

constexpr std::string_view kLog = "skein-log";
constexpr std::string_view kPositionField = "skein-position";
constexpr std::string_view kSaved = "ctime";
constexpr std::string_view kOpen = "open";
constexpr std::string_view kEnded = "ended";
constexpr uint32_t kMostShards = 1024;

std::string_view TakeWord(std::string_view* text) {
  const size_t end = std::min(text->find(' '), text->size());
  const std::string_view word = text->substr(0, end);
  text->remove_prefix(std::min(end + 1, text->size()));
  return word;
}

template <typename T>
bool TakeNumber(std::string_view* text, T* number) {
  const std::string_view word = TakeWord(text);
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), *number);
  return error == std::errc() && end == word.data() + word.size();
}

class HeadVisitor : public RdbVisitor {
 public:
  absl::Status OnAux(std::string_view name, std::string_view value) override {
    int64_t seconds;
    if (name == kSaved && TakeNumber(&value, &seconds) && seconds > 0 && seconds < int64_t{1} << 40) {
      head_.saved = seconds * 1000;
    }
    if (name == kLog && !TakePlace(value)) malformed_ = true;
    if (name == kPositionField && !TakePosition(value)) bad_position_ = true;
    return absl::OkStatus();
  }
  absl::Status OnSizeHint(uint32_t /*db*/, uint64_t /*keys*/, uint64_t /*expiring*/) override { return End(); }
  absl::Status OnItem(const RdbItem& /*item*/) override { return End(); }

  // Whether all that was wanted has been read, whatever comes behind it.
  bool ended() const { return ended_; }
  DumpHead Take() {
    if (malformed_ || head_.places.size() != shards_) head_.places.clear();
    if (bad_position_ || head_.positions.size() != position_shards_) head_.positions.clear();
    return std::move(head_);
  }

 private:
  absl::Status End() {
    ended_ = true;
    return absl::CancelledError("that is all");
  }
  // In the order of the shards, each once.
  bool TakePlace(std::string_view text) {
    uint32_t shard;
    uint32_t shards;
    LogPlace place;
    if (!TakeNumber(&text, &shard) || !TakeNumber(&text, &shards)) return false;
    const auto reign = ParseReignId(TakeWord(&text));
    if (!reign.has_value() || !TakeNumber(&text, &place.lsn)) return false;
    place.reign = *reign;
    place.ended = text == kEnded;
    if ((!place.ended && text != kOpen) || shards > kMostShards || shard != head_.places.size()) return false;
    if (shard != 0 && shards != shards_) return false;
    shards_ = shards;
    head_.places.push_back(place);
    return true;
  }
  bool TakePosition(std::string_view text) {
    uint32_t shard = 0, shards = 0, backlog = 0;
    LogPosition position;
    if (!TakeNumber(&text, &shard) || !TakeNumber(&text, &shards) || !TakeNumber(&text, &backlog) ||
        !TakeNumber(&text, &position.end) || position.end > Lsn{1} << 62) {
      return false;
    }
    while (!text.empty() && position.history.size() <= kMaxReigns) {
      Reign& reign = position.history.emplace_back();
      const auto id = ParseReignId(TakeWord(&text));
      if (!id.has_value() || !TakeNumber(&text, &reign.epoch) || !TakeNumber(&text, &reign.first_lsn)) return false;
      reign.id = *id;
    }
    if (position.history.empty() || !PlausibleHistory(position.history, position.end)) return false;
    if (shard == 0) position_shards_ = shards;
    if (shards != position_shards_ || shards > kMostShards || shard >= shards || shard != head_.positions.size())
      return false;
    head_.positions.push_back({std::move(position), backlog != 0});
    return true;
  }

  DumpHead head_;
  uint32_t shards_ = 0, position_shards_ = 0;
  bool malformed_ = false, bad_position_ = false, ended_ = false;
};

}  // namespace

void WriteLogPlace(uint32_t shard, uint32_t shards, const LogPlace& place, RdbEncoder* encoder) {
  const Reign reign{.id = place.reign, .epoch = 0, .first_lsn = 0};
  encoder->Aux(kLog, std::to_string(shard) + " " + std::to_string(shards) + " " + reign.IdHex() + " " +
                         std::to_string(place.lsn) + " " + std::string(place.ended ? kEnded : kOpen));
}

void WriteSavedPosition(uint32_t shard, uint32_t shards, const SavedPosition& saved, RdbEncoder* encoder) {
  std::string text = std::to_string(shard) + " " + std::to_string(shards) + (saved.backlog ? " 1 " : " 0 ") +
                     std::to_string(saved.position.end);
  for (const Reign& reign : saved.position.history) {
    text += " " + reign.IdHex() + " " + std::to_string(reign.epoch) + " " + std::to_string(reign.first_lsn);
  }
  encoder->Aux(kPositionField, text);
}

absl::StatusOr<std::optional<DumpHead>> ReadDumpHead(FileSystem* fs, const std::string& path) {
  absl::StatusOr<std::unique_ptr<File>> file = fs->Open(path, FileSystem::Mode::kRead);
  if (absl::IsNotFound(file.status())) return std::optional<DumpHead>();
  if (!file.ok()) return file.status();
  HeadVisitor visitor;
  RdbDecoderOptions options;
  options.verify_checksum = false;
  const absl::StatusOr<RdbInfo> read = ReadRdb(file->get(), path, 0, options, &visitor);
  DumpHead head = visitor.Take();
  // What cannot be read behind the head is found out, and said, when all of it is read.
  if (!read.ok() && !visitor.ended() && head.saved == 0) return read.status();
  return std::optional<DumpHead>(std::move(head));
}

}  // namespace skein::storage
