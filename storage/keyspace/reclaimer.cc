#include "storage/keyspace/reclaimer.h"

#include <algorithm>
#include <utility>

namespace skein::storage {
namespace {

// Entries freed in a step: about a tenth of a millisecond when none is in the processor's cache.
constexpr size_t kStepEntries = 1024;

thread_local uint64_t largest_job = 0;

}  // namespace

class Reclaimer::DatabaseJob : public BackgroundFree::Job {
 public:
  DatabaseJob(std::unique_ptr<Database> database, std::shared_ptr<Freed> freed, uint64_t objects)
      : database_(std::move(database)), freed_(std::move(freed)), objects_(objects) {}
  ~DatabaseJob() override { freed_->objects += objects_; }
  bool Step() override {
    const uint64_t before = database_->bytes();
    const bool more = database_->FreeSome(kStepEntries);
    freed_->bytes.fetch_add(before - database_->bytes(), std::memory_order_relaxed);
    return more;
  }

 private:
  std::unique_ptr<Database> database_;
  std::shared_ptr<Freed> freed_;
  const uint64_t objects_;
};

class Reclaimer::EntryJob : public BackgroundFree::Job {
 public:
  EntryJob(Entry* entry, std::shared_ptr<Freed> freed)
      : entry_(entry), bytes_(entry->memory_usage()), freed_(std::move(freed)) {}
  ~EntryJob() override {
    if (entry_ != nullptr) EntryOps::Free(entry_);
    freed_->bytes.fetch_add(bytes_, std::memory_order_relaxed);
    ++freed_->objects;
  }
  bool Step() override {
    if (EntryOps::FreeSome(entry_)) return true;
    entry_ = nullptr;
    return false;
  }

 private:
  Entry* entry_;  // null: freed
  const uint64_t bytes_;
  const std::shared_ptr<Freed> freed_;
};

Reclaimer::Reclaimer(BackgroundFree* background) : background_(background) {}

Reclaimer::~Reclaimer() = default;

void Reclaimer::Hand(std::unique_ptr<BackgroundFree::Job> job, uint64_t bytes, uint64_t objects) {
  largest_job = std::max(largest_job, bytes);
  handed_ += bytes;
  handed_objects_ += objects;
  if (background_ == nullptr || !background_->Submit(&job)) jobs_.push_back(std::move(job));
}

void Reclaimer::Add(std::unique_ptr<Database> detached) {
  const uint64_t keys = detached->size();
  if (detached->FreeSome(kStepEntries)) HandDatabase(std::move(detached), keys);
}

void Reclaimer::AddLater(std::unique_ptr<Database> detached) {
  const uint64_t keys = detached->size();
  HandDatabase(std::move(detached), keys);
}

void Reclaimer::HandDatabase(std::unique_ptr<Database> detached, uint64_t keys) {
  const uint64_t bytes = detached->bytes();
  Hand(std::make_unique<DatabaseJob>(std::move(detached), freed_, keys), bytes, keys);
}

void Reclaimer::Add(Entry* entry) {
  const size_t bytes = entry->memory_usage();
  if (bytes < kLargeValue) {
    EntryOps::Free(entry);
  } else {
    borrowed_.OnDeleted(entry->key());
    Hand(std::make_unique<EntryJob>(entry, freed_), bytes, 1);
  }
}

bool Reclaimer::Step() {
  borrowed_.Prune();
  if (!jobs_.empty() && !jobs_.front()->Step()) jobs_.pop_front();
  return !jobs_.empty();
}

uint64_t Reclaimer::TakeLargestJobOfThread() { return std::exchange(largest_job, 0); }

uint64_t Reclaimer::bytes() const { return handed_ - freed_->bytes.load(std::memory_order_relaxed); }

}  // namespace skein::storage
