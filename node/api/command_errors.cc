#include <string>
#include <string_view>

#include "node/api/command.h"
#include "node/api/unsupported_commands.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

// At most `limit` bytes, up to the first zero byte: how much of a client's word an error text repeats.
std::string_view Excerpt(std::string_view word, size_t limit) {
  word = word.substr(0, limit);
  return word.substr(0, word.find('\0'));
}

}  // namespace

void UnknownCommand(Args argv, absl::FunctionRef<const CommandSpec*(Args)> lookup, ReplyWriter* reply) {
  const std::string_view name = argv.empty() ? std::string_view() : argv[0];
  constexpr size_t kExcerpt = 128;
  std::string text;
  std::string_view reason;
  if (argv.size() >= 2 && lookup(argv.first(1)) != nullptr) {
    text = "ERR unknown subcommand '" + std::string(Excerpt(argv[1], kExcerpt)) + "'. Try ";
    for (char c : name) text += UpperAscii(c);
    text += " HELP.";
    reason = UnsupportedReason(std::string(name).append("|").append(argv[1].substr(0, kExcerpt)));
  } else {
    std::string args;
    for (size_t i = 1; i < argv.size() && args.size() < kExcerpt; ++i) {
      args += "'" + std::string(Excerpt(argv[i], kExcerpt - args.size())) + "' ";
    }
    text = "ERR unknown command '" + std::string(Excerpt(name, kExcerpt)) + "', with args beginning with: " + args;
    reason = UnsupportedReason(name);
  }
  // After the usual text, by which clients detect a missing feature.
  if (!reason.empty()) text.append(text.ends_with(' ') ? "(" : " (").append(reason).append(")");
  reply->Error(text);
}

void WrongArity(const CommandSpec& spec, ReplyWriter* reply) {
  std::string text = "ERR wrong number of arguments for '";
  if (spec.parent != nullptr) text.append(spec.parent).append("|");
  text.append(spec.name).append("' command");
  reply->Error(text);
}

}  // namespace skein::node
