#include "storage/keyspace/stream_entry.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>

#include "glog/logging.h"

namespace skein::storage {
namespace stream_coding {
namespace {

// Whether the text is the only decimal form of a number with up to 19 digits.
inline bool ParseMagnitude(std::string_view text, uint64_t* magnitude) {
  if (text.empty() || text[0] > '9') return false;
  *magnitude = 0;
  if (text[0] == '0') return text.size() == 1;
  if (text[0] == '-') text.remove_prefix(1);
  if (text.empty() || text.size() >= kLongestNumber || text[0] == '0') return false;
  for (const char c : text) {
    const auto digit = static_cast<uint8_t>(c - '0');
    if (digit > 9) return false;
    *magnitude = *magnitude * 10 + digit;
  }
  return true;
}

size_t MagnitudeSize(uint64_t magnitude) { return (std::bit_width(magnitude) + 7) / 8; }

size_t CountDigits(uint64_t magnitude) {
  static constexpr auto kPowers = [] {
    std::array<uint64_t, kLongestNumber> powers{0, 10};
    for (size_t i = 2; i < powers.size(); ++i) powers[i] = powers[i - 1] * 10;
    return powers;
  }();
  const size_t estimate = std::bit_width(magnitude) * 1233 >> 12;  // times log10(2)
  return estimate + (magnitude >= kPowers[estimate] ? 1 : 0);
}

}  // namespace

size_t ValueSize(std::string_view value) {
  uint64_t magnitude;
  if (ParseMagnitude(value, &magnitude)) return magnitude < 100 && value[0] != '-' ? 1 : 1 + MagnitudeSize(magnitude);
  return 1 + (value.size() < kLongText ? 0 : VarintSize(value.size())) + value.size();
}

char* PutValue(char* at, std::string_view value) {
  uint64_t magnitude;
  if (!ParseMagnitude(value, &magnitude)) {
    *at++ = static_cast<char>(std::min<size_t>(value.size(), kLongText));
    return std::copy(value.begin(), value.end(), value.size() < kLongText ? at : PutVarint(at, value.size()));
  }
  if (magnitude < 100 && value[0] != '-') {
    *at++ = static_cast<char>(kSmall + magnitude);
    return at;
  }
  *at++ = static_cast<char>((value[0] == '-' ? kNegative : kPositive) + MagnitudeSize(magnitude) - 1);
  for (; magnitude != 0; magnitude >>= 8) *at++ = static_cast<char>(magnitude);
  return at;
}

}  // namespace stream_coding

bool StreamEntry::Fits(std::span<const std::string_view> words) {
  using stream_coding::VarintSize;
  size_t size = 2 * VarintSize(UINT64_MAX) + VarintSize(words.size());
  for (const std::string_view word : words) size += VarintSize(word.size()) + word.size();
  return size <= size_t{1} << 30;
}

StreamEntry::Sizes StreamEntry::Measure() const {
  namespace coding = stream_coding;
  size_t text = names_.size();
  const char* at = values_;
  for (uint64_t left = pairs_; left > 0; --left) {
    const auto tag = static_cast<uint8_t>(*at++);
    if (tag <= coding::kLongText) {
      const size_t size = tag == coding::kLongText ? coding::TakeVarint(&at) : tag;
      at += size;
      text += coding::VarintSize(size) + size;
    } else {
      text += (coding::IsNegative(tag) ? 2 : 1) + coding::CountDigits(coding::TakeMagnitude(&at, tag));
    }
  }
  return {text, static_cast<size_t>(at - values_)};
}

void StreamEntry::AppendWords(std::vector<std::string_view>* words, std::string* storage) const {
  storage->resize(pairs_ * stream_coding::kLongestNumber);
  char* at = storage->data();
  ForEachPair([&](std::string_view field, std::string_view value) {
    if (value.size() <= stream_coding::kLongestNumber) {
      value = {at, value.copy(at, value.size())};
      at += value.size();
    }
    words->insert(words->end(), {field, value});
  });
}

ValueDigest StreamEntry::Digest(uint64_t seed) const {
  constexpr size_t kBuffered = 2048, kLongestVarint = 10;
  char buffer[kBuffered + kLongestVarint];
  char* at = buffer;
  std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> state(nullptr, XXH3_freeState);  // of a larger entry
  const auto add = [&](std::string_view word) {
    at = stream_coding::PutVarint(at, word.size());
    if (static_cast<size_t>(at - buffer) + word.size() <= kBuffered) {
      at = std::copy(word.begin(), word.end(), at);
      return;
    }
    if (state == nullptr) {
      state.reset(XXH3_createState());
      CHECK(XXH3_128bits_reset_withSeed(state.get(), seed) == XXH_OK);
    }
    XXH3_128bits_update(state.get(), buffer, at - buffer);
    XXH3_128bits_update(state.get(), word.data(), word.size());
    at = buffer;
  };
  for (const uint64_t number : {id_.ms, id_.sequence, words()}) at = stream_coding::PutVarint(at, number);
  ForEachPair([&add](std::string_view field, std::string_view value) {
    add(field);
    add(value);
  });
  if (state != nullptr) XXH3_128bits_update(state.get(), buffer, at - buffer);
  const XXH128_hash_t hash =
      state != nullptr ? XXH3_128bits_digest(state.get()) : XXH3_128bits_withSeed(buffer, at - buffer, seed);
  return {hash.low64, hash.high64};
}

}  // namespace skein::storage
