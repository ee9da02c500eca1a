#include "storage/rdb/lzf_stream.h"

#include <algorithm>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "storage/rdb/lzf.h"
#include "storage/rdb/reader.h"
#include "storage/rdb/writer.h"

namespace skein::storage {
namespace {

// Noise, zeros and repetitions at all distances.
std::string MixedBytes(size_t size, std::mt19937& random) {
  std::string text = "x";
  while (text.size() < size) {
    const size_t kind = random() % 4, distance = 1 + random() % std::min<size_t>(text.size(), kind == 2 ? 40 : 9000);
    for (size_t count = random() % 700; count > 0; --count) {
      text += kind == 0 ? static_cast<char>(random()) : kind == 1 ? '\0' : text[text.size() - distance];
    }
  }
  return text.substr(0, size);
}

std::string EncodeInSteps(std::string_view text, size_t step, bool quick = false) {
  std::string out;
  const auto append = [&out](std::string_view bytes) { out += bytes; };
  LzfEncoder encoder(quick);
  for (size_t at = 0; at < text.size(); at += step) encoder.Add(text.substr(at, step), append);
  encoder.Finish(append);
  return out;
}

std::optional<std::string> DecodeInSteps(std::string_view bytes, size_t size, size_t step) {
  std::string out;
  LzfDecoder decoder(size);
  for (size_t at = 0; at < bytes.size(); at += step) {
    if (!decoder.Add(bytes.substr(at, step), [&out](std::string_view part) { out += part; })) return std::nullopt;
  }
  return decoder.complete() ? std::optional(out) : std::nullopt;
}

std::optional<std::string> DecodeByLibrary(std::string_view bytes, size_t size) {
  std::string out(size, '\0');
  return LzfDecompress(bytes, out.data(), size) ? std::optional(out) : std::nullopt;
}

TEST(LzfStream, AgreesWithTheLibraryHoweverTheInputIsDivided) {
  std::mt19937 random(1);
  for (const size_t size : {1, 3, 4, 5, 300, 65'471, 65'472, 65'473, 65'476, 200'000}) {
    const std::string text = MixedBytes(size, random), ours = EncodeInSteps(text, size);
    EXPECT_TRUE(ours == EncodeInSteps(text, 777)) << size;
    EXPECT_TRUE(DecodeByLibrary(ours, size) == text) << size;
    EXPECT_TRUE(DecodeByLibrary(EncodeInSteps(text, 777, /*quick=*/true), size) == text) << size;
    std::string theirs(2 * size + 16, '\0');
    theirs.resize(LzfCompress(text, theirs.data(), theirs.size()));
    for (const size_t step : {size_t{7}, size}) EXPECT_TRUE(DecodeInSteps(theirs, size, step) == text) << size;
  }
}

TEST(LzfStream, RejectsWhatTheLibraryRejects) {
  std::mt19937 random(2);
  constexpr size_t kSize = 4000;
  const std::string good = EncodeInSteps(MixedBytes(kSize, random), kSize);
  for (size_t at = 0; at < good.size(); ++at) {
    std::string damaged = good;
    damaged[at] = static_cast<char>(random());
    EXPECT_TRUE(DecodeInSteps(damaged, kSize, 100) == DecodeByLibrary(damaged, kSize)) << at;
    EXPECT_FALSE(DecodeInSteps(good.substr(0, at), kSize, 100)) << at;
  }
  EXPECT_FALSE(DecodeInSteps(good + "x", kSize, 100));
  EXPECT_FALSE(DecodeInSteps(std::string_view("\0a\x20\x01", 4), 4, 1)) << "a match before the beginning";
}

TEST(LzfStream, ALongResultIsWrittenInASecondPass) {
  std::mt19937 random(3);
  const std::string block = MixedBytes(1 << 20, random);
  constexpr size_t kBlocks = 64;
  int passes = 0;
  const auto parts = [&](LzfSink sink) {
    ++passes;
    for (size_t i = 0; i < kBlocks; ++i) sink(block);
  };
  std::string piece, file, unused;
  RdbWriter writer(/*compress=*/true, &piece);
  writer.set_pause([&] {
    EXPECT_LT(piece.size(), block.size());
    file += std::exchange(piece, {});
  });
  CompressionLuck luck;
  writer.String(kBlocks * block.size(), parts, &luck);
  EXPECT_EQ(passes, 2);
  EXPECT_LT(file.size(), kBlocks * block.size() / 2);

  RdbInput in(file);
  RdbReader reader(&in, UINT32_MAX);
  const std::string twice = block + block;
  std::string_view text;
  size_t read = 0;
  ASSERT_TRUE(reader.String(&unused, &text, 0, [&](std::string_view part) {
    EXPECT_EQ(twice.compare(read % block.size(), part.size(), part), 0) << read;
    read += part.size();
  }));
  EXPECT_EQ(read, kBlocks * block.size());
  EXPECT_EQ(in.left(), 0u);
}

}  // namespace
}  // namespace skein::storage
