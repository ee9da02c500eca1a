#include "node/shards/shard_set.h"

namespace skein::node {

void ShardSet::Reset(storage::DataSet* data) {
  const uint32_t shards = data->shard_count();
  hosts_.clear();
  owned_.clear();
  std::vector<storage::Shard*> tables;
  for (uint32_t i = 0; i < shards; ++i) {
    owned_.push_back(std::make_unique<ShardHost>(&data->shard(i), shards, loop_count(), on_libraries_, indexes_));
    tables.push_back(&data->shard(i));
    hosts_.push_back(owned_.back().get());
  }
  units_ = std::make_unique<storage::UnitAssembler>(shards, [this](uint32_t i) { return at(i).current_log(); });
  count_.store(shards, std::memory_order_relaxed);
  indexes_->Attach(tables);
}

void ShardSet::MergeLanes() const {
  for (ShardHost* host : hosts_) host->MergeLanes();
}

uint64_t ShardSet::counted_bytes() const {
  uint64_t used = other_bytes();
  for (ShardHost* host : hosts_) used += host->memory().used.load(std::memory_order_acquire);
  return used;
}

const char* ShardSet::AnyBusy() const {
  for (ShardHost* host : hosts_) {
    if (const char* const error = host->lock().busy()) return error;
  }
  return nullptr;
}

const char* ShardSet::AllBusy() const {
  if (!any_held_long()) return nullptr;
  const char* error = nullptr;
  for (ShardHost* host : hosts_) {
    error = host->lock().busy();
    if (error == nullptr) break;
  }
  return error;
}

}  // namespace skein::node
