// COMMAND DOCS. What it tells of a command stands in docs/; a command without documentation is left out.
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/api/command.h"
#include "node/api/command_words.h"
#include "node/commands/docs/docs.h"
#include "node/commands/server/command.h"
#include "node/commands/table.h"

namespace skein::node {
namespace {

void Pair(ReplyWriter& reply, std::string_view name, std::string_view value) {
  reply.Bulk(name);
  reply.Bulk(value);
}

void ReplyArguments(ReplyWriter& reply, const std::vector<ArgDoc>& args) {
  reply.Array(args.size());
  for (const ArgDoc& arg : args) {
    const bool has_key = arg.key_spec_index >= 0;
    const bool has_token = !arg.token.empty() || arg.type == "pure-token";
    reply.Map(2 + (has_key ? 1 : 0) + (has_token ? 1 : 0) + (arg.since.empty() ? 0 : 1) + (arg.flags.empty() ? 0 : 1) +
              (arg.arguments.empty() ? 0 : 1));
    Pair(reply, "name", arg.name);
    Pair(reply, "type", arg.type);
    if (has_key) {
      reply.Bulk("key_spec_index");
      reply.Integer(arg.key_spec_index);
    }
    if (has_token) Pair(reply, "token", arg.token);
    if (!arg.since.empty()) Pair(reply, "since", arg.since);
    if (!arg.flags.empty()) {
      reply.Bulk("flags");
      reply.Set(arg.flags.size());
      for (const std::string_view flag : arg.flags) reply.Status(flag);
    }
    if (!arg.arguments.empty()) {
      reply.Bulk("arguments");
      ReplyArguments(reply, arg.arguments);
    }
  }
}

// A command with its documentation.
using Documented = std::pair<const CommandSpec*, const CommandDoc*>;

void AddIfDocumented(const CommandSpec& spec, std::vector<Documented>* commands) {
  if (const CommandDoc* doc = FindCommandDoc(FullName(spec))) commands->emplace_back(&spec, doc);
}

void ReplyDocs(ReplyWriter& reply, const std::vector<Documented>& commands);

void ReplyDoc(ReplyWriter& reply, const CommandSpec& spec, const CommandDoc& doc) {
  std::vector<Documented> subcommands;
  for (const CommandSpec& sub : spec.subcommands) AddIfDocumented(sub, &subcommands);
  const bool deprecated = !doc.deprecated_since.empty();
  reply.Map(3 + (doc.complexity.empty() ? 0 : 1) + (deprecated ? 2 : 0) + (doc.replaced_by.empty() ? 0 : 1) +
            (doc.history.empty() ? 0 : 1) + (doc.arguments.empty() ? 0 : 1) + (subcommands.empty() ? 0 : 1));
  Pair(reply, "summary", doc.summary);
  Pair(reply, "since", doc.since);
  Pair(reply, "group", doc.group);
  if (!doc.complexity.empty()) Pair(reply, "complexity", doc.complexity);
  if (deprecated) {
    reply.Bulk("doc_flags");
    reply.Set(1);
    reply.Status("deprecated");
    Pair(reply, "deprecated_since", doc.deprecated_since);
  }
  if (!doc.replaced_by.empty()) Pair(reply, "replaced_by", doc.replaced_by);
  if (!doc.history.empty()) {
    reply.Bulk("history");
    reply.Set(doc.history.size());
    for (const CommandDoc::Change& change : doc.history) {
      reply.Array(2);
      reply.Bulk(change.since);
      reply.Bulk(change.text);
    }
  }
  if (!doc.arguments.empty()) {
    reply.Bulk("arguments");
    ReplyArguments(reply, doc.arguments);
  }
  if (!subcommands.empty()) {
    reply.Bulk("subcommands");
    ReplyDocs(reply, subcommands);
  }
}

void ReplyDocs(ReplyWriter& reply, const std::vector<Documented>& commands) {
  reply.Map(commands.size());
  for (const auto& [spec, doc] : commands) {
    reply.Bulk(FullName(*spec));
    ReplyDoc(reply, *spec, *doc);
  }
}

}  // namespace

void RunCommandDocs(Call& call) {
  std::vector<Documented> commands;
  if (call.argv.size() == 2) {
    for (const CommandSpec* spec : AllCommands()) AddIfDocumented(*spec, &commands);
  } else {
    for (const std::string_view name : call.argv.subspan(2)) {
      if (const CommandSpec* spec = FindCommandByName(name)) AddIfDocumented(*spec, &commands);
    }
  }
  ReplyDocs(*call.reply, commands);
}

}  // namespace skein::node
