// Source: src/compression_stream.h of Valkey for the envelope.
#include "storage/rdb/compressed_file.h"

#include <lz4frame.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "fmt/format.h"

namespace skein::storage {
namespace {

absl::Status CompressionDamaged(std::string_view how) {
  return absl::DataLossError(fmt::format("the compressed data {}", how));
}
absl::Status CompressionTruncated() { return CompressionDamaged("is truncated"); }

absl::Status ReadCompressionEnvelope(RdbInput* in) {
  constexpr uint8_t kVersion = 1, kLz4 = 1, kZstandard = 2, kContainsRdb = 1;
  const auto* const bytes = reinterpret_cast<const uint8_t*>(in->Take(7));
  if (bytes == nullptr) return CompressionTruncated();
  const uint8_t version = bytes[3], codec = bytes[4], reserved = bytes[5], content = bytes[6];
  if (version == kVersion && reserved == 0 && content == kContainsRdb) {
    if (codec == kLz4) return absl::OkStatus();
    if (codec == kZstandard) {
      return absl::UnimplementedError(
          "the file was saved with the setting 'rdbcompression zstd', which this version does not support");
    }
  }
  return absl::UnimplementedError(
      fmt::format("the file has an unknown kind of compression (version {}, codec {}, flags {}, content {})", version,
                  codec, reserved, content));
}

// The contents of one LZ4 frame, as a file that is read once from front to back. It takes no byte after the frame.
class Lz4Frame final : public File {
 public:
  static constexpr uint64_t kUnknownSize = UINT64_MAX / 4;

  Lz4Frame(RdbInput* in, bool verify) : in_(in) {
    options_.skipChecksums = verify ? 0 : 1;
    LZ4F_createDecompressionContext(&context_, LZ4F_VERSION);
  }
  Lz4Frame(const Lz4Frame&) = delete;
  Lz4Frame& operator=(const Lz4Frame&) = delete;
  ~Lz4Frame() override { LZ4F_freeDecompressionContext(context_); }

  // Checks that the contents have `size` bytes, and reads the rest of the frame.
  absl::Status Finish(uint64_t size) {
    char surplus = 0;
    if (const absl::StatusOr<size_t> got = Decompress(&surplus, 1); !got.ok()) return got.status();
    return size == size_ ? absl::OkStatus() : CompressionDamaged("continues after the end of the RDB data");
  }

  // It may return fewer bytes than requested, which RdbFileInput allows.
  absl::StatusOr<size_t> ReadAt(uint64_t /*offset*/, char* out, size_t size) override {
    absl::StatusOr<size_t> got = Decompress(out, size);
    return got.ok() && *got == 0 ? CompressionDamaged("ends within the RDB data") : got;
  }
  absl::StatusOr<uint64_t> Size() override { return kUnknownSize; }
  absl::Status WriteAt(uint64_t, const std::vector<iovec>&) override { return absl::UnimplementedError("read only"); }
  absl::Status Truncate(uint64_t) override { return absl::UnimplementedError("read only"); }
  absl::Status Sync() override { return absl::OkStatus(); }

 private:
  // Returns 0 at the end of the frame.
  absl::StatusOr<size_t> Decompress(char* out, size_t capacity);

  RdbInput* const in_;
  LZ4F_dctx* context_ = nullptr;
  LZ4F_decompressOptions_t options_{};
  std::string_view taken_ = "";  // input that the library has not consumed yet
  bool ended_ = false;
  uint64_t size_ = 0;
};

absl::StatusOr<size_t> Lz4Frame::Decompress(char* out, size_t capacity) {
  constexpr size_t kMaxTaken = size_t{64} << 10;
  if (context_ == nullptr) return absl::ResourceExhaustedError("there is no memory for decompression");
  while (!ended_ && capacity != 0) {
    size_t produced = capacity, consumed = taken_.size();
    const size_t wanted = LZ4F_decompress(context_, out, &produced, taken_.data(), &consumed, &options_);
    if (LZ4F_isError(wanted) != 0) return CompressionDamaged(fmt::format("is damaged ({})", LZ4F_getErrorName(wanted)));
    taken_.remove_prefix(consumed);
    ended_ = wanted == 0;
    size_ += produced;
    if (produced != 0) return produced;
    if (ended_ || !taken_.empty()) continue;
    const size_t size = std::min(wanted, kMaxTaken);
    const char* const bytes = in_->Take(size);
    if (bytes == nullptr) return CompressionTruncated();
    taken_ = {bytes, size};
  }
  return 0;
}

}  // namespace

absl::Status ReadCompressedFile(RdbInput* compressed, bool verify_checksums,
                                absl::FunctionRef<absl::Status(RdbFileInput*)> read) {
  if (absl::Status status = ReadCompressionEnvelope(compressed); !status.ok()) return status;
  Lz4Frame frame(compressed, verify_checksums);
  RdbFileInput contents(&frame, 0, Lz4Frame::kUnknownSize, /*sum=*/false, nullptr);
  const absl::Status status = read(&contents);
  if (!contents.status().ok()) return contents.status();
  return status.ok() ? frame.Finish(contents.offset()) : status;
}

}  // namespace skein::storage
