// ACL, as far as there is one: the user "default", who may do everything, with or without a password.
#include <openssl/sha.h>

#include <algorithm>
#include <string>
#include <vector>

#include "fmt/format.h"
#include "node/api/session.h"
#include "node/commands/command_words.h"
#include "node/commands/help.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/commands/server/server.h"
#include "node/commands/table.h"
#include "node/config/config.h"

namespace skein::node {
namespace {

void AclCat(Call& call) {
  if (call.argv.size() > 3) {
    return call.reply->Error("ERR unknown subcommand or wrong number of arguments for 'CAT'. Try ACL HELP.");
  }
  if (call.argv.size() == 2) {
    call.reply->Array(std::size(kAclCategoryWords));
    for (const FlagWord& w : kAclCategoryWords) call.reply->Bulk(w.word + 1);  // without the '@'
    return;
  }
  const auto* const word = std::find_if(std::begin(kAclCategoryWords), std::end(kAclCategoryWords),
                                        [&](const FlagWord& w) { return IsWord(call.argv[2], w.word + 1); });
  if (word == std::end(kAclCategoryWords)) {
    return call.reply->Error(fmt::format("ERR Unknown category '{}'", call.argv[2].substr(0, 128)));
  }
  std::vector<std::string> names;
  for (const CommandSpec* spec : AllCommands()) {
    if ((CategoriesOf(*spec) & word->flag) != 0) names.push_back(FullName(*spec));
    for (const CommandSpec& sub : spec->subcommands) {
      if ((CategoriesOf(sub) & word->flag) != 0) names.push_back(FullName(sub));
    }
  }
  call.reply->Array(names.size());
  for (const std::string& name : names) call.reply->Bulk(name);
}

std::string PasswordHash(const std::string& password) {
  unsigned char digest[SHA256_DIGEST_LENGTH];
  SHA256(reinterpret_cast<const unsigned char*>(password.data()), password.size(), digest);
  std::string text;
  for (const unsigned char byte : digest) text += fmt::format("{:02x}", byte);
  return text;
}

void AclList(Call& call) {
  const std::string& password = call.config->requirepass;
  call.reply->Array(1);
  call.reply->Bulk(
      fmt::format("user default on {} ~* &* +@all", password.empty() ? "nopass" : "#" + PasswordHash(password)));
}

void AclUsers(Call& call) {
  call.reply->Array(1);
  call.reply->Bulk("default");
}

void AclWhoami(Call& call) { call.reply->Bulk(call.session->state().user); }

void AclHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "CAT [<category>]",
      "    List all commands that belong to <category>, or all command categories",
      "    when no category is specified.",
      "LIST",
      "    Show users details in config file format.",
      "USERS",
      "    List all the registered usernames.",
      "WHOAMI",
      "    Return the current connection username.",
  };
  ReplyHelp(call, "ACL", kLines);
}

constexpr uint32_t kOpen = kFlagNoscript | kFlagLoading | kFlagStale;
constexpr CommandSpec kAclRows[] = {
    OnSession("cat", -2, kOpen, 0, AclCat),
    OnSession("help", 2, kFlagLoading | kFlagStale, 0, AclHelp),
    OnSession("list", 2, kOpen | kFlagAdmin, 0, AclList),
    OnSession("users", 2, kOpen | kFlagAdmin, 0, AclUsers),
    OnSession("whoami", 2, kOpen, 0, AclWhoami),
};
constexpr auto kAclSubcommands = SubcommandsOf("acl", kAclRows);

}  // namespace

std::span<const CommandSpec> AclSubcommands() { return kAclSubcommands; }

}  // namespace skein::node
