// Random commands on sets, lists and sorted sets, at a shard and at the model.
#include <algorithm>

#include "glog/logging.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/shard/list_effects.h"
#include "storage/shard/set_effects.h"
#include "storage/shard/sorted_set_effects.h"
#include "tests/crash/power_model.h"

namespace skein::storage {
namespace {

// A few, or sometimes enough to make a value large; none twice.
std::vector<std::string> RandomMembers(std::mt19937_64* rng) {
  std::vector<std::string> members;
  const bool numbers = (*rng)() % 2 == 0;
  for (uint64_t left = 1 + (*rng)() % ((*rng)() % 16 == 0 ? 300 : 4); left > 0; --left) {
    members.push_back((numbers ? "" : "member:") + std::to_string((*rng)() % 600));
  }
  std::sort(members.begin(), members.end());
  members.erase(std::unique(members.begin(), members.end()), members.end());
  return members;
}

std::vector<std::string_view> Views(const std::vector<std::string>& texts) { return {texts.begin(), texts.end()}; }

}  // namespace

bool ShardModel::CollectionEffect(Shard* shard, uint32_t db, const std::string& key, std::mt19937_64* rng,
                                  std::vector<Change>* changes) {
  const auto held = now_.find({db, key});
  const bool there = held != now_.end();
  if (there && held->second.is_string_or_hash()) return false;
  const uint64_t kind = (*rng)() % 3;
  if (there ? !held->second.members.empty() : kind == 0) return SetEffect(shard, db, key, rng, changes);
  if (there ? !held->second.scores.empty() : kind == 1) return SortedSetEffect(shard, db, key, rng, changes);
  ListEffect(shard, db, key, rng, changes);
  return true;
}

bool ShardModel::SetEffect(Shard* shard, uint32_t db, const std::string& key, std::mt19937_64* rng,
                           std::vector<Change>* changes) {
  const std::pair<uint32_t, std::string> at(db, key);
  const std::vector<std::string> members = RandomMembers(rng);
  if ((*rng)() % 3 == 0) {
    if (SetRemove(shard->context(), db, key, Views(members), "srem") == 0) return false;
    changes->push_back([at, members](State* s) {
      for (const std::string& member : members) (*s)[at].members.erase(member);
      if ((*s)[at].members.empty()) s->erase(at);
    });
    return true;
  }
  if (SetAdd(shard->context(), db, key, Views(members), "sadd") == 0) return false;
  changes->push_back([at, members](State* s) { (*s)[at].members.insert(members.begin(), members.end()); });
  return true;
}

void ShardModel::ListEffect(Shard* shard, uint32_t db, const std::string& key, std::mt19937_64* rng,
                            std::vector<Change>* changes) {
  const std::pair<uint32_t, std::string> at(db, key);
  const auto held = now_.find(at);
  const size_t size = held == now_.end() ? 0 : held->second.elements.size();
  const std::vector<std::string> elements = RandomMembers(rng);
  const ListEnd end = (*rng)() % 2 == 0 ? ListEnd::kLeft : ListEnd::kRight;
  const uint64_t kind = size == 0 ? 0 : (*rng)() % 8;
  const size_t index = size == 0 ? 0 : (*rng)() % size;
  using Elements = std::vector<std::string>;
  if (kind < 4) {
    CHECK_EQ(ListPush(shard->context(), db, key, end, Views(elements)), size + elements.size());
    changes->push_back([at, elements, end](State* s) {
      Elements& list = (*s)[at].elements;
      if (end == ListEnd::kRight) {
        list.insert(list.end(), elements.begin(), elements.end());
      } else {
        list.insert(list.begin(), elements.rbegin(), elements.rend());
      }
    });
  } else if (kind == 4) {
    ListSet(shard->context(), db, key, index, elements[0]);
    changes->push_back([at, index, element = elements[0]](State* s) { (*s)[at].elements[index] = element; });
  } else if (kind == 5) {
    ListInsert(shard->context(), db, key, index, elements[0]);
    changes->push_back([at, index, element = elements[0]](State* s) {
      Elements& list = (*s)[at].elements;
      list.insert(list.begin() + static_cast<std::ptrdiff_t>(index), element);
    });
  } else if (kind == 6) {
    ListPop(shard->context(), db, key, end, index + 1);
    changes->push_back([at, end, count = static_cast<std::ptrdiff_t>(index) + 1](State* s) {
      Elements& list = (*s)[at].elements;
      end == ListEnd::kLeft ? list.erase(list.begin(), list.begin() + count)
                            : list.erase(list.end() - count, list.end());
      if (list.empty()) s->erase(at);
    });
  } else {
    const std::string element = held->second.elements[index];
    CHECK_GT(ListRemove(shard->context(), db, key, 0, element), 0);
    changes->push_back([at, element](State* s) {
      Elements& list = (*s)[at].elements;
      std::erase(list, element);
      if (list.empty()) s->erase(at);
    });
  }
}

bool ShardModel::SortedSetEffect(Shard* shard, uint32_t db, const std::string& key, std::mt19937_64* rng,
                                 std::vector<Change>* changes) {
  const std::pair<uint32_t, std::string> at(db, key);
  const std::vector<std::string> members = RandomMembers(rng);
  if ((*rng)() % 3 == 0) {
    if (SortedSetRemove(shard->context(), db, key, Views(members), "zrem") == 0) return false;
    changes->push_back([at, members](State* s) {
      for (const std::string& member : members) (*s)[at].scores.erase(member);
      if ((*s)[at].scores.empty()) s->erase(at);
    });
    return true;
  }
  const double score = static_cast<double>((*rng)() % 4000) / 4;
  std::vector<ScoredMember> scored;
  scored.reserve(members.size());
  for (const std::string& member : members) scored.push_back({member, score});
  SortedSetAdd(shard->context(), db, key, scored, "zadd");
  changes->push_back([at, members, score](State* s) {
    for (const std::string& member : members) (*s)[at].scores[member] = score;
  });
  return true;
}

}  // namespace skein::storage
