#include "node/scripting/source.h"

#include <openssl/sha.h>

#include <algorithm>
#include <optional>
#include <span>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "node/resp/resp.h"
#include "node/util/words.h"
#include "storage/base/quoted_words.h"
#include "storage/rdb/libraries.h"

namespace skein::node {
namespace {

absl::Status Refusal(std::string_view why, std::string_view what = {}) {
  return absl::InvalidArgumentError(std::string("ERR ").append(why).append(what));
}

// Returns nothing if the line is empty or its quotes are unbalanced.
std::optional<std::vector<std::string>> FirstLineWords(std::string_view source) {
  const auto words = storage::SplitQuotedWords(source.substr(0, source.find('\n')));
  return words.has_value() && !words->empty() ? words : std::nullopt;
}

// Whether `rest`, which follows the name of redis.call, begins an argument list with a command name in quotes.
bool NamesItsCommand(std::string_view rest) {
  const auto skip = [&rest](std::string_view any_of) {
    rest = rest.substr(std::min(rest.size(), rest.find_first_not_of(" \t\r\n")));
    if (rest.empty() || any_of.find(rest.front()) == std::string_view::npos) return false;
    rest.remove_prefix(1);
    return true;
  };
  if (!skip("(") || !skip("'\"")) return false;
  while (!rest.empty() && (absl::ascii_isalpha(rest.front()) || rest.front() == '_' || rest.front() == '.'))
    rest.remove_prefix(1);
  return skip("'\"") && skip(",)");
}

bool MayCallAnyOf(std::string_view source, std::span<const std::string_view> names) {
  for (const std::string_view call : {".call", ".pcall"}) {
    for (size_t at = 0; (at = source.find(call, at)) != std::string_view::npos;) {
      at += call.size();
      if (!NamesItsCommand(source.substr(at))) return true;
    }
  }
  for (size_t quote = 0; (quote = source.find_first_of("'\"", quote)) != std::string_view::npos; ++quote) {
    const std::string_view rest = source.substr(quote + 1);
    for (const std::string_view name : names) {
      if (rest.size() > name.size() && rest[name.size()] == source[quote] && IsWord(rest.substr(0, name.size()), name))
        return true;
    }
  }
  return false;
}

}  // namespace

bool SourceMayPublish(std::string_view source) {
  constexpr std::string_view kNames[] = {"publish", "call", "pcall"};  // also redis['call']
  return MayCallAnyOf(source, kNames) || source.find("loadstring") != std::string_view::npos;
}

uint8_t ScriptFlagOf(std::string_view word) {
  for (const auto& [name, flag] : kScriptFlagWords) {
    if (word == name) return flag;
  }
  return 0;
}

bool IsValidName(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](char c) { return absl::ascii_isalnum(c) || c == '_'; });
}

absl::StatusOr<uint8_t> FlagsOfScript(std::string_view source) {
  constexpr std::string_view kFlags = "flags=";
  if (!source.starts_with("#!")) return kFlagsWithoutShebang;
  if (source.find('\n') == std::string_view::npos) return Refusal("Invalid script shebang");
  const std::optional<std::vector<std::string>> words = FirstLineWords(source);
  if (!words) return Refusal("Invalid engine in script shebang");
  if (words->front() != "#!lua") return Refusal("Unexpected engine in script shebang: ", words->front());
  uint8_t flags = 0;
  for (size_t i = 1; i < words->size(); ++i) {
    const std::string_view option = (*words)[i];
    if (!option.starts_with(kFlags)) return Refusal("Unknown lua shebang option: ", option);
    if (option == kFlags) continue;
    for (size_t at = kFlags.size(); at <= option.size();) {
      const std::string_view word = option.substr(at, option.find(',', at) - at);
      if (ScriptFlagOf(word) == 0) return Refusal("Unexpected flag in script shebang: ", word);
      flags |= ScriptFlagOf(word);
      at += word.size() + 1;
    }
  }
  return flags;
}

absl::StatusOr<std::string> NameOfLibrary(std::string_view source) {
  constexpr std::string_view kName = "name=";
  if (!source.starts_with("#!")) return Refusal("Missing library metadata");
  const std::optional<std::vector<std::string>> words = FirstLineWords(source);
  if (!words || source.find('\n') == std::string_view::npos) return Refusal("Invalid library metadata");
  std::optional<std::string> name;
  for (size_t i = 1; i < words->size(); ++i) {
    const std::string_view word = (*words)[i];
    if (!IsWord(word.substr(0, kName.size()), kName)) return Refusal("Invalid metadata value given: ", word);
    if (name) return Refusal("Invalid metadata value, name argument was given multiple times");
    name = word.substr(kName.size());
  }
  if (!name) return Refusal("Library name was not given");
  if (!IsValidName(*name) || *name != storage::LibraryName(source)) return absl::InvalidArgumentError(kBadName);
  if (!IsWord(words->front(), "#!lua")) return Refusal("Engine '", words->front().substr(2) + "' not found");
  return *name;
}

std::string_view WithoutShebang(std::string_view source) {
  return source.starts_with("#!") ? source.substr(std::min(source.find('\n'), source.size())) : source;
}

std::string Sha1Hex(std::string_view bytes) {
  unsigned char digest[SHA_DIGEST_LENGTH];
  SHA1(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest);
  return absl::BytesToHexString({reinterpret_cast<const char*>(digest), sizeof(digest)});
}

}  // namespace skein::node
