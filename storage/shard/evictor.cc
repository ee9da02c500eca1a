#include "storage/shard/evictor.h"

#include <algorithm>
#include <functional>

#include "storage/keyspace/keyspace.h"

namespace skein::storage {
namespace {

constexpr uint64_t kFarFuture = uint64_t{1} << 62;  // seconds

uint64_t EvictionScore(const Entry& entry, const EvictionRule& rule, const AccessRule& access, UnixMillis now) {
  switch (rule.first) {
    case EvictionRule::First::kLeastRecent:
      // By the time of its last use, so that the score does not change with time.
      return kFarFuture - static_cast<uint64_t>(now / 1000) + IdleSecondsOf(entry.access(), now);
    case EvictionRule::First::kLeastUsed:
      return 255 - FrequencyOf(entry.access(), now, access);
    case EvictionRule::First::kSoonestGone:
      return kAboveEveryScore - 1 - static_cast<uint64_t>(entry.expire_at());
    default:
      return 0;
  }
}

}  // namespace

bool Evictor::MissedManyKeys() {
  const HeldSlots* const slots = KeyspaceLane::current_slots();
  if (slots == nullptr) return false;
  const HeldSlots::Claims& claims = slots->claims();
  // A slot that is met twice probably has many keys.
  return claims.repeated || (claims.missed > 2 && claims.missed * 4 >= claims.made);
}

uint64_t Evictor::Random() {
  random_state_ = random_state_ * 6364136223846793005u + 1442695040888963407u;
  return random_state_ ^ (random_state_ >> 32);
}

void Evictor::Consider(uint64_t score, uint32_t db, const Entry& entry) {
  // One that is kept already may have another score now.
  const auto same = std::ranges::find(kept_, &entry, &Scored::entry);
  if (same != kept_.end()) {
    kept_.erase(same);
  } else if (kept_.size() == kKept) {
    kept_.erase(kept_.begin());
  }
  const Key key(entry.key());
  kept_.insert(std::ranges::upper_bound(kept_, score, {}, &Scored::score), {score, &entry, key.hash, db, key.slot});
}

void Evictor::Gather(const Keyspace& keyspace, const EvictionRule& rule, const AccessRule& access, UnixMillis now,
                     Exempt exempt) {
  sample_.clear();
  for (const uint32_t db : keyspace.used_databases()) {
    if (keyspace.db(db).size() == 0) continue;
    keyspace.db(db).Sample(Random(), size_t{rule.samples} * kBatch, rule.only_expiring, [&](const Entry& entry) {
      if (exempt(db, entry.key())) return;
      const uint64_t score = sample_.emplace_back(EvictionScore(entry, rule, access, now));
      if (kept_.size() < kKept || score > kept_.front().score) Consider(score, db, entry);
    });
  }
  sampled_for_ = kBatch;
}

const EvictionSurvey& Evictor::survey() {
  if (sample_.empty()) return survey_;
  std::ranges::sort(sample_, std::greater());
  for (size_t i = 0; i < EvictionSurvey::kParts; ++i) {
    survey_.scores[i] = sample_[i * sample_.size() / EvictionSurvey::kParts];
  }
  sample_.clear();
  return survey_;
}

Evictor::Choice Evictor::Next(const Keyspace& keyspace, const EvictionRule& rule, const AccessRule& access,
                              UnixMillis now, uint64_t floor, Exempt exempt) {
  HeldSlots* const slots = KeyspaceLane::current_slots();
  if (slots == nullptr) return Choose(keyspace, rule, access, now, floor, exempt);
  slots->ResetClaims();
  const Choice choice = Choose(keyspace, rule, access, now, floor, exempt);
  // Sampling follows the counts of the last merge, so it finds little if most keys have since moved to other slots.
  const bool outdated = !sample_.empty() && sample_.size() * 4 < size_t{rule.samples} * kBatch;
  if (!outdated && !MissedManyKeys()) return choice;
  sample_.clear();
  sampled_for_ = 0;
  return {};
}

Evictor::Choice Evictor::Choose(const Keyspace& keyspace, const EvictionRule& rule, const AccessRule& access,
                                UnixMillis now, uint64_t floor, Exempt exempt) {
  if (!(rule == kept_for_)) {
    kept_.clear();
    sample_.clear();
    survey_ = {};
    kept_for_ = rule;
  }
  if (rule.first == EvictionRule::First::kNone) return {};
  const auto size = [&](uint32_t db) {
    return rule.only_expiring ? keyspace.db(db).expiring() : keyspace.db(db).size();
  };
  uint64_t keys = 0;
  for (const uint32_t db : keyspace.used_databases()) keys += size(db);
  survey_.keys = keys;
  // After so many tries that find only exempt keys, hardly another key is left.
  constexpr int kMostTries = 256;
  // Other threads may hold the few slots that have keys.
  constexpr int kMostTriesInLane = 3;
  bool fresh = false;  // the pool has a sample of this call
  for (int i = 0; keys != 0 && i < kMostTries; ++i) {
    if (rule.first == EvictionRule::First::kAny) {
      // Each database in proportion to its keys.
      const uint32_t* used = keyspace.used_databases().data();
      for (uint64_t rank = Random() % keys; rank >= size(*used); ++used) rank -= size(*used);
      const uint32_t db = *used;
      keyspace.db(db).Sample(Random(), 1, rule.only_expiring, [&](const Entry& entry) { Consider(0, db, entry); });
    } else if (sampled_for_ == 0 || kept_.empty() || (!fresh && kept_.back().score < floor)) {
      Gather(keyspace, rule, access, now, exempt);
      fresh = true;
    }
    if (kept_.empty() && InLane() && i >= kMostTriesInLane) break;
    if (kept_.empty()) continue;
    const Scored best = kept_.back();
    // Since it was sampled it may have gone, been used, or lost its time to live.
    const bool valid = keyspace.db(best.db).Holds(best.slot, best.hash, best.entry) &&
                       (!rule.only_expiring || best.entry->has_expiry()) &&
                       EvictionScore(*best.entry, rule, access, now) >= best.score &&
                       !exempt(best.db, best.entry->key());
    const bool spared = valid && best.score < floor;
    // A random key must not stay in the pool, or it would be the next one to go.
    if (!spared || rule.first == EvictionRule::First::kAny) kept_.pop_back();
    if (spared) return {.candidate = std::nullopt, .spared = true};
    sampled_for_ -= sampled_for_ != 0 ? 1 : 0;
    if (!valid) continue;
    key_ = best.entry->key();
    return {.candidate = Candidate{best.db, Key(key_, best.slot)}};
  }
  return {};
}

}  // namespace skein::storage
