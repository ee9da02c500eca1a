#include "node/to_redis/replica_notes.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace skein::node {
namespace {

// Forgetting a note costs one more attempt.
constexpr size_t kMaxNotes = 1024;

}  // namespace

void ReplicaNotes::Put(const std::string& replica, Note note) {
  if (notes_.size() == kMaxNotes) notes_.clear();
  notes_[replica] = std::move(note);
}

void ReplicaNotes::Refuse(const std::string& replica, const absl::Status& why, int64_t until_ms) {
  const storage::MutexLock lock(&mutex_);
  last_refusal_ = replica + ": " + std::string(why.message());
  Put(replica, {.refusal = why, .until_ms = until_ms});
}

void ReplicaNotes::NoteNotLoaded(const std::string& replica, const Dialect& dialect) {
  if (dialect.version <= storage::kRdbVersionOfTimedFields) return;
  const storage::MutexLock lock(&mutex_);
  Put(replica, {.refusal = absl::OkStatus(), .version = dialect.version - 1});
}

void ReplicaNotes::NoteMissingModules(const std::string& replication_id, ModuleSet modules) {
  const storage::MutexLock lock(&mutex_);
  if (missing_modules_.size() == kMaxNotes) missing_modules_.clear();
  missing_modules_[replication_id] |= modules;
}

absl::Status ReplicaNotes::Admit(const std::string& replica, const std::string& replication_id, int64_t now_ms,
                                 Dialect* dialect) {
  const storage::MutexLock lock(&mutex_);
  if (const auto missing = missing_modules_.find(replication_id); missing != missing_modules_.end())
    dialect->missing_modules = missing->second;
  const auto found = notes_.find(replica);
  if (found == notes_.end()) return absl::OkStatus();
  const Note& note = found->second;
  if (now_ms < note.until_ms) return note.refusal;
  if (note.version != 0) dialect->version = std::min(dialect->version, note.version);
  notes_.erase(found);
  return absl::OkStatus();
}

std::string ReplicaNotes::last_refusal() const {
  const storage::MutexLock lock(&mutex_);
  return last_refusal_;
}

}  // namespace skein::node
