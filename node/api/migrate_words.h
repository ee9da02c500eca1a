// Parses the options of MIGRATE, and finds the positions of its keys and passwords. Pure.
#ifndef SKEIN_NODE_API_MIGRATE_WORDS_H_
#define SKEIN_NODE_API_MIGRATE_WORDS_H_

#include <cstddef>

#include "node/api/call.h"
#include "node/util/words.h"

namespace skein::node {

// MIGRATE host port key db timeout [COPY] [REPLACE] [AUTH password | AUTH2 user password] [KEYS key ...]
struct MigrateWords {
  static constexpr size_t kHost = 1, kPort = 2, kKey = 3, kDb = 4, kTimeout = 5, kOptions = 6;

  // Continues after an error, so that the keys and passwords of an invalid command are found too.
  explicit MigrateWords(Args argv) {
    for (size_t i = kOptions; i < argv.size(); ++i) {
      const size_t secrets = IsWord(argv[i], "auth") ? 1 : IsWord(argv[i], "auth2") ? 2 : 0;
      if (IsWord(argv[i], "copy")) {
        copy = true;
      } else if (IsWord(argv[i], "replace")) {
        replace = true;
      } else if (secrets != 0 && i + secrets < argv.size()) {
        first_credential = i + 1;
        credentials = secrets;
        i += secrets;
      } else if (IsWord(argv[i], "keys")) {
        first_key = i + 1;
        keys = argv[kKey].empty() ? argv.size() - first_key : 0;
        if (!argv[kKey].empty() && error == nullptr) {
          error = "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string";
        }
        return;
      } else {
        error = "ERR syntax error";
      }
    }
  }

  bool copy = false, replace = false;
  size_t first_key = kKey, keys = 1;
  size_t first_credential = 0, credentials = 0;  // the arguments of AUTH at the target
  const char* error = nullptr;                   // the reply if the arguments are invalid
};

}  // namespace skein::node

#endif  // SKEIN_NODE_API_MIGRATE_WORDS_H_
