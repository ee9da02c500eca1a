#include "node/stats/secrets.h"

#include <algorithm>

#include "node/api/migrate_words.h"
#include "node/config/directives.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

// The number of secret arguments that directly follow argv[i].
size_t SecretsAfter(Secrets secrets, Args argv, size_t i) {
  switch (secrets) {
    case Secrets::kNone:
      return 0;
    case Secrets::kAll:
      return argv.size();
    case Secrets::kHelloAuth:
      return IsWord(argv[i], "auth") ? 2 : 0;
    case Secrets::kMigrateAuth:
      if (i < MigrateWords::kOptions) return 0;
      if (IsWord(argv[i], "auth2")) return 2;
      return IsWord(argv[i], "auth") ? 1 : 0;
    case Secrets::kConfigValues: {
      const Directive* const directive = FindDirective(argv[i]);
      // An unknown name may be a misspelling of a sensitive one.
      if (directive == nullptr) return i >= 2 && i % 2 == 0 ? 1 : 0;
      if (!directive->Is(Directive::kSensitive)) return 0;
      // If no directive follows the value, the secret may be several words that were not quoted.
      return i + 2 < argv.size() && FindDirective(argv[i + 2]) == nullptr ? argv.size() : 1;
    }
  }
  return 0;
}

}  // namespace

Args RedactSecrets(const CommandSpec& spec, Args argv, std::vector<std::string_view>* copy) {
  if (spec.secrets == Secrets::kNone) return argv;
  copy->assign(argv.begin(), argv.end());
  size_t secrets_end = 0;
  for (size_t i = spec.parent != nullptr ? 1 : 0; i < argv.size(); ++i) {
    if (i < secrets_end) {
      (*copy)[i] = kRedacted;
    } else if (spec.secrets == Secrets::kMigrateAuth && i >= MigrateWords::kOptions && IsWord(argv[i], "keys")) {
      break;
    }
    // Redacted words are examined too: in HELLO 3 SETNAME auth AUTH user password, the second AUTH is the keyword.
    secrets_end = std::max(secrets_end, i + 1 + SecretsAfter(spec.secrets, argv, i));
  }
  return *copy;
}

}  // namespace skein::node
