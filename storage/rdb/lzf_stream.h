// LZF for strings that are not in one piece, in constant memory. liblzf (lzf.h) needs both input and output in one.
//
// The format is a sequence of tokens. A first byte below 32 is followed by that many literal bytes, plus one. Any other
// starts a match: 3 bits of the length minus 2, where 7 means that the next byte is added, and 13 bits of the distance
// minus 1, whose low byte comes last.
#ifndef SKEIN_STORAGE_RDB_LZF_STREAM_H_
#define SKEIN_STORAGE_RDB_LZF_STREAM_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace skein::storage {

using LzfSink = absl::FunctionRef<void(std::string_view)>;

// The output depends only on the bytes of the input, so one pass can measure it and another write it.
class LzfEncoder {
 public:
  // `quick` limits the search for matches to about the time of a copy, which suffices for long repetitions.
  explicit LzfEncoder(bool quick);

  void Add(std::string_view bytes, LzfSink sink);
  // Once, at the end.
  void Finish(LzfSink sink) { EncodeBlock(sink); }

 private:
  void EncodeBlock(LzfSink sink);

  const bool quick_;
  std::string window_;               // the end of the previous block, then the current one
  size_t history_ = 0;               // the size of the former
  size_t dropped_ = 0;               // the input before the window
  size_t repeat_ = 0;                // the distance of a match that may continue; 0: none
  std::vector<uint16_t> positions_;  // by the hash of three bytes: their last offset in the input, modulo 2^16
  std::string out_;
};

// The input is not trusted.
class LzfDecoder {
 public:
  // `size`: of the decompressed string. The sink never gets more.
  explicit LzfDecoder(uint64_t size);

  // False if the input is damaged.
  [[nodiscard]] bool Add(std::string_view bytes, LzfSink sink);
  // Whether the input so far is exactly the string.
  bool complete() const { return left_ == 0 && pending_.empty(); }

 private:
  void Flush(LzfSink sink);

  uint64_t left_;
  std::string pending_;  // an incomplete token
  std::string window_;
  size_t history_ = 0, end_ = 0;  // the sink has not had the part of the window between them
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_LZF_STREAM_H_
