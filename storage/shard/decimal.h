#ifndef SKEIN_STORAGE_SHARD_DECIMAL_H_
#define SKEIN_STORAGE_SHARD_DECIMAL_H_

#include <charconv>
#include <cstdint>
#include <string_view>
#include <system_error>

#include "glog/logging.h"

namespace skein::storage {

// A number as an argument of a record.
class Decimal {
 public:
  explicit Decimal(int64_t number) { Write(number); }
  // The shortest text that parses back to the same double. It always fits the buffer.
  static Decimal OfScore(double score) {
    Decimal decimal;
    decimal.Write(score);
    return decimal;
  }
  std::string_view text() const { return {bytes_, size_}; }

 private:
  Decimal() = default;
  template <typename T>
  void Write(T number) {
    const auto [end, error] = std::to_chars(bytes_, bytes_ + sizeof(bytes_), number);
    DCHECK(error == std::errc());
    size_ = static_cast<size_t>(end - bytes_);
  }

  char bytes_[24];
  size_t size_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_DECIMAL_H_
