#include "node/config/load.h"

#include <glob.h>
#include <sys/stat.h>

#include <algorithm>
#include <climits>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <iterator>
#include <utility>
#include <vector>

#include "node/config/check.h"
#include "node/config/command_line.h"
#include "node/config/directives.h"
#include "node/config/implied_aof.h"
#include "node/config/old_names.h"
#include "node/config/text.h"
#include "node/config/text_files.h"
#include "node/config/tls_only.h"
#include "storage/base/quoted_words.h"
#include "storage/base/text_file.h"

namespace skein::node {
namespace {

constexpr int kIncludeDepth = 16;

struct Loading {
  Config* config;
  DirectiveSet given = {};
  std::vector<std::string> files = {};
};

absl::Status RefusedAt(std::string_view where, std::string_view why) {
  return absl::InvalidArgumentError(Cat(where, ": ", why));
}

absl::Status Load(std::string_view text, const std::string& name, int depth, Loading* loading);

absl::Status LoadFile(const std::string& path, std::string_view where, int depth, Loading* loading) {
  loading->files.push_back(path);
  const absl::StatusOr<std::string> text = storage::ReadTextFile(path, "configuration file", kMaxTextFileBytes);
  return text.ok() ? Load(*text, path, depth, loading) : RefusedAt(where, std::string(text.status().message()));
}

// `include pattern`: a pattern that matches nothing is nothing; a plain name must exist. Relative to the working
// folder.
absl::Status Include(const std::vector<std::string>& words, const std::string& where, int depth, Loading* loading) {
  if (words.size() != 1) return RefusedAt(where, "'include' takes one file name or pattern");
  if (depth >= kIncludeDepth) {
    return RefusedAt(where, Cat("'include ", words[0], "' is nested deeper than ", kIncludeDepth,
                                " files; does a file include itself?"));
  }
  if (words[0].find_first_of("*?[") == std::string::npos) return LoadFile(words[0], where, depth + 1, loading);
  glob_t found;
  absl::Status status;
  if (glob(words[0].c_str(), 0, nullptr, &found) == 0) {
    for (size_t i = 0; i < found.gl_pathc && status.ok(); ++i) {
      status = LoadFile(found.gl_pathv[i], where, depth + 1, loading);
    }
  }
  globfree(&found);
  return status;
}

absl::Status Apply(const std::vector<std::string>& line, const std::string& where, int depth, Loading* loading) {
  const std::vector<std::string> words(line.begin() + 1, line.end());
  if (SameName(line[0], "include")) return Include(words, where, depth, loading);
  const Directive* const directive = FindDirective(line[0]);
  if (directive == nullptr) return RefusedAt(where, UnknownDirective(line[0]));
  loading->given.insert(directive);
  Config* const config = loading->config;
  const absl::Status status = ApplyDirective(*directive, words, config);
  // The last word counts: what cannot be had is only refused if nothing behind it takes it back.
  const std::string name(directive->name);
  if (!directive->Is(Directive::kMultiLine)) {
    std::erase_if(config->refusals, [&name](const auto& refusal) { return refusal.first == name; });
  }
  if (status.ok()) return status;
  const std::string said = directive->Is(Directive::kSensitive) ? name : JoinWords(line);
  absl::Status refusal = RefusedAt(where, Cat("'", said, "': ", std::string(status.message())));
  if (!absl::IsFailedPrecondition(status)) return refusal;
  config->refusals.emplace_back(name, std::string(refusal.message()));
  return absl::OkStatus();
}

absl::Status Load(std::string_view text, const std::string& name, int depth, Loading* loading) {
  size_t number = 0;
  for (std::string_view line : storage::SplitLines(text)) {
    ++number;
    line.remove_prefix(std::min(line.find_first_not_of(" \t\r\v\f"), line.size()));
    if (line.empty() || line[0] == '#') continue;
    const std::string where = Cat(name, ":", number);
    const auto words = storage::SplitQuotedWords(line);
    if (words && words->empty()) continue;
    const absl::Status status =
        words ? Apply(*words, where, depth, loading) : RefusedAt(where, "unbalanced quotes in configuration line");
    if (!status.ok()) return WithInvisibleCause(status, line);
  }
  return absl::OkStatus();
}

absl::Status LoadAfterFile(ConfigSource source, Loading* loading) {
  if (absl::Status status = Load(source.standard_input, "standard input", 0, loading); !status.ok()) return status;
  for (const std::vector<std::string>& words : source.command_line) {
    if (absl::Status status = Apply(words, "command line", 0, loading); !status.ok()) return status;
  }
  source.given = loading->given;
  source.files = loading->files;
  loading->config->source = std::make_shared<const ConfigSource>(std::move(source));
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Config> ReadConfigAgain(const Config& running) {
  if (running.source == nullptr) return running;
  Config config;
  Loading loading{&config};
  if (!running.config_file.empty()) {
    if (absl::Status status = LoadFile(running.config_file, "command line", 0, &loading); !status.ok()) return status;
  }
  if (absl::Status status = LoadAfterFile(*running.source, &loading); !status.ok()) return status;
  config.dir = config.home = running.home;
  return config;
}

absl::Status LoadText(std::string_view text, const std::string& name, Config* config) {
  Loading loading{config};
  return Load(text, name, 0, &loading);
}

absl::Status FinishLoading(Config* config, std::vector<std::string>* warnings) {
  if (!config->refusals.empty()) return absl::InvalidArgumentError(config->refusals.front().second);
  if (const absl::Status status = CheckFolder(config); !status.ok()) {
    return absl::InvalidArgumentError(Cat("'dir ", config->dir, "': ", std::string(status.message())));
  }
  config->home = config->dir;
  std::vector<std::string> unheard;
  DropOldNames(config, warnings != nullptr ? warnings : &unheard);
  if (absl::Status status = CheckCombinations(*config); !status.ok()) return status;
  std::vector<std::string> kept;
  for (const auto& [name, value] : config->kept) kept.push_back(name);
  config->notes = NoEffectNotes(kept);
  return absl::OkStatus();
}

absl::StatusOr<Config> LoadConfig(int argc, const char* const* argv, LoadMode* mode,
                                  std::vector<std::string>* warnings) {
  const CommandLine line = ReadCommandLine(argc, argv);
  *mode = line.mode;
  if (!line.status.ok()) return line.status;
  Config config;
  if (line.mode == LoadMode::kHelp || line.mode == LoadMode::kVersion) return config;
  Loading loading{&config};
  if (!line.file.empty()) {
    if (absl::Status status = LoadFile(line.file, "command line", 0, &loading); !status.ok()) return status;
    char path[PATH_MAX];
    if (realpath(line.file.c_str(), path) != nullptr) config.config_file = path;
  }
  ConfigSource source{"", line.directives, {}, {}};
  if (line.standard_input) {
    const absl::StatusOr<std::string> text = storage::ReadText(std::cin, "standard input", kMaxTextFileBytes);
    if (!text.ok()) return text.status();
    source.standard_input = *text;
  }
  if (absl::Status status = LoadAfterFile(std::move(source), &loading); !status.ok()) return status;
  ApplyTlsOnlyDefaults(config, loading.given, &config);
  // A standalone primary has no voters that could stop the promotion of a stale replica, so it waits for none.
  if (!config.write_commit_given && config.cluster_enabled) config.write_commit = WriteCommit::kInSync;
  ApplyAofDefaults(loading.given, &config);
  if (absl::Status status = FinishLoading(&config, warnings); !status.ok()) return status;
  return config;
}

}  // namespace skein::node
