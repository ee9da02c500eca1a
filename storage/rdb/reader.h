// The elements of the RDB format: bytes, lengths, strings.
#ifndef SKEIN_STORAGE_RDB_READER_H_
#define SKEIN_STORAGE_RDB_READER_H_

#include <cstdint>
#include <cstring>
#include <limits>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "storage/base/copy_once.h"
#include "storage/rdb/input.h"

namespace skein::storage {

// Storage for RdbReader::String. A large string goes back to the system with it, not to the allocator's free pages.
struct RdbScratch {
  RdbScratch() = default;
  RdbScratch(const RdbScratch&) = delete;
  RdbScratch& operator=(const RdbScratch&) = delete;
  ~RdbScratch() { Discard(text); }

  std::string text;
};

// Every call returns false if what it reads is not there or is malformed; status() then says why, and the reader is
// done.
class RdbReader {
 public:
  // Both outlive the reader.
  RdbReader(RdbInput* in, uint64_t max_string) : in_(in), max_string_(max_string) {}

  // A number, its lowest byte first.
  template <typename T>
  [[gnu::always_inline]] bool Little(T* number) {
    const char* const at = in_->Take(sizeof(T));
    if (at == nullptr) {
      Truncated();
      return false;
    }
    std::memcpy(number, at, sizeof(T));
    return true;
  }
  // A length, which must not be the mark of an encoded string.
  bool Length(uint64_t* length);
  // A string, however it is written. `*text` is a view of the input, which lives until the next call, or of *storage.
  bool String(std::string* storage, std::string_view* text) {
    return String(storage, text, std::numeric_limits<uint64_t>::max(), [](std::string_view) {});
  }
  // The same, but one of more than `most` bytes goes to `part`, piece after piece as it is read, and *text is empty. A
  // compressed one does so only above 1 MiB.
  bool String(std::string* storage, std::string_view* text, uint64_t most,
              absl::FunctionRef<void(std::string_view)> part);

  // Reads past a string without decompressing it, and adds its size to *bytes.
  bool SkipString(uint64_t* bytes);

  // As String, with storage that the reader reuses. For listpacks and the like, which are many and small.
  bool PackedString(std::string_view* text) { return String(&packed_.text, text); }
  // As String, but `*text` lives until *storage changes.
  bool LastingString(std::string* storage, std::string_view* text);

  const absl::Status& status() const { return status_; }
  // For who finds that what has been read makes no sense. Returns false.
  bool Damaged(std::string_view why) { return Fail(absl::DataLossError(absl::string_view(why.data(), why.size()))); }
  // For who finds a value that is sound, but not supported. `what`: "a stream with …". Returns false.
  bool CannotHold(std::string_view what) {
    cannot_hold_ = true;
    return Fail(absl::UnimplementedError(std::string(what) + ", which this version does not support"));
  }
  bool cannot_hold() const { return cannot_hold_; }
  // CannotHold for a value that has been read to its end.
  bool PassedOver(std::string_view what) {
    passed_over_ = what;
    return CannotHold(what);
  }
  // After PassedOver, returns its argument and lets the reader continue. Otherwise returns nothing.
  std::string Resume() {
    if (passed_over_.empty()) return {};
    status_ = absl::OkStatus();
    cannot_hold_ = false;
    return std::exchange(passed_over_, {});
  }

 private:
  // A length, or (*encoded) how the string that follows is written.
  bool LengthOrEncoding(uint64_t* length, bool* encoded);
  template <typename T>
  bool Integer(std::string* storage, std::string_view* text);
  bool Compressed(std::string* storage, std::string_view* text, uint64_t most,
                  absl::FunctionRef<void(std::string_view)> part);
  bool InParts(uint64_t size, absl::FunctionRef<void(std::string_view)> part);
  bool SizeAllowed(uint64_t size);
  bool Truncated();
  bool Fail(absl::Status status);

  RdbInput* const in_;
  const uint64_t max_string_;
  RdbScratch packed_;
  absl::Status status_;
  bool cannot_hold_ = false;
  std::string passed_over_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_READER_H_
