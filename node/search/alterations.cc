#include "node/search/alterations.h"

#include <span>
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

uint64_t HashOfFirstFields(const search::Definition& definition, size_t count) {
  std::string names;
  for (const search::Field& field : std::span(definition.fields).first(count)) names += field.name + '\n';
  return storage::MurmurHash64A(names, 0);
}

}  // namespace

std::string Alterations::PathOf(uint64_t name, const Record& record) const {
  return storage::JoinPath(folder_, fmt::format("{:016x}-{}-{:016x}", name, record.earlier_fields, record.schema));
}

void Alterations::Load() {
  const storage::MutexLock lock(&mutex_);
  for (const std::string& file : storage::RealFileSystem()->List(folder_).value_or(std::vector<std::string>())) {
    const std::vector<std::string> parts = absl::StrSplit(file, '-');
    uint64_t name = 0;
    Record record{};
    if (parts.size() == 3 && absl::SimpleHexAtoi(parts[0], &name) &&
        absl::SimpleAtoi(parts[1], &record.earlier_fields) && absl::SimpleHexAtoi(parts[2], &record.schema))
      records_[name] = record;
  }
}

// The file is not synced, because a node that has lost it merely keeps the fields.
void Alterations::Begin(const search::Definition& earlier, const search::Definition& altered) {
  const uint64_t name = HashOfIndexName(altered.name);
  const Record record{earlier.fields.size(), HashOfFirstFields(altered, earlier.fields.size() + 1)};
  const storage::MutexLock lock(&mutex_);
  if (Find(earlier) != 0) return;
  Erase(name);
  records_[name] = record;
  storage::FileSystem& fs = *storage::RealFileSystem();
  absl::Status status = fs.CreateDir(folder_);
  if (status.ok()) status = fs.Open(PathOf(name, record), storage::FileSystem::Mode::kReplace).status();
  LOG_IF(WARNING, !status.ok()) << "FT.ALTER cannot be undone after a restart: " << status.message();
}

void Alterations::End(std::string_view index) {
  const storage::MutexLock lock(&mutex_);
  Erase(HashOfIndexName(index));
}

void Alterations::EndFinished(const IndexSet& indexes) {
  const storage::MutexLock lock(&mutex_);
  if (records_.empty()) return;
  for (const search::RegisteredIndex& index : indexes.registry().List()) {
    if (Find(*index.definition) != 0 && !indexes.live().at(index.id)->backfill().running)
      Erase(HashOfIndexName(index.definition->name));
  }
}

void Alterations::EndAll() {
  const storage::MutexLock lock(&mutex_);
  while (!records_.empty()) Erase(records_.begin()->first);
}

size_t Alterations::EarlierFields(const search::Definition& definition) const {
  const storage::MutexLock lock(&mutex_);
  return Find(definition);
}

size_t Alterations::Find(const search::Definition& definition) const {
  const auto found = records_.find(HashOfIndexName(definition.name));
  if (found == records_.end()) return 0;
  const auto [fields, schema] = found->second;
  return fields < definition.fields.size() && schema == HashOfFirstFields(definition, fields + 1) ? fields : 0;
}

void Alterations::Erase(uint64_t name) {
  const auto erased = records_.extract(name);
  if (erased.empty()) return;
  storage::FileSystem& fs = *storage::RealFileSystem();
  absl::Status status = fs.RemoveFile(PathOf(name, erased.mapped()));
  if (status.ok()) status = fs.SyncDir(folder_);
  LOG_IF(WARNING, !status.ok() && !absl::IsNotFound(status))
      << "cannot remove the record of an FT.ALTER: " << status.message();
  if (records_.empty()) fs.RemoveDir(folder_).IgnoreError();
}

}  // namespace skein::node
