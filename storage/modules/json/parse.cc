// The only file that includes simdjson, whose header is slow to compile.
#include "storage/modules/json/parse.h"

#include <simdjson.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "glog/logging.h"

namespace skein::storage::json {
namespace {

namespace dom = simdjson::dom;

// Each thread keeps a parser for inputs up to this size.
constexpr size_t kKeptParserBytes = size_t{16} << 10;
constexpr std::string_view kNotUtf8 = "invalid JSON: the text is not UTF-8";
constexpr std::string_view kTooManyDigits = "a JSON number has more than 1000 characters";
constexpr std::string_view kBadNumber = "invalid JSON: a number is malformed or out of range";
constexpr std::string_view kBadEscape = "invalid JSON: a string has an invalid escape sequence";
// A number cannot be a tree, so it must fit well into a block.
constexpr size_t kMaxExactNumberBytes = 1000;
// Makes an integer a floating-point number of the same value.
constexpr std::string_view kWidening = "E-0";

bool IsDigit(char c) { return c >= '0' && c <= '9'; }
bool IsNumberPart(char c) { return IsDigit(c) || c == '.' || c == '-' || c == '+' || c == 'e' || c == 'E'; }

// Recognizes the most common canonical scalars, for which starting simdjson would be most of a command's work.
bool IsPlainScalar(std::string_view text) {
  if (text.empty() || text.size() > 64) return false;
  if (text.front() == '"') {
    return text.size() > 1 && text.back() == '"' &&
           std::ranges::none_of(Inside(text), [](char c) { return NeedsEscape(c) || (c & 0x80) != 0; });
  }
  if (text.front() > '0' && text.front() <= '9') return text.size() < 19 && std::ranges::all_of(text, IsDigit);
  return text == "0" || text == "true" || text == "false" || text == "null";
}

// simdjson rejects integers beyond 64 bits. This turns them into floating-point numbers.
std::string WithoutHugeIntegers(std::string_view input) {
  std::string out;
  const char* const limit = input.data() + input.size();
  for (const char* at = input.data(); at < limit;) {
    const char* const end =
        *at == '"' ? SkipString(at, limit) : std::max(at + 1, std::find_if_not(at, limit, IsNumberPart));
    out.append(at, end);
    int64_t negative;
    uint64_t positive;
    const auto read = *at == '-' ? std::from_chars(at, end, negative) : std::from_chars(at, end, positive);
    if (read.ec == std::errc::result_out_of_range && read.ptr == end) out.append(kWidening);
    at = end;
  }
  return out;
}

bool HasDuplicateNames(dom::object object) {
  constexpr size_t kFew = 32;
  if (object.size() > kFew) {
    absl::flat_hash_set<std::string_view> names(object.size());
    for (const dom::key_value_pair member : object) {
      if (!names.insert(member.key).second) return true;
    }
    return false;
  }
  std::string_view names[kFew];
  std::string_view* end = names;
  for (const dom::key_value_pair member : object) {
    if (std::find(names, end, member.key) != end) return true;
    *end++ = member.key;
  }
  return false;
}

// A repeated member has its first position and its last value.
std::string WithoutDuplicateNames(std::string_view object) {
  std::vector<std::string_view> members;
  absl::flat_hash_map<std::string_view, size_t> positions;
  const char* const limit = object.data() + object.size();
  for (const char* at = object.data() + 1; at < limit;) {
    const char* const colon = SkipString(at, limit);
    const char* const end = SkipValue(colon + 1, limit);
    const size_t position = positions.try_emplace(std::string_view(at, colon), members.size()).first->second;
    members.resize(positions.size());
    members[position] = {at, end};
    at = end + 1;
  }
  std::string out = "{";
  for (const std::string_view member : members) out.append(member).push_back(',');
  out.back() = '}';
  return out;
}

// Walks a parsed document and its source together, and rewrites only the tokens that are not canonical. The methods
// take a position in the source, and return the next one.
class Canonicalizer {
 public:
  Canonicalizer(std::string_view source, const ParseOptions& options, std::string* out)
      : options_(options), out_(*out), kept_(source.data()), limit_(kept_ + source.size()) {
    out_.clear();
    FindBackslash();
  }

  Parsed Run(dom::element root) {
    const char* const end = PassValue(kept_, root, 0);
    if (!error_.empty()) return {{}, error_};
    if (out_.empty() && minified_.empty()) return {{kept_, end}, {}};
    Omit(end, end);
    return out_.size() > kMaxDocumentBytes ? Parsed{{}, kTooLarge} : Parsed{out_, {}};
  }

 private:
  // The caller may append a replacement.
  void Omit(const char* at, const char* end) {
    out_.append(kept_, at - kept_);
    kept_ = end;
  }
  void FindBackslash() {
    const std::string_view rest(kept_, limit_);
    backslash_ = kept_ + std::min(rest.find('\\'), rest.size());
  }
  // A token follows.
  const char* PassSpace(const char* at) { return *at > ' ' ? at : MinifyRest(at); }
  const char* PassPunctuation(const char* at) { return PassSpace(at) + 1; }
  // Continues on a copy of the remaining source that has no white space.
  [[gnu::cold, gnu::noinline]] const char* MinifyRest(const char* at) {
    Omit(at, at);
    size_t size = limit_ - at;
    minified_.resize(size + simdjson::SIMDJSON_PADDING);
    CHECK(simdjson::minify(at, limit_ - at, minified_.data(), size) == simdjson::SUCCESS);
    kept_ = minified_.data();
    limit_ = kept_ + size;
    FindBackslash();
    return kept_;
  }
  const char* PassDigits(const char* at) const {
    while (at < limit_ && IsDigit(*at)) ++at;
    return at;
  }

  const char* PassValue(const char* at, dom::element value, size_t depth) {
    at = PassSpace(at);
    if (*at == '"') return PassString(at, value.get_string().value_unsafe());
    if (*at <= '9') return PassNumber(at, value);
    if (*at != '[' && *at != '{') return at + (*at == 'f' ? 5 : 4);
    if (depth == options_.max_depth) return RejectContainer(at);
    return *at == '[' ? PassArray(at, value.get_array().value_unsafe(), depth + 1)
                      : PassObject(at, value.get_object().value_unsafe(), depth + 1);
  }
  [[gnu::cold, gnu::noinline]] const char* RejectContainer(const char* at) {
    error_ = kTooDeep;
    return SkipValue(at, limit_);
  }

  const char* PassString(const char* at, std::string_view content) {
    const char* const end = at + content.size() + 2;
    return backslash_ >= end ? end : RewriteString(at, content);
  }
  [[gnu::noinline]] const char* RewriteString(const char* at, std::string_view content) {
    if (!IsUtf8(content)) error_ = kNotUtf8;
    Omit(at, SkipString(at, limit_));
    out_.push_back('"');
    AppendEscaped(content, &out_);
    out_.push_back('"');
    FindBackslash();
    return kept_;
  }

  const char* PassNumber(const char* at, dom::element value) {
    const char* end = PassDigits(at + 1);
    if (value.type() != dom::element_type::DOUBLE)
      return at[0] == '-' && at[1] == '0' ? RewriteNumber(at, end, -0.0) : end;
    // A decimal of up to 15 digits, without trailing zeros, is the shortest text of its double.
    const double number = value.get_double().value_unsafe();
    if (*end != '.' || std::fabs(number) < 1e-5) return RewriteNumber(at, end, number);
    end = PassDigits(end + 1);
    const bool exponent = end < limit_ && (*end == 'e' || *end == 'E');
    return exponent || end - at > 16 || (end[-1] == '0' && end[-2] != '.') ? RewriteNumber(at, end, number) : end;
  }
  // The token reaches at least to `end`.
  [[gnu::noinline]] const char* RewriteNumber(const char* at, const char* end, double number, bool narrowed = false) {
    while (end < limit_ && IsNumberPart(*end)) ++end;
    Omit(at, end);
    if (!std::isfinite(number)) {
      error_ = "a number is out of range for the FPHA type";
      return end;
    }
    const size_t start = out_.size();
    AppendDouble(number, &out_);
    if (options_.exact_numbers && !narrowed) KeepDigits({at, end}, number, start);
    return end;
  }
  // Replaces the double at offset `start` of the result by its token, if that says more.
  void KeepDigits(std::string_view token, double number, size_t start) {
    const std::string_view rounded = std::string_view(out_).substr(start);
    if (token == rounded) return;
    if (token.ends_with(kWidening) && std::fabs(number) >= 0x1p63) token.remove_suffix(kWidening.size());
    const bool huge_integer = number != 0 && IsWrittenAsInteger(token);
    if (!huge_integer && HaveSameDigits(token, rounded)) return;
    if (token.size() > kMaxExactNumberBytes) error_ = kTooManyDigits;
    out_.replace(start, std::string::npos, token);
  }

  static bool HasOnlyFloats(dom::array array) {
    for (const dom::element element : array) {
      if (element.type() != dom::element_type::DOUBLE) return false;
    }
    return true;
  }
  [[gnu::noinline]] const char* NarrowFloat(const char* at, dom::element value) {
    const double number = ShortestIn(*options_.float_arrays, value.get_double().value_unsafe());
    return RewriteNumber(at, at, number, /*narrowed=*/true);
  }
  [[gnu::flatten, gnu::noinline]] const char* PassArray(const char* at, dom::array array, size_t depth) {
    const bool narrow = options_.float_arrays && HasOnlyFloats(array);
    ++at;
    if (array.begin() == array.end()) return PassPunctuation(at);
    for (const dom::element element : array)
      at = PassPunctuation(narrow ? NarrowFloat(PassSpace(at), element) : PassValue(at, element, depth));
    return at;
  }

  [[gnu::flatten, gnu::noinline]] const char* PassObject(const char* at, dom::object object, size_t depth) {
    const size_t start = out_.size() + (at++ - kept_);
    if (object.begin() == object.end()) return PassPunctuation(at);
    // One bit for each name rules out duplicates in most small objects.
    uint64_t seen[8] = {}, collisions = 0;
    for (const dom::key_value_pair member : object) {
      const std::string_view name = member.key;
      const uint64_t bit = uint64_t{1} << (name.empty() ? 0 : (name.front() * 5 + name.back()) & 63);
      collisions |= seen[name.size() % 8] & bit;
      seen[name.size() % 8] |= bit;
      at = PassPunctuation(PassString(PassSpace(at), name));
      at = PassPunctuation(PassValue(at, member.value, depth));
    }
    if (collisions != 0) RemoveDuplicates(object, start, at);
    return at;
  }
  // The object starts at offset `start` of the result.
  [[gnu::noinline]] void RemoveDuplicates(dom::object object, size_t start, const char* end) {
    if (!error_.empty() || !HasDuplicateNames(object)) return;
    Omit(end, end);
    out_.replace(start, std::string::npos, WithoutDuplicateNames(std::string_view(out_).substr(start)));
  }

  const ParseOptions& options_;
  std::string& out_;
  std::string minified_;
  const char* kept_;  // the result so far is out_, followed by the source from here on
  const char* limit_;
  const char* backslash_ = nullptr;  // the next one, or limit_
  std::string_view error_;
};

// Later versions of simdjson have a separate code for integers beyond 64 bits.
template <typename Code>
bool IsNumberError(Code code) {
  if constexpr (requires { Code::BIGINT_ERROR; }) {
    if (code == Code::BIGINT_ERROR) return true;
  }
  return code == Code::NUMBER_ERROR;
}

std::string_view MessageOf(simdjson::error_code code) {
  if (IsNumberError(code)) return kBadNumber;
  switch (code) {
    case simdjson::MEMALLOC:
      return kNoParseMemory;
    case simdjson::DEPTH_ERROR:
      return kTooDeep;
    case simdjson::UTF8_ERROR:
      return kNotUtf8;
    case simdjson::EMPTY:
      return "invalid JSON: the text is empty";
    case simdjson::STRING_ERROR:
      return kBadEscape;
    case simdjson::UNESCAPED_CHARS:
      return "invalid JSON: a string has an unescaped control character";
    case simdjson::UNCLOSED_STRING:
      return "invalid JSON: a string has no closing quote";
    default:
      return "invalid JSON: check the brackets and commas, and that strings are in double quotes";
  }
}

Parsed ParseWith(dom::parser& parser, std::string_view input, std::string* buffer, const ParseOptions& options) {
  dom::element root;
  simdjson::error_code code = parser.parse(input.data(), input.size()).get(root);
  if (code == simdjson::SUCCESS) return Canonicalizer(input, options, buffer).Run(root);
  if (!IsNumberError(code)) return {{}, MessageOf(code)};
  const std::string widened = WithoutHugeIntegers(input);
  code = parser.parse(widened.data(), widened.size()).get(root);
  if (code != simdjson::SUCCESS) return {{}, MessageOf(code)};
  // The result is in the buffer, because a widened number is always rewritten.
  return Canonicalizer(widened, options, buffer).Run(root);
}

}  // namespace

Parsed Parse(std::string_view input, std::string* buffer, const ParseOptions& options) {
  if (IsPlainScalar(input)) return {input, {}};
  if (input.empty()) return {{}, MessageOf(simdjson::EMPTY)};
  if (input.size() > kMaxDocumentBytes) return {{}, kTooLarge};
  // Some versions of simdjson skip a byte order mark.
  if ((input.front() & 0x80) != 0) return {{}, MessageOf(simdjson::TAPE_ERROR)};
  if (input.size() <= kKeptParserBytes) {
    thread_local dom::parser kept;
    return ParseWith(kept, input, buffer, options);
  }
  dom::parser parser;
  return ParseWith(parser, input, buffer, options);
}

std::string_view UnsupportedDocument(std::string_view error) {
  static constexpr std::pair<std::string_view, std::string_view> kDocuments[] = {
      {kNotUtf8, "a JSON document with text that is not UTF-8"},
      {kBadEscape, "a JSON document with an escape sequence that is not a Unicode character"},
      {kBadNumber, "a JSON document with a number that is not a finite double"},
      {kTooManyDigits, "a JSON document with a number of more than 1000 characters"},
      {kTooDeep, "a JSON document with more than 128 levels of nesting"},
      {kTooLarge, "a JSON document of more than 512 MiB"},
  };
  for (const auto& [cause, document] : kDocuments) {
    if (cause == error) return document;
  }
  return {};
}

bool IsUtf8(std::string_view bytes) { return bytes.empty() || simdjson::validate_utf8(bytes.data(), bytes.size()); }

}  // namespace skein::storage::json
