#include "storage/search/text/word_splitter.h"

#include <unicode/ubrk.h>
#include <unicode/uchar.h>
#include <unicode/uscript.h>
#include <unicode/utext.h>
#include <unicode/utf8.h>

#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/ascii.h"
#include "glog/logging.h"

namespace skein::storage::search {
namespace {

enum class CharacterClass : uint8_t {
  kSeparator,
  kLetter,     // also digits, escaped separators, and bytes that are not UTF-8
  kIdeograph,  // also kana and Hangul
  kUnspaced,   // emoji, and scripts such as Thai, whose words only ICU's dictionaries can tell apart
  kMark,       // belongs to the preceding character
};

// Advances `at`. The result is negative for a byte that is not UTF-8.
UChar32 TakeCodePoint(std::string_view text, size_t* at) {
  UChar32 c = 0;
  const auto* const bytes = reinterpret_cast<const uint8_t*>(text.data());
  U8_NEXT(bytes, *at, text.size(), c);
  return c;
}

bool NeedsDictionary(UChar32 c) { return u_getIntPropertyValue(c, UCHAR_LINE_BREAK) == U_LB_COMPLEX_CONTEXT; }

CharacterClass ClassOfCharacter(UChar32 c) {
  using enum CharacterClass;
  constexpr UChar32 kZeroWidthSpace = 0x200b, kTradeMark = 0x2122, kFirstUnspaced = 0xe00;
  if (c < 0x80) return c >= 0 && IsWordSeparator(static_cast<char>(c)) ? kSeparator : kLetter;
  const uint32_t category = U_GET_GC_MASK(c);
  if (c < kFirstUnspaced && (category & (U_GC_L_MASK | U_GC_ND_MASK)) != 0) return kLetter;
  const int32_t cluster = u_getIntPropertyValue(c, UCHAR_GRAPHEME_CLUSTER_BREAK);
  if (c == kZeroWidthSpace) return kSeparator;
  if ((category & (U_GC_M_MASK | U_GC_CF_MASK)) != 0 || cluster == U_GCB_EXTEND || cluster == U_GCB_V ||
      cluster == U_GCB_T)
    return kMark;
  if (cluster == U_GCB_REGIONAL_INDICATOR || (c > kTradeMark && u_hasBinaryProperty(c, UCHAR_EXTENDED_PICTOGRAPHIC)))
    return kUnspaced;
  if ((category & (U_GC_P_MASK | U_GC_S_MASK | U_GC_Z_MASK | U_GC_CC_MASK) & ~U_GC_PC_MASK) != 0) return kSeparator;
  if (NeedsDictionary(c)) return kUnspaced;
  for (const UScriptCode script : {USCRIPT_HAN, USCRIPT_HIRAGANA, USCRIPT_KATAKANA, USCRIPT_HANGUL}) {
    if (uscript_hasScript(c, script)) return kIdeograph;
  }
  return kLetter;
}

// Visits the end of each word.
void ForEachDictionaryBreak(std::string_view text, absl::FunctionRef<void(size_t end)> visit) {
  UErrorCode error = U_ZERO_ERROR;
  thread_local const icu::LocalUBreakIteratorPointer breaks(ubrk_open(UBRK_WORD, "", nullptr, 0, &error));
  const icu::LocalUTextPointer source(utext_openUTF8(nullptr, text.data(), std::ssize(text), &error));
  ubrk_setUText(breaks.getAlias(), source.getAlias(), &error);
  CHECK(U_SUCCESS(error)) << "ICU cannot split words: " << u_errorName(error);
  for (int32_t end; (end = ubrk_next(breaks.getAlias())) != UBRK_DONE;) visit(end);
}

// Collects a run of characters of one class, and visits its words when it ends.
class WordSplitter {
 public:
  WordSplitter(std::string_view text, Spelling spelling, absl::FunctionRef<void(const Word&)> visit,
               const StopWords* stop_words)
      : text_(text), spelling_(spelling), visit_(visit), stop_words_(stop_words) {}

  void Split() {
    using enum CharacterClass;
    for (size_t at = 0; at < text_.size();) {
      const size_t begin = at;
      if (class_ == kLetter && absl::ascii_isalnum(text_[at])) {
        Append(text_[at++]);
        continue;
      }
      const bool escaped = text_[at] == '\\';
      if (escaped && (++at == text_.size() || absl::ascii_isalnum(text_[at]))) {
        EndRun(begin);
        continue;
      }
      const size_t first_byte = at;
      CharacterClass found = ClassOfCharacter(TakeCodePoint(text_, &at));
      if (found == kSeparator && escaped) found = kLetter;
      if (found == kMark && class_ == kSeparator) continue;
      if (found != kMark && (found != class_ || found == kIdeograph)) {
        EndRun(begin);
        class_ = found;
        begin_ = begin;
      }
      if (found == kSeparator) continue;
      is_ascii_ &= absl::ascii_isascii(text_[first_byte]);
      for (size_t i = first_byte; i < at; ++i) Append(text_[i]);
    }
    EndRun(text_.size());
  }

 private:
  void Append(char byte) {
    if (byte != 'I' || !spelling_.dotless_i) return run_.push_back(absl::ascii_tolower(byte));
    run_ += "ı";
    is_ascii_ = false;
  }

  void EndRun(size_t end) {
    using enum CharacterClass;
    if (class_ == kSeparator) return;
    if (class_ == kUnspaced) {
      size_t done = 0;
      ForEachDictionaryBreak(run_, [&](size_t next) {
        Visit(std::string_view(run_).substr(done, next - done), begin_ + done, begin_ + next, Word::Kind::kOrdinary);
        done = next;
      });
    } else if (is_ascii_) {
      Emit({run_, begin_, end});
    } else {
      if (class_ == kIdeograph && ideograph_end_ < begin_) visit_({kGapWord, ideograph_end_, begin_, Word::Kind::kGap});
      Visit(run_, begin_, end, class_ == kIdeograph ? Word::Kind::kCharacter : Word::Kind::kOrdinary);
    }
    if (class_ == kIdeograph) ideograph_end_ = end;
    class_ = kSeparator;
    run_.clear();
    is_ascii_ = true;
  }

  void Visit(std::string_view word, size_t begin, size_t end, Word::Kind kind) {
    const std::string accented = NormalizeWord(word, {});
    if (accented.empty()) return;
    size_t at = 0;
    const bool is_unspaced = class_ == CharacterClass::kUnspaced && NeedsDictionary(TakeCodePoint(word, &at));
    if (spelling_.accents == Accents::kKept) return Emit({accented, begin, end, kind, accented, is_unspaced});
    if (const std::string folded = FoldAccents(accented); !folded.empty())
      Emit({folded, begin, end, kind, accented, is_unspaced});
  }

  // A stop word between two ideographs leaves a gap.
  void Emit(const Word& word) {
    if (stop_words_ != nullptr && stop_words_->Contains(word.accented, spelling_.accents)) return;
    ideograph_end_ = SIZE_MAX;
    visit_(word);
  }

  const std::string_view text_;
  const Spelling spelling_;
  const absl::FunctionRef<void(const Word&)> visit_;
  const StopWords* const stop_words_;
  CharacterClass class_ = CharacterClass::kSeparator;
  std::string run_;  // without escapes, and with ASCII in lower case
  bool is_ascii_ = true;
  size_t begin_ = 0;
  size_t ideograph_end_ = SIZE_MAX;  // set if the previous word was an ideograph
};

}  // namespace

void ForEachWord(std::string_view text, Spelling spelling, absl::FunctionRef<void(const Word& word)> visit,
                 const StopWords* stop_words) {
  WordSplitter(text, spelling, visit, stop_words).Split();
}

bool HasWhiteSpace(std::string_view text) {
  for (size_t at = 0; at < text.size();) {
    if (u_isUWhiteSpace(TakeCodePoint(text, &at))) return true;
  }
  return false;
}

}  // namespace skein::storage::search
