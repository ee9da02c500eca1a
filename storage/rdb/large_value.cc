#include "storage/rdb/large_value.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "storage/base/limits.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/module_value.h"

namespace skein::storage {
namespace {

// Follows the layouts of README.md. It has no state for each element, so duplicates go unnoticed.
class ValueWalker {
 public:
  ValueWalker(RdbReader* reader, bool decompress) : reader_(reader), decompress_(decompress) {}

  bool Walk(uint8_t type, bool valkey) {
    switch (type) {
      case rdb::kTypeList:
      case rdb::kTypeSet:
      case rdb::kTypeListQuicklist:
        return Each([&] { return String(); });
      case rdb::kTypeListQuicklist2:
        return Each([&] { return Lengths(1) && String(); });
      case rdb::kTypeSortedSetText:
        return Each([&] { return String() && ScoreText(); });
      case rdb::kTypeSortedSet:
        return Each([&] { return String() && Words(1); });
      case rdb::kTypeHash:
        return Each([&] { return String() && String(); });
      case rdb::kTypeHashTimedPreGa:
        return valkey ? Each([&] { return String() && String() && Words(1); }) : TimedPairs();
      case rdb::kTypeHashTimed:
        return Words(1) && TimedPairs();
      case rdb::kTypeHashListpackTimed:
        return Words(1) && String();
      case rdb::kTypeStream:
      case rdb::kTypeStream2:
      case rdb::kTypeStream3:
      case rdb::kTypeStream4:
      case rdb::kTypeStream5:
        return StreamValue(type);
      case rdb::kTypeModule:
        return ModuleFields();
      default:  // a string, or a collection that is packed into one
        return String();
    }
  }

  // Of the strings, without the runs of zeros that `decompress` has shown, which a node does not store.
  uint64_t bytes() const { return bytes_; }
  uint64_t strings() const { return strings_; }

 private:
  // A count, and so many elements. Each takes input, which bounds the loop.
  bool Each(absl::FunctionRef<bool()> element) {
    uint64_t count = 0;
    if (!reader_->Length(&count)) return false;
    for (; count > 0; --count) {
      if (!element()) return false;
    }
    return true;
  }
  bool Lengths(int count) {
    for (uint64_t ignored = 0; count > 0; --count) {
      if (!reader_->Length(&ignored)) return false;
    }
    return true;
  }
  // Of eight bytes each.
  bool Words(int count) {
    for (uint64_t ignored = 0; count > 0; --count) {
      if (!reader_->Little(&ignored)) return false;
    }
    return true;
  }
  bool String() {
    ++strings_;
    if (!decompress_) return reader_->SkipString(&bytes_);
    std::string_view text;
    const bool read = reader_->String(&scratch_, &text, /*most=*/64 << 10, [&](std::string_view part) {
      if (part.find_first_not_of('\0') != std::string_view::npos) bytes_ += part.size();
    });
    bytes_ += text.size();
    return read;
  }
  bool ScoreText() {
    constexpr uint8_t kFirstSpecialScore = 253;
    uint8_t length = 0;
    if (!reader_->Little(&length)) return false;
    for (char ignored = 0; length > 0 && length < kFirstSpecialScore; --length) {
      if (!reader_->Little(&ignored)) return false;
    }
    return true;
  }
  bool TimedPairs() {
    return Each([&] { return Lengths(1) && String() && String(); });
  }
  bool RawIds() {
    return Each([&] { return Words(2); });
  }
  bool Group(uint8_t type) {
    return String() && Lengths(type == rdb::kTypeStream ? 2 : 3) && Each([&] { return Words(3) && Lengths(1); }) &&
           Each([&] { return String() && Words(type >= rdb::kTypeStream3 ? 2 : 1) && RawIds(); }) &&
           (type < rdb::kTypeStream5 || RawIds());
  }
  bool Producers() {
    return Lengths(2) && Each([&] { return String() && Each([&] { return String() && Lengths(2); }); }) && Lengths(2);
  }
  bool StreamValue(uint8_t type) {
    return Each([&] { return String() && String(); }) && Lengths(type == rdb::kTypeStream ? 3 : 8) &&
           Each([&] { return Group(type); }) && (type < rdb::kTypeStream4 || Producers());
  }
  bool ModuleFields() {
    for (uint64_t tag = 0; reader_->Length(&tag);) {
      if (tag > static_cast<uint64_t>(ModuleField::kString)) return reader_->Damaged("unknown field type");
      const auto field = static_cast<ModuleField>(tag);
      if (field == ModuleField::kEnd) return true;
      float ignored = 0;
      const bool read = field == ModuleField::kString   ? String()
                        : field == ModuleField::kDouble ? Words(1)
                        : field == ModuleField::kFloat  ? reader_->Little(&ignored)
                                                        : Lengths(1);
      if (!read) break;
    }
    return false;
  }

  RdbReader* const reader_;
  const bool decompress_;
  std::string scratch_;
  uint64_t bytes_ = 0;
  uint64_t strings_ = 0;
};

}  // namespace

bool IsLargeValue(uint8_t type, bool valkey, uint64_t limit, RdbFileInput* in) {
  if (type >= rdb::kTypeHashTemplateListpack) return false;
  // Usually the window has the whole value. Otherwise it grows until it does, or exceeds the limit.
  for (std::string_view ahead = in->Peek(1); !ahead.empty();) {
    RdbInput copy(ahead);
    RdbReader reader(&copy, kMaxString);
    ValueWalker walker(&reader, /*decompress=*/false);
    if (walker.Walk(type, valkey)) return std::max(walker.bytes(), ahead.size() - copy.left()) > limit;
    if (ahead.size() > limit || walker.bytes() > limit) return true;
    if (ahead.size() == in->left()) break;  // it is damaged, which decoding will report
    ahead = in->Peek(std::min({2 * uint64_t{ahead.size()}, limit + 1, in->left()}));
  }
  return false;
}

bool SkipValue(uint8_t type, bool valkey, RdbReader* reader, uint64_t* memory) {
  constexpr uint64_t kBytesPerElement = 8;
  ValueWalker walker(reader, /*decompress=*/true);
  if (!walker.Walk(type, valkey)) return false;
  *memory = walker.bytes() + kBytesPerElement * walker.strings();
  return true;
}

uint16_t PayloadVersionOf(uint8_t type, bool valkey) {
  if (type == rdb::kTypeStream5) return kRdbVersionOfReleasedEntries;
  if (type == rdb::kTypeStream4) return kRdbVersionOfProducers;
  if (type >= rdb::kTypeHashTimedPreGa) return valkey ? rdb::kValkeyVersion : kRdbVersionOfTimedFields;
  return type >= rdb::kTypeSetListpack ? kRdbVersionOfActiveTimes : kRdbVersion;
}

}  // namespace skein::storage
