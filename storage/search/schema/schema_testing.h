// Builds definitions for tests.
#ifndef SKEIN_STORAGE_SEARCH_SCHEMA_SCHEMA_TESTING_H_
#define SKEIN_STORAGE_SEARCH_SCHEMA_SCHEMA_TESTING_H_

#include <memory>
#include <string_view>
#include <vector>

#include "glog/logging.h"
#include "storage/search/schema/definition.h"
#include "storage/search/text/words.h"

namespace skein::storage::search {

inline std::vector<std::string_view> SplitAtSpaces(std::string_view text) {
  std::vector<std::string_view> words;
  ForEachTag(text, ' ', [&words](std::string_view word) {
    if (!word.empty()) words.push_back(word);
  });
  return words;
}

// Takes valid arguments of FT.CREATE, separated by spaces: "i SCHEMA title TEXT".
inline std::shared_ptr<const Definition> DefineIndex(std::string_view arguments) {
  absl::StatusOr<Definition> definition = ParseCreate(SplitAtSpaces(arguments));
  CHECK(definition.ok()) << definition.status();
  return std::make_shared<const Definition>(*std::move(definition));
}

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_SCHEMA_SCHEMA_TESTING_H_
