#include "storage/keyspace/module_entry.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "glog/logging.h"
#include "storage/base/memory.h"
#include "storage/keyspace/keyspace.h"

namespace skein::storage {
namespace {

class ModuleDigester final : public ModuleWriter {
 public:
  explicit ModuleDigester(uint64_t seed) { XXH3_128bits_reset_withSeed(state_.get(), seed); }

  void Unsigned(uint64_t number) override { XXH3_128bits_update(state_.get(), &number, sizeof(number)); }
  void Double(double number) override { Unsigned(std::bit_cast<uint64_t>(number)); }
  void String(std::string_view text) override {
    StringInParts(text.size(), /*compressible=*/false, [text](PartSink part) { part(text); });
  }
  void StringInParts(uint64_t size, bool /*compressible*/, Parts parts) override {
    Unsigned(size);
    parts([this](std::string_view bytes) { XXH3_128bits_update(state_.get(), bytes.data(), bytes.size()); });
  }

  ValueDigest digest() const {
    const XXH128_hash_t hash = XXH3_128bits_digest(state_.get());
    return {hash.low64, hash.high64};
  }

 private:
  const std::unique_ptr<XXH3_state_t, XXH_errorcode (*)(XXH3_state_t*)> state_{XXH3_createState(), XXH3_freeState};
};

}  // namespace

char* ModuleEntry::Resize(size_t size) {
  CHECK(size > 0 && size <= kMaxBytes) << size;
  const size_t stored = 1 + size;
  if (entry_ == nullptr) {
    entry_.reset(EntryOps::New(key_, kNoExpiry, 0, ValueType::kModule, Entry::kFormPacked, stored));
    *EntryOps::Value(entry_.get()) = static_cast<char>(id_);
  } else if (AllocationSize(EntryOps::SizeOf(entry_.get())) ==
             AllocationSize(EntryOps::SizeOf(entry_->key().size(), entry_->has_expiry(), stored))) {
    entry_->value_size_ = static_cast<uint16_t>(stored);
  } else {
    Entry* const old = entry_.release();
    entry_.reset(EntryOps::New(old->key(), old->expire_at(), old->access(), ValueType::kModule, old->form(), stored));
    std::memcpy(EntryOps::Value(entry_.get()), old->value(), std::min<size_t>(stored, old->value_size_));
    std::free(old);
  }
  return MutableBytes(*entry_).data();
}

void ModuleEntry::DropLater(std::string_view value) {
  if (value.empty() || ModuleOf(id_).type().OutsideBytes(value) == 0) return;
  ModuleEntry dropped(id_);
  std::ranges::copy(value, dropped.Resize(value.size()));
  if (keyspace_ != nullptr) keyspace_->FreeLater(dropped.Release());
}

// An entry that is being dropped belongs to the caller alone, so its bytes may change.
const ValueTypeRow ModuleEntry::kRow = {
    .name = "module",
    .encoding = [](const Entry&) { return Encoding::kRaw; },
    .size = [](const Entry&) { return uint64_t{1}; },
    .outside_bytes = [](const Entry& entry) { return TypeOf(entry).OutsideBytes(BytesOf(entry)); },
    .share = [](const Entry& entry) { TypeOf(entry).Share(BytesOf(entry)); },
    .drop =
        [](const Entry& entry) {
          for (bool more = true; more;) more = TypeOf(entry).DropSome(MutableBytes(entry));
        },
    .drop_some = [](const Entry& entry) { return TypeOf(entry).DropSome(MutableBytes(entry)); },
    .read_once = [](Entry* entry) { TypeOf(*entry).ReadOnce(MutableBytes(*entry)); },
    .relocate = [](Entry* entry, uint64_t cursor,
                   Relocator* relocator) { return TypeOf(*entry).Relocate(MutableBytes(*entry), cursor, relocator); },
    .apply_limits = [](Entry* entry, const ValueLimits&) { return entry; },
    .digest =
        [](const Entry& entry, uint64_t seed) {
          ModuleDigester digester(seed);
          digester.String(FormatOf(entry).name);
          TypeOf(entry).Save(BytesOf(entry), digester);
          return digester.digest();
        },
};

}  // namespace skein::storage
