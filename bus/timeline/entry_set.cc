#include "bus/timeline/entry_set.h"

#include <algorithm>
#include <memory>
#include <tuple>

#include "bus/state/ids.h"

namespace skein::bus::timeline {
namespace {

constexpr int64_t kEndOfTimeMs = 253'402'300'800'000;  // the year 10000

bool IsWellFormed(const Entry& entry) {
  return entry.section() < kSections && entry.unix_ms() >= 0 && entry.unix_ms() < kEndOfTimeMs &&
         entry.duration_ms() >= 0 && entry.times() != 0 && entry.ByteSizeLong() <= kMaxEntryBytes;
}

uint64_t FingerprintOf(const Entry& entry) {
  return StableHash(entry.text(), Mix(Mix(entry.id()) + static_cast<uint64_t>(entry.unix_ms())) + entry.times());
}

bool IsNewer(const EntryPtr& a, const EntryPtr& b) {
  return std::tuple(a->unix_ms(), a->id()) > std::tuple(b->unix_ms(), b->id());
}

}  // namespace

bool EntrySet::Add(const Entry& entry) {
  if (!IsWellFormed(entry)) return false;
  std::vector<Stored>& section = sections_[entry.section()];
  const Stored added{std::make_shared<const Entry>(entry), entry.id(), FingerprintOf(entry), entry.condition()};
  auto displaced = std::ranges::find(section, added.id, &Stored::id);
  if (displaced != section.end()) {
    const auto rank = [](const Stored& s) { return std::tuple(s.entry->times(), -s.entry->unix_ms(), s.fingerprint); };
    if (rank(added) <= rank(*displaced)) return false;
  } else if (section.size() == kSectionEntries) {
    --displaced;
    if (!IsNewer(added.entry, displaced->entry)) return false;
  }
  if (displaced != section.end()) {
    digest_ -= displaced->fingerprint;
    section.erase(displaced);
  }
  digest_ += added.fingerprint;
  section.insert(std::ranges::lower_bound(section, added.entry, IsNewer, &Stored::entry), added);
  return true;
}

Entries EntrySet::List(const absl::flat_hash_set<uint64_t>& except) const {
  Entries entries;
  for (const std::vector<Stored>& section : sections_) {
    const auto merged = std::ssize(entries);
    for (const Stored& stored : section) {
      if (!except.contains(stored.fingerprint)) entries.push_back(stored.entry);
    }
    std::inplace_merge(entries.begin(), entries.begin() + merged, entries.end(), IsNewer);
  }
  return entries;
}

EntryPtr EntrySet::Latest(uint32_t section, uint64_t condition) const {
  for (const Stored& stored : sections_[section]) {
    if (stored.condition == condition) return stored.entry;
  }
  return nullptr;
}

absl::flat_hash_map<uint64_t, bool> EntrySet::Conditions() const {
  absl::flat_hash_map<uint64_t, bool> conditions;
  for (const std::vector<Stored>& section : sections_) {
    for (const Stored& stored : section) {
      if (stored.condition != 0) conditions.try_emplace(stored.condition, stored.entry->begins());
    }
  }
  return conditions;
}

std::vector<uint64_t> EntrySet::Fingerprints() const {
  std::vector<uint64_t> fingerprints;
  for (const std::vector<Stored>& section : sections_) {
    for (const Stored& stored : section) fingerprints.push_back(stored.fingerprint);
  }
  return fingerprints;
}

}  // namespace skein::bus::timeline
