// Writes the primitives of the RDB format: numbers, lengths and strings. reader.h reads them.
#ifndef SKEIN_STORAGE_RDB_WRITER_H_
#define SKEIN_STORAGE_RDB_WRITER_H_

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"

namespace skein::storage {

inline char* PutByte(char* at, uint8_t byte) {
  *at = static_cast<char>(byte);
  return at + 1;
}

template <typename T>
char* PutLittle(char* at, T number) {
  static_assert(std::endian::native == std::endian::little);
  std::memcpy(at, &number, sizeof(number));
  return at + sizeof(number);
}

// Nine bytes at most.
char* PutLength(char* at, uint64_t n);

// Decides whether to try compressing a small string. A failed attempt costs ten times as much as writing the string.
// After a run of failures, as with random or compressed data, only a sample is tried until one succeeds.
class CompressionLuck {
 public:
  static constexpr size_t kSmall = 1024;     // larger ones are always tried
  static constexpr uint32_t kPatience = 32;  // consecutive failures before sampling begins
  static constexpr uint32_t kEvery = 16;     // the sampling interval

  bool Try(size_t size) { return size > kSmall || failed_ < kPatience || ++passed_ % kEvery == 0; }
  void Tried(bool saved) { failed_ = saved ? 0 : failed_ + (failed_ < kPatience); }

 private:
  uint32_t failed_ = 0, passed_ = 0;
};

// How much time compression may take.
struct CompressionEffort {
  size_t min_size = 21;           // shorter strings are not compressed
  size_t quick_above = SIZE_MAX;  // longer ones only if they are very repetitive, in about the time of a copy
};
// For a full synchronization, where short strings would cost more time than their bytes take to send.
inline constexpr CompressionEffort kCompressLongStrings{.min_size = 1024};
// For a value that a command restores or builds as a whole, in its record.
inline constexpr CompressionEffort kCompressInRecords{.min_size = 1024, .quick_above = size_t{16} << 20};
// For copies of values that exist already, which must not delay clients or a migration.
inline constexpr CompressionEffort kCompressQuickly{.min_size = 1024, .quick_above = 0};

// Appends to `*out`.
class RdbWriter {
 public:
  // Passes the bytes of a string to its argument, in order. May be called twice.
  using Parts = absl::FunctionRef<void(absl::FunctionRef<void(std::string_view)>)>;

  RdbWriter(bool compress, std::string* out, CompressionEffort effort = {})
      : compress_(compress), effort_(effort), out_(out) {}
  // `pause` is called between the parts of a long string, and may drain the output. None by default.
  void set_pause(std::function<void()> pause) { pause_ = std::move(pause); }
  // Abandons the current value: from now on, String appends nothing.
  void Stop() { stopped_ = true; }

  void Byte(uint8_t byte) { out_->push_back(static_cast<char>(byte)); }
  template <typename T>
  void Little(T number) {
    char bytes[sizeof(T)];
    PutLittle(bytes, number);
    out_->append(bytes, sizeof(bytes));
  }
  void Length(uint64_t n);
  // Uses the integer encoding if possible, or compression if that saves space. A null `luck` disables compression.
  void String(std::string_view text, CompressionLuck* luck);
  // The same for a string that is not in one piece. A long one is not collected in memory.
  void String(uint64_t size, Parts parts, CompressionLuck* luck);

 private:
  bool Compresses(uint64_t size, const CompressionLuck* luck) const;
  // Both append nothing, and return false, if compression saves too little.
  bool CompressShort(std::string_view text, CompressionLuck* luck);
  bool CompressLong(uint64_t size, Parts parts);
  void CompressedHead(uint64_t compressed, uint64_t size);
  // Appends, and pauses.
  void Part(std::string_view bytes);

  const bool compress_;
  const CompressionEffort effort_;
  std::string* const out_;
  std::function<void()> pause_;
  bool stopped_ = false;
  std::string scratch_;  // for strings while they are compressed
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_WRITER_H_
