#include "storage/modules/json/text.h"

#include <algorithm>
#include <bit>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "storage/base/same_bytes.h"

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace skein::storage::json {
namespace {

constexpr std::string_view kShortEscaped = "\"\\\b\f\n\r\t", kShortEscapes = "\"\\bfnrt";

// Square and curly brackets differ only in this bit.
constexpr char kCurly = 0x20;
bool Opens(char c) { return (c | kCurly) == '{'; }
bool Closes(char c) { return (c | kCurly) == '}'; }

// A goal ends a scan before the closing bracket. It is shown the container's own commas, as a mask of the bytes from
// `at` on, and returns the start of the item to stop at, or null.
struct EndGoal {
  static const char* PassCommas(const char* /*at*/, uint64_t /*commas*/) { return nullptr; }
};

struct PositionGoal {
  const char* PassCommas(const char* at, uint64_t commas) {
    if (const uint32_t count = std::popcount(commas); count < left) {
      left -= count;
      return nullptr;
    }
    while (--left > 0) commas &= commas - 1;
    return at + std::countr_zero(commas) + 1;
  }

  uint32_t left;
};

struct NameGoal {
  bool Reached(const char* member) {
    if (static_cast<size_t>(limit - member) < name.size() + 2 || member[name.size() + 1] != '"') return false;
    return found = SameBytes(std::string_view(member + 1, name.size()), name);
  }
  const char* PassCommas(const char* at, uint64_t commas) {
    for (; commas != 0; commas &= commas - 1) {
      ++passed;
      if (const char* const member = at + std::countr_zero(commas) + 1; Reached(member)) return member;
    }
    return nullptr;
  }

  const std::string_view name;
  const char* const limit;
  uint32_t passed = 0;
  bool found = false;
};

// The methods return where the scan ends, or null to continue.
template <typename Goal>
struct ContainerScan {
  const char* PassBytes() {
    for (; at < limit; ++at) {
      if (*at == '"') {
        quoted = !quoted;
      } else if (quoted) {
        if (*at == '\\' && ++at == limit) return limit;
      } else if (Opens(*at)) {
        ++depth;
      } else if (Closes(*at)) {
        if (--depth < 0) return at;
      } else if (*at == ',' && depth == 0 && goal.PassCommas(at, 1) != nullptr) {
        return at + 1;
      }
    }
    return limit;
  }

  // Each mask has one bit for each byte from `at` on.
  const char* PassMasks(uint64_t strings, uint64_t opening, uint64_t closing, uint64_t separators) {
    uint64_t ahead = ~strings;
    for (uint64_t brackets = (opening | closing) & ahead;; brackets &= brackets - 1) {
      const uint64_t passed = brackets ^ (brackets - 1);  // up to the next bracket, or all
      if (depth == 0) {
        if (const char* const item = goal.PassCommas(at, separators & ahead & passed)) return item;
      }
      if (brackets == 0) return nullptr;
      depth += (opening & brackets & passed) != 0 ? 1 : -1;
      if (depth < 0) return at + std::countr_zero(brackets);
      ahead &= ~passed;
    }
  }

  const char* at;
  const char* const limit;
  Goal& goal;
  int depth = 0;
  bool quoted = false;
};

#if defined(__x86_64__)
#define SKEIN_JSON_AVX2 __attribute__((target("avx2,bmi,bmi2,pclmul,popcnt"), flatten))

constexpr ptrdiff_t kWindow = 64;

bool HasScanInstructions() {
  return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi2") && __builtin_cpu_supports("pclmul");
}

// One bit for each byte of the window that equals `c`, once the bits of `ignored` are set in it.
SKEIN_JSON_AVX2 inline uint64_t WindowMask(const char* window, char c, char ignored = 0) {
  const auto* const halves = reinterpret_cast<const __m256i*>(window);
  const __m256i wanted = _mm256_set1_epi8(c), set = _mm256_set1_epi8(ignored);
  const uint32_t low = _mm256_movemask_epi8(_mm256_cmpeq_epi8(_mm256_loadu_si256(halves) | set, wanted));
  const uint32_t high = _mm256_movemask_epi8(_mm256_cmpeq_epi8(_mm256_loadu_si256(halves + 1) | set, wanted));
  return uint64_t{high} << 32 | low;
}

// The backslashes that are not themselves escaped.
uint64_t EscapeStarts(uint64_t backslashes) {
  uint64_t starts = 0;
  while (backslashes != 0) {
    const uint64_t first = backslashes & (0 - backslashes);
    starts |= first;
    backslashes &= ~(first | first << 1);
  }
  return starts;
}

// The text fills at least one window. The last window overlaps the one before it.
template <typename Goal>
SKEIN_JSON_AVX2 const char* ScanWindows(const char* at, const char* limit, Goal& goal) {
  ContainerScan<Goal> scan{at, limit, goal};
  while (scan.at < limit) {
    const char* const window = std::min(scan.at, limit - kWindow);
    const ptrdiff_t overlap = scan.at - window;
    const uint64_t escapes = EscapeStarts(WindowMask(window, '\\') >> overlap);
    // A carry-less product with all ones sets the bits from each opening quote up to its closing quote.
    const __m128i quotes = _mm_cvtsi64_si128((WindowMask(window, '"') >> overlap) & ~(escapes << 1));
    const uint64_t strings =
        _mm_cvtsi128_si64(_mm_clmulepi64_si128(quotes, _mm_set1_epi8(-1), 0)) ^ (0 - uint64_t{scan.quoted});
    const char* const result =
        scan.PassMasks(strings, WindowMask(window, '{', kCurly) >> overlap, WindowMask(window, '}', kCurly) >> overlap,
                       WindowMask(window, ',') >> overlap);
    if (result != nullptr) return result;
    scan.quoted = strings >> 63 != 0;
    scan.at = window + kWindow;
    if (escapes >> 63 != 0 && scan.at < limit) [[unlikely]]
      ++scan.at;
  }
  return limit;
}

#undef SKEIN_JSON_AVX2
#endif

template <typename Goal>
const char* ScanContainer(const char* at, const char* limit, Goal& goal) {
#if defined(__x86_64__)
  if (limit - at >= kWindow && HasScanInstructions()) return ScanWindows(at, limit, goal);
#endif
  return ContainerScan<Goal>{at, limit, goal}.PassBytes();
}

}  // namespace

const char* SkipString(const char* at, const char* limit) {
  for (++at; at < limit;) {
#if defined(__x86_64__)
    if (limit - at >= 16) {
      const __m128i bytes = _mm_loadu_si128(reinterpret_cast<const __m128i*>(at));
      const auto special = static_cast<uint16_t>(
          _mm_movemask_epi8(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('"')) | _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\'))));
      at += std::countr_zero(special);
      if (special == 0) continue;
    }
#endif
    const char c = *at++;
    if (c == '"') return at;
    if (c == '\\' && at < limit) ++at;
  }
  return limit;
}

const char* SkipValue(const char* at, const char* limit) {
  if (*at == '"') return SkipString(at, limit);
  if (Opens(*at)) {
    EndGoal goal;
    at = ScanContainer(at + 1, limit, goal);
    return at == limit ? limit : at + 1;
  }
  while (at < limit && *at != ',' && !Closes(*at)) ++at;
  return at;
}

const char* SkipItems(const char* at, const char* limit, uint32_t* commas) {
  PositionGoal goal{*commas};
  if (goal.left > 0) at = ScanContainer(at, limit, goal);
  *commas = goal.left;
  return at;
}

const char* FindMember(const char* at, const char* limit, std::string_view name, uint32_t* position) {
  if (*at != '"') return nullptr;
  NameGoal goal{name, limit};
  if (!goal.Reached(at)) at = ScanContainer(at, limit, goal);
  *position += goal.passed;
  return goal.found ? at + name.size() + 3 : nullptr;
}

size_t DepthOf(std::string_view text) {
  if (!Opens(text.front())) return 0;
  size_t depth = 0, deepest = 0;
  const char* const limit = text.data() + text.size();
  for (const char* at = text.data(); at < limit; at = *at == '"' ? SkipString(at, limit) : at + 1) {
    if (Opens(*at)) deepest = std::max(deepest, ++depth);
    if (Closes(*at)) --depth;
  }
  return deepest;
}

void AppendEscaped(std::string_view bytes, std::string* out) {
  while (true) {
    const size_t plain =
        std::find_if(bytes.begin(), bytes.end(), [](char c) { return NeedsEscape(c); }) - bytes.begin();
    out->append(bytes.substr(0, plain));
    if (plain == bytes.size()) return;
    const char c = bytes[plain];
    if (const size_t known = kShortEscaped.find(c); known != std::string_view::npos) {
      out->append({'\\', kShortEscapes[known]});
    } else {
      absl::StrAppend(out, "\\u", absl::Hex(c, absl::kZeroPad4));
    }
    bytes.remove_prefix(plain + 1);
  }
}

void AppendUnescaped(std::string_view escaped, std::string* out) {
  for (size_t at; (at = escaped.find('\\')) != std::string_view::npos;) {
    out->append(escaped.substr(0, at));
    if (escaped[at + 1] == 'u') {
      uint8_t code = 0;
      std::from_chars(escaped.data() + at + 4, escaped.data() + at + 6, code, 16);
      out->push_back(static_cast<char>(code));
      escaped.remove_prefix(at + 6);
    } else {
      out->push_back(kShortEscaped.at(kShortEscapes.find(escaped[at + 1])));
      escaped.remove_prefix(at + 2);
    }
  }
  out->append(escaped);
}

StringPrefix PrefixOf(std::string_view escaped, size_t most) {
  while (most < escaped.size() && (escaped[most] & 0xc0) == 0x80) --most;
  const std::string_view prefix = escaped.substr(0, most);
  size_t saved = 0;
  for (size_t at = 0; (at = prefix.find('\\', at)) != std::string_view::npos;) {
    const size_t length = escaped[at + 1] == 'u' ? 6 : 2;
    if (at + length > prefix.size()) return {at, at - saved};
    saved += length - 1;
    at += length;
  }
  return {prefix.size(), prefix.size() - saved};
}

}  // namespace skein::storage::json
