// --help and --version, generated from the table. ops/lib/directive_reference.py and package_manual.py parse the help.
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "node/config/directives.h"
#include "node/config/load.h"
#include "node/config/text.h"
#include "node/util/version.h"

namespace skein::node {
namespace {

// Empty if the description says it, or if there is no limit worth showing.
std::string AcceptedValues(const Directive& d) {
  using Type = Directive::Type;
  if (d.type == Type::kEnum) return Join({d.choices.begin(), d.choices.end()}, ", ");
  if (d.type != Type::kInteger && d.type != Type::kMemory) return "";
  const auto shown = [&d](int64_t bound) {
    return d.type == Type::kMemory ? FormatMemory(static_cast<uint64_t>(bound)) : Cat(bound);
  };
  if (d.max < INT32_MAX) return Cat(shown(d.min), " to ", shown(d.max));
  return d.min > 0 ? Cat("at least ", shown(d.min)) : "";
}

void AddDescription(const Directive& d, const Config& defaults, std::string* text) {
  const std::vector<std::string> lines = DirectiveLines(d, defaults);
  if (lines.empty()) Append(text, "  --", d.name, "\n");
  for (const std::string& line : lines) Append(text, "  --", line, "\n");
  Append(text, "        ", d.help);
  if (const std::string values = AcceptedValues(d); !values.empty()) Append(text, " Values: ", values, ".");
  if (!d.alias.empty()) Append(text, " Alias: ", d.alias, ".");
  *text += d.Is(Directive::kImmutable) ? " Startup only.\n" : "\n";
}

void AddByReason(Directive::Role role, std::string* text) {
  std::map<std::string_view, std::string> names;
  for (const Directive& d : Directives()) {
    if (d.role != role) continue;
    const std::string value = role == Directive::Role::kFixed && !d.standard.empty() ? Cat(" ", d.standard) : "";
    Append(&names[d.why], "  --", d.name, value, "\n");
  }
  for (const auto& [why, lines] : names) Append(text, lines, "        ", why, "\n");
}

}  // namespace

std::string HelpText() {
  std::string text =
      "Usage: skein-node [file.conf] [-] [--name value ...] [--name=value] [--check-config]\n"
      "       skein-node --help | --version\n\n"
      "'-' reads directives from standard input. They override the file, and the command line overrides both.\n"
      "--check-config reports the errors that would prevent startup, and changes nothing.\n\n"
      "Directives and their defaults:\n";
  Config defaults;
  defaults.appendonly = defaults.aof_implied = true;
  for (const Directive& d : Directives()) {
    if (d.role != Directive::Role::kBound || (d.Is(Directive::kHidden) && !d.Is(Directive::kMultiLine))) continue;
    AddDescription(d, defaults, &text);
  }
  text += "\nAccepted without effect:\n";
  AddByReason(Directive::Role::kKept, &text);
  text += "\nRejected unless left at the default:\n";
  AddByReason(Directive::Role::kFixed, &text);
  return text;
}

std::string VersionText() {
  return Cat("skein-node ", kSkeinVersion, " (commands of Redis ", kRedisVersion, ") commit ", BuildCommit(),
             BuildIsDirty() ? "-dirty\n" : "\n");
}

}  // namespace skein::node
