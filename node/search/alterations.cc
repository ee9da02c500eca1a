#include "node/search/alterations.h"

#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "fmt/format.h"
#include "glog/logging.h"
#include "storage/base/file.h"
#include "storage/base/murmur.h"

namespace skein::node {
namespace {

uint64_t HashOfIndexName(std::string_view name) { return storage::MurmurHash64A(name, 0); }

}  // namespace

std::string Alterations::PathOf(uint64_t hash, size_t earlier_fields) const {
  return storage::JoinPath(folder_, fmt::format("{:016x}-{}", hash, earlier_fields));
}

void Alterations::Load() {
  const storage::MutexLock lock(&mutex_);
  for (const std::string& file : storage::RealFileSystem()->List(folder_).value_or(std::vector<std::string>())) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(file, '-');
    uint64_t hash = 0;
    size_t fields = 0;
    if (absl::SimpleHexAtoi(parts.first, &hash) && absl::SimpleAtoi(parts.second, &fields))
      earlier_fields_[hash] = fields;
  }
}

// The caller may hold the locks of storage shards, so the file is empty and is not synced.
void Alterations::Begin(std::string_view index, size_t earlier_fields) {
  const uint64_t hash = HashOfIndexName(index);
  const storage::MutexLock lock(&mutex_);
  Erase(hash);
  earlier_fields_[hash] = earlier_fields;
  storage::FileSystem& fs = *storage::RealFileSystem();
  absl::Status status = fs.CreateDir(folder_);
  if (status.ok()) status = fs.Open(PathOf(hash, earlier_fields), storage::FileSystem::Mode::kReplace).status();
  LOG_IF(WARNING, !status.ok()) << "FT.ALTER cannot be undone after a restart: " << status.message();
}

void Alterations::End(std::string_view index) {
  const storage::MutexLock lock(&mutex_);
  Erase(HashOfIndexName(index));
}

void Alterations::Erase(uint64_t hash) {
  const auto erased = earlier_fields_.extract(hash);
  if (erased.empty()) return;
  storage::FileSystem& fs = *storage::RealFileSystem();
  const absl::Status status = fs.RemoveFile(PathOf(hash, erased.mapped()));
  LOG_IF(WARNING, !status.ok() && !absl::IsNotFound(status))
      << "cannot remove the record of a finished FT.ALTER: " << status.message();
  if (earlier_fields_.empty()) fs.RemoveDir(folder_).IgnoreError();
}

// The set is read under the lock, because an older one would show an index as complete that has just been altered.
void Alterations::EndFinished(absl::FunctionRef<IndexSetPtr()> indexes) {
  const storage::MutexLock lock(&mutex_);
  if (earlier_fields_.empty()) return;
  const IndexSetPtr set = indexes();
  std::map<uint64_t, size_t> finished = earlier_fields_;
  for (const search::RegisteredIndex& index : set->registry().List()) {
    if (set->live().at(index.id)->backfill().running) finished.erase(HashOfIndexName(index.definition->name));
  }
  for (const auto& [hash, fields] : finished) Erase(hash);
}

size_t Alterations::EarlierFields(const search::Definition& definition) const {
  const storage::MutexLock lock(&mutex_);
  const auto found = earlier_fields_.find(HashOfIndexName(definition.name));
  return found != earlier_fields_.end() && found->second < definition.fields.size() ? found->second : 0;
}

}  // namespace skein::node
