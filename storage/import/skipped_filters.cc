#include "storage/import/skipped_filters.h"

#include <cctype>
#include <charconv>

#include "storage/import/skip_log.h"

namespace skein::storage {
namespace {

constexpr size_t kMaxSkippedFilters = size_t{1} << 20;

std::string LowercaseStart(std::string_view word) {
  std::string start(word.substr(0, 16));
  for (char& c : start) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return start;
}

uint32_t ParseDatabaseNumber(std::string_view word) {
  uint32_t db = 0;
  std::from_chars(word.data(), word.data() + word.size(), db);
  return db;
}

}  // namespace

void SkippedFilters::Add(const RdbUnsupported& skipped) {
  if (skipped.kind != RdbUnsupported::Kind::kKey) return;
  // The last is how a failed RESTORE describes a value in any unknown encoding.
  for (const char* const type : {"a Bloom filter", "MBbloom--", "bloomfltr", "is a module value"}) {
    if (skipped.what.find(type) != std::string_view::npos) Insert(Name(skipped.db, skipped.key));
  }
}

void SkippedFilters::Insert(Name name) {
  overflowed_ = overflowed_ || names_.size() == kMaxSkippedFilters;
  if (!overflowed_) names_.insert(std::move(name));
}

void SkippedFilters::Transfer(const Name& from, Name to, bool keep) {
  const bool skipped = keep ? names_.contains(from) : names_.erase(from) != 0;
  names_.erase(to);
  if (skipped) Insert(std::move(to));
}

void SkippedFilters::SwapDatabases(uint32_t a, uint32_t b) {
  for (const auto& [db, key] : std::exchange(names_, {})) names_.emplace(db == a ? b : db == b ? a : db, key);
}

absl::Status SkippedFilters::Follow(uint32_t db, const Argv& argv) {
  if (names_.empty() && !overflowed_) return absl::OkStatus();
  const std::string command = LowercaseStart(argv[0]);
  if (command == "flushall") *this = {};
  if (command == "flushdb") std::erase_if(names_, [db](const Name& name) { return name.first == db; });
  if (command == "del" || command == "unlink") {
    for (size_t i = 1; i < argv.size(); ++i) names_.erase(Name(db, argv[i]));
  }
  if (argv.size() < 3) return absl::OkStatus();
  const Name name(db, argv[1]);
  if (command == "swapdb") SwapDatabases(ParseDatabaseNumber(argv[1]), ParseDatabaseNumber(argv[2]));
  if (command == "move") Transfer(name, Name(ParseDatabaseNumber(argv[2]), argv[1]), /*keep=*/false);
  if (command.starts_with("rename") || command == "copy") {
    for (size_t i = 3; i + 1 < argv.size(); ++i) {
      if (LowercaseStart(argv[i]) == "db") db = ParseDatabaseNumber(argv[i + 1]);
    }
    Transfer(name, Name(db, argv[2]), /*keep=*/command == "copy");
  }
  if (command.starts_with("restore") || command == "bf.reserve") names_.erase(name);
  if (!command.starts_with("bf.")) return absl::OkStatus();
  if (overflowed_) {
    return absl::ResourceExhaustedError(
        "too many keys were skipped to tell whether this is one; use skein-admin import");
  }
  return names_.contains(name) ? UnsupportedKeyError(argv[1], "a Bloom filter that was skipped") : absl::OkStatus();
}

}  // namespace skein::storage
