#include "storage/keyspace/set.h"

#include <xxhash.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>

#include "storage/base/memory.h"
#include "storage/keyspace/entry_ops.h"

namespace skein::storage {
namespace {

// So many integers fit into an entry, however wide they are.
constexpr uint64_t kMostIntegers = 8000;

std::string_view TextOf(int64_t value, IntText* scratch) {
  char* const end = std::to_chars(scratch->bytes, scratch->bytes + sizeof(scratch->bytes), value).ptr;
  return {scratch->bytes, static_cast<size_t>(end - scratch->bytes)};
}

HashLimits AsHashLimits(const SetLimits& limits) { return {limits.members, limits.bytes}; }

}  // namespace

// ---- Reading -------------------------------------------------------------------------------------------------------

Set::Set(const Entry& entry) : integers_(SetOps::Value(&entry)) {
  if (entry.form() != Entry::kFormIntegers) members_.emplace(entry);
}

bool Set::Contains(std::string_view member) const {
  if (members_) {
    FieldValue found;
    return members_->Find(member, &found);
  }
  int64_t value;
  uint32_t place;
  return ParseCanonicalInteger(member, &value) && integers_.Find(value, &place);
}

void Set::ForEach(Visit fn) const {
  if (members_) return members_->ForEach([&](const FieldValue& member) { fn(member.field); });
  IntText scratch;
  for (uint32_t place = 0; place < integers_.size(); ++place) fn(TextOf(integers_.At(place), &scratch));
}

uint64_t Set::Scan(uint64_t cursor, size_t count, Visit fn) const {
  if (members_) return members_->Scan(cursor, count, [&](const FieldValue& member) { fn(member.field); });
  ForEach(fn);
  return 0;
}

std::string_view Set::At(uint64_t place, IntText* scratch) const {
  return members_ ? members_->At(place).field : TextOf(integers_.At(static_cast<uint32_t>(place)), scratch);
}

// ---- Changing ------------------------------------------------------------------------------------------------------

Entry* SetOps::New(std::string_view key, UnixMillis expire_at, uint32_t access,
                   std::span<const std::string_view> members, const SetLimits& limits) {
  // As in Redis, the first member decides; what follows the integers turns them into members.
  size_t width = PackedIntegers::WidthOf(0);
  size_t count = 0;
  for (int64_t value; count < members.size() && ParseCanonicalInteger(members[count], &value); ++count) {
    width = std::max(width, PackedIntegers::WidthOf(value));
  }
  if ((count == 0 && !members.empty()) || members.size() > std::min(limits.integers, kMostIntegers)) {
    return HashOps::New(key, expire_at, access, members, ValueType::kSet);
  }
  const size_t around = EntryOps::SizeOf(key.size(), expire_at != kNoExpiry, 0);
  const size_t room = AllocationSize(around + PackedIntegers::RoomFor(count, width)) - around;
  Entry* const entry = EntryOps::New(key, expire_at, access, ValueType::kSet, Entry::kFormIntegers, room);
  PackedIntegers::Make(Value(entry), width);
  return entry;
}

Entry* SetOps::Of(std::string_view key, std::span<const std::string_view> members, const SetLimits& limits) {
  const bool integers = std::all_of(members.begin(), members.end(), [](std::string_view member) {
    int64_t value;
    return ParseCanonicalInteger(member, &value);
  });
  Entry* entry =
      integers ? New(key, kNoExpiry, 0, members, limits) : HashOps::New(key, kNoExpiry, 0, members, ValueType::kSet);
  for (const std::string_view member : members) {
    bool added;
    entry = Add(entry, member, limits, &added);
  }
  return entry;
}

Entry* SetOps::Resize(Entry* entry, size_t count, size_t width) {
  const std::string_view key = entry->key();
  const size_t around = EntryOps::SizeOf(key.size(), entry->has_expiry(), 0);
  const size_t room = AllocationSize(around + PackedIntegers::RoomFor(count, width)) - around;
  Entry* const fresh =
      EntryOps::New(key, entry->expire_at(), entry->access(), ValueType::kSet, Entry::kFormIntegers, room);
  PackedIntegers::Make(Value(fresh), width).Take(PackedIntegers(Value(entry)));
  std::free(entry);
  return fresh;
}

Entry* SetOps::ToMembers(Entry* entry, size_t bytes, const SetLimits& limits) {
  const PackedIntegers integers(Value(entry));
  IntText scratch;
  for (uint32_t place = 0; place < integers.size(); ++place) {
    bytes = std::max(bytes, TextOf(integers.At(place), &scratch).size());
  }
  HashLimits as = AsHashLimits(limits);
  if (integers.size() >= limits.members || bytes > limits.bytes) as = {0, 0};
  Entry* members = HashOps::New(entry->key(), entry->expire_at(), entry->access(), {}, ValueType::kSet);
  for (uint32_t place = 0; place < integers.size(); ++place) {
    bool added;
    members = HashOps::Set(members, {TextOf(integers.At(place), &scratch), {}, kNoExpiry}, as, &added);
  }
  std::free(entry);
  return members;
}

Entry* SetOps::AddInteger(Entry* entry, int64_t value, const SetLimits& limits, bool* added) {
  PackedIntegers integers(Value(entry));
  uint32_t place;
  *added = !integers.Find(value, &place);
  if (!*added) return entry;
  const size_t count = integers.size() + 1;
  if (count > std::min(limits.integers, kMostIntegers)) {
    // Too many for an "intset", and Redis does not look whether they would do for a "listpack".
    IntText scratch;
    entry = ToMembers(entry, 0, {0, 0, 0});
    return HashOps::Set(entry, {TextOf(value, &scratch), {}, kNoExpiry}, {0, 0}, added);
  }
  const size_t width = std::max(integers.width(), PackedIntegers::WidthOf(value));
  if (width != integers.width() || PackedIntegers::RoomFor(count, width) > entry->value_size_) {
    entry = Resize(entry, count, width);
  }
  PackedIntegers(Value(entry)).Insert(place, value);
  return entry;
}

Entry* SetOps::Add(Entry* entry, std::string_view member, const SetLimits& limits, bool* added) {
  if (entry->form() == Entry::kFormIntegers) {
    int64_t value;
    if (ParseCanonicalInteger(member, &value)) return AddInteger(entry, value, limits, added);
    entry = ToMembers(entry, member.size(), limits);
  }
  return HashOps::Set(entry, {member, {}, kNoExpiry}, AsHashLimits(limits), added);
}

Entry* SetOps::Erase(Entry* entry, std::string_view member, bool* erased) {
  if (entry->form() != Entry::kFormIntegers) return HashOps::Erase(entry, member, erased);
  PackedIntegers integers(Value(entry));
  int64_t value;
  uint32_t place;
  *erased = ParseCanonicalInteger(member, &value) && integers.Find(value, &place);
  if (!*erased) return entry;
  integers.Erase(place);
  const size_t wanted = PackedIntegers::RoomFor(integers.size(), integers.width());
  return wanted * 2 < entry->value_size_ ? Resize(entry, integers.size(), integers.width()) : entry;
}

Entry* SetOps::ApplyLimits(Entry* entry, const SetLimits& limits) {
  if (entry->form() != Entry::kFormIntegers) return HashOps::ApplyLimits(entry, AsHashLimits(limits));
  return PackedIntegers(Value(entry)).size() <= limits.integers ? entry : ToMembers(entry, 0, {0, 0, 0});
}

// ---- The row -------------------------------------------------------------------------------------------------------

const ValueTypeRow SetOps::kRow = {
    .name = "set",
    .encoding =
        [](const Entry& entry) {
          if (entry.form() == Entry::kFormIntegers) return Encoding::kIntSet;
          return entry.form() == Entry::kFormPacked ? Encoding::kListPack : Encoding::kHashTable;
        },
    .size = [](const Entry& entry) { return Set(entry).size(); },
    // Integers have nothing outside of their entry.
    .outside_bytes =
        [](const Entry& entry) {
          return entry.form() == Entry::kFormIntegers ? 0 : HashOps::kRow.outside_bytes(entry);
        },
    .share =
        [](const Entry& entry) {
          if (entry.form() != Entry::kFormIntegers) HashOps::kRow.share(entry);
        },
    .drop =
        [](const Entry& entry) {
          if (entry.form() != Entry::kFormIntegers) HashOps::kRow.drop(entry);
        },
    .drop_some =
        [](const Entry& entry) { return entry.form() != Entry::kFormIntegers && HashOps::kRow.drop_some(entry); },
    .read_once =
        [](Entry* entry) {
          if (entry->form() != Entry::kFormIntegers) HashOps::kRow.read_once(entry);
        },
    .relocate = [](Entry* entry, uint64_t cursor, Relocator* relocator) -> uint64_t {
      return entry->form() == Entry::kFormIntegers ? 0 : HashOps::kRow.relocate(entry, cursor, relocator);
    },
    .apply_limits = [](Entry* entry, const ValueLimits& limits) { return ApplyLimits(entry, limits.set); },
    .digest =
        [](const Entry& entry, uint64_t seed) {
          // Members have no order.
          ValueDigest sum;
          Set(entry).ForEach([&](std::string_view member) {
            const XXH128_hash_t hash = XXH3_128bits_withSeed(member.data(), member.size(), seed);
            sum.low += hash.low64;
            sum.high += hash.high64;
          });
          return sum;
        },
};

}  // namespace skein::storage
