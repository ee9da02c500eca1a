// The first line has the arguments of FT.CREATE, whose canonical form must parse to itself. Each further line is a JSON
// document, or the tab-separated values of a hash. Erasing the documents must leave nothing behind.
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "glog/logging.h"
#include "storage/modules/json/parse.h"
#include "storage/search/index/index_testing.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace search = skein::storage::search;
  std::vector<std::string_view> lines;
  search::ForEachTag({reinterpret_cast<const char*>(data), size}, '\n',
                     [&](std::string_view line) { lines.push_back(line); });
  const auto definition = search::ParseCreate(search::SplitAtSpaces(lines[0]));
  if (!definition.ok()) {
    CHECK(definition.status().message().find_first_of("\r\n") == std::string::npos);
    return 0;
  }
  const std::vector<std::string> canonical = CanonicalArguments(*definition);
  const auto again = search::ParseCreate(std::vector<std::string_view>(canonical.begin(), canonical.end()));
  CHECK(again.ok() && CanonicalArguments(*again) == canonical);

  search::Index index(std::make_shared<const search::Definition>(*again));
  for (size_t i = 1; i < lines.size(); ++i) {
    const std::string_view key = i % 2 == 0 ? "even" : "odd";
    if (definition->key_type == search::KeyType::kJson) {
      std::string buffer;
      if (skein::storage::json::Parse(lines[i], &buffer).error.empty()) PutJson(index, key, lines[i]);
      continue;
    }
    search::TestHash hash;
    search::ForEachTag(lines[i], '\t', [&](std::string_view value) {
      if (hash.size() < definition->fields.size()) hash.emplace_back(definition->fields[hash.size()].identifier, value);
    });
    PutHash(index, key, hash);
  }
  index.Erase("even");
  index.Erase("odd");
  const search::IndexStatistics left = index.Statistics();
  CHECK(left.documents == 0 && left.terms == 0 && left.records == 0 && left.words == 0 && left.text_bytes == 0);
  return 0;
}
