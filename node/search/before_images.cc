#include "node/search/before_images.h"

namespace skein::node {

void BeforeImages::Add(uint64_t batch, const BeforeImage& image) {
  constexpr size_t kOverhead = 128;
  const auto [position, added] = images_.try_emplace({image->key(), batch}, image);
  if (added) bytes_ += order_.emplace_back(position, image->memory_usage() + kOverhead).second;
}

BeforeImage BeforeImages::Find(std::string_view key, uint64_t batch) const {
  const auto next = images_.upper_bound({key, batch});
  return next != images_.end() && next->first.first == key ? next->second : nullptr;
}

std::vector<BeforeImage> BeforeImages::TakeSomeUpTo(uint64_t batch) {
  constexpr size_t kMostTaken = 256;
  std::vector<BeforeImage> taken;
  for (; taken.size() < kMostTaken && HasAnyUpTo(batch); order_.pop_front()) {
    const auto [position, bytes] = order_.front();
    taken.push_back(std::move(position->second));
    images_.erase(position);
    bytes_ -= bytes;
  }
  return taken;
}

}  // namespace skein::node
