// Source: the LZ4 frame and block formats, and src/compression_stream.h of Valkey for the envelope.
#include "storage/rdb/compressed_file.h"

#include <xxhash.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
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

// A length of 15 continues in further bytes, up to the first that is below 255.
std::optional<size_t> TakeLz4Length(size_t length, std::string_view* block) {
  for (bool more = length == 15; more; block->remove_prefix(1)) {
    if (block->empty()) return std::nullopt;
    const auto byte = static_cast<uint8_t>(block->front());
    length += byte;
    more = byte == 255;
  }
  return length;
}

// Decompresses a block into [out, limit), and returns the end of the result, or null if the block is malformed. Matches
// can refer back as far as `history`.
char* DecodeLz4Block(std::string_view block, const char* history, char* out, const char* limit) {
  constexpr size_t kMinMatch = 4;
  while (!block.empty()) {
    const auto token = static_cast<uint8_t>(block.front());
    block.remove_prefix(1);
    const std::optional<size_t> literals = TakeLz4Length(token >> 4, &block);
    if (!literals || *literals > block.size() || *literals > static_cast<size_t>(limit - out)) return nullptr;
    out += block.copy(out, *literals);
    block.remove_prefix(*literals);
    if (block.empty()) return out;  // the last sequence has no match
    uint16_t distance = 0;
    if (block.size() < sizeof(distance)) return nullptr;
    std::memcpy(&distance, block.data(), sizeof(distance));
    block.remove_prefix(sizeof(distance));
    const std::optional<size_t> match = TakeLz4Length(token & 15, &block);
    if (!match || distance == 0 || distance > out - history || *match + kMinMatch > static_cast<size_t>(limit - out))
      return nullptr;
    // A match that overlaps its own output repeats a pattern, so each step can copy twice as much as the last.
    const char* const from = out - distance;
    for (const char* const end = out + *match + kMinMatch; out != end;)
      out = std::copy_n(from, std::min(out - from, end - out), out);
  }
  return nullptr;
}

// The contents of one LZ4 frame, as a file that is read once from front to back. It keeps one block in memory.
class Lz4Frame final : public File {
 public:
  static constexpr uint64_t kUnknownSize = UINT64_MAX / 4;

  Lz4Frame(RdbInput* in, bool verify) : in_(in), verify_(verify) {}

  absl::Status ReadHeader();
  // Checks that the contents have `size` bytes, and reads the rest of the frame.
  absl::Status Finish(uint64_t size);

  // Returns at most the rest of a block, which RdbFileInput allows.
  absl::StatusOr<size_t> ReadAt(uint64_t /*offset*/, char* out, size_t size) override {
    if (absl::Status status = Fill(); !status.ok()) return status;
    if (ended_) return CompressionDamaged("ends within the RDB data");
    size = unread_.copy(out, size);
    unread_.remove_prefix(size);
    return size;
  }
  absl::StatusOr<uint64_t> Size() override { return kUnknownSize; }
  absl::Status WriteAt(uint64_t, const std::vector<iovec>&) override { return absl::UnimplementedError("read only"); }
  absl::Status Truncate(uint64_t) override { return absl::UnimplementedError("read only"); }
  absl::Status Sync() override { return absl::OkStatus(); }

 private:
  enum Flag : uint8_t { kContentChecksum = 4, kContentSize = 8, kBlockChecksums = 16, kIndependentBlocks = 32 };
  static constexpr size_t kHistoryBytes = size_t{64} << 10;

  template <typename T>
  bool Take(T* little_endian) {
    const char* const bytes = in_->Take(sizeof(T));
    if (bytes != nullptr) std::memcpy(little_endian, bytes, sizeof(T));
    return bytes != nullptr;
  }
  bool Has(Flag flag) const { return (flags_ & flag) != 0; }
  // Reads blocks until there are unread bytes or the frame has ended.
  absl::Status Fill();
  absl::Status ReadBlock(size_t size, bool compressed);
  absl::Status ExpectChecksum(uint32_t computed);

  RdbInput* const in_;
  const bool verify_;
  uint8_t flags_ = 0;
  size_t max_block_ = 0;
  uint64_t declared_size_ = 0, size_ = 0;
  std::string window_;  // the latest block, after the earlier contents to which it can refer
  size_t filled_ = 0;
  std::string_view unread_;
  bool ended_ = false;
  const std::unique_ptr<XXH32_state_t, XXH_errorcode (*)(XXH32_state_t*)> checksum_{XXH32_createState(),
                                                                                    XXH32_freeState};
};

absl::Status Lz4Frame::ReadHeader() {
  constexpr uint32_t kFrameMagic = 0x184d2204;
  constexpr uint8_t kVersionOne = 0x40,
                    kKnownFlags = kContentChecksum | kContentSize | kBlockChecksums | kIndependentBlocks;
  uint32_t magic = 0;
  uint8_t block_code = 0, checksum = 0;
  if (!Take(&magic) || !Take(&flags_) || !Take(&block_code) || (Has(kContentSize) && !Take(&declared_size_)) ||
      !Take(&checksum)) {
    return CompressionTruncated();
  }
  uint8_t descriptor[2 + sizeof(declared_size_)] = {flags_, block_code};
  std::memcpy(descriptor + 2, &declared_size_, sizeof(declared_size_));
  const auto computed = static_cast<uint8_t>(XXH32(descriptor, Has(kContentSize) ? sizeof(descriptor) : 2, 0) >> 8);
  // The codes 0x40, 0x50, 0x60 and 0x70 stand for blocks of 64 KiB, 256 KiB, 1 MiB and 4 MiB.
  if (magic != kFrameMagic || (flags_ & ~kKnownFlags) != kVersionOne || (block_code & ~0x30) != 0x40 ||
      checksum != computed) {
    return CompressionDamaged("has an invalid LZ4 header");
  }
  max_block_ = size_t{256} << (2 * (block_code >> 4));
  window_.resize(2 * kHistoryBytes + max_block_);
  if (checksum_ == nullptr) return absl::ResourceExhaustedError("there is no memory for decompression");
  XXH32_reset(checksum_.get(), 0);
  return absl::OkStatus();
}

absl::Status Lz4Frame::Fill() {
  constexpr uint32_t kUncompressed = uint32_t{1} << 31;
  while (unread_.empty() && !ended_) {
    uint32_t head = 0;
    if (!Take(&head)) return CompressionTruncated();
    ended_ = head == 0;
    if (ended_) break;
    if (absl::Status status = ReadBlock(head & ~kUncompressed, head < kUncompressed); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Lz4Frame::ReadBlock(size_t size, bool compressed) {
  if (size > max_block_) return CompressionDamaged("has a block that is too large");
  const char* const bytes = in_->Take(size);
  if (bytes == nullptr) return CompressionTruncated();
  if (Has(kIndependentBlocks)) filled_ = 0;
  if (filled_ > 2 * kHistoryBytes) {
    std::memcpy(window_.data(), window_.data() + filled_ - kHistoryBytes, kHistoryBytes);
    filled_ = kHistoryBytes;
  }
  char* const out = window_.data() + filled_;
  const char* const end =
      compressed ? DecodeLz4Block({bytes, size}, window_.data(), out, out + max_block_) : std::copy_n(bytes, size, out);
  if (end == nullptr) return CompressionDamaged("has a malformed block");
  unread_ = {out, static_cast<size_t>(end - out)};
  filled_ += unread_.size();
  size_ += unread_.size();
  if (Has(kContentChecksum)) XXH32_update(checksum_.get(), out, unread_.size());
  return Has(kBlockChecksums) ? ExpectChecksum(XXH32(bytes, size, 0)) : absl::OkStatus();
}

absl::Status Lz4Frame::ExpectChecksum(uint32_t computed) {
  uint32_t stored = 0;
  if (!Take(&stored)) return CompressionTruncated();
  return !verify_ || stored == computed ? absl::OkStatus() : CompressionDamaged("does not match its checksum");
}

absl::Status Lz4Frame::Finish(uint64_t size) {
  if (absl::Status status = Fill(); !status.ok()) return status;
  if (size != size_) return CompressionDamaged("continues after the end of the RDB data");
  if (Has(kContentSize) && declared_size_ != size_)
    return CompressionDamaged("does not have the size that its header states");
  return Has(kContentChecksum) ? ExpectChecksum(XXH32_digest(checksum_.get())) : absl::OkStatus();
}

}  // namespace

absl::Status ReadCompressedFile(RdbInput* compressed, bool verify_checksums,
                                absl::FunctionRef<absl::Status(RdbFileInput*)> read) {
  if (absl::Status status = ReadCompressionEnvelope(compressed); !status.ok()) return status;
  Lz4Frame frame(compressed, verify_checksums);
  if (absl::Status status = frame.ReadHeader(); !status.ok()) return status;
  RdbFileInput contents(&frame, 0, Lz4Frame::kUnknownSize, /*sum=*/false, nullptr);
  const absl::Status status = read(&contents);
  if (!contents.status().ok()) return contents.status();
  return status.ok() ? frame.Finish(contents.offset()) : status;
}

}  // namespace skein::storage
