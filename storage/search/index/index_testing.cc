#include "storage/search/index/index_testing.h"

#include <string>

#include "glog/logging.h"
#include "storage/modules/json/document.h"
#include "storage/modules/json/parse.h"

namespace skein::storage::search {

void PutHash(Index& index, std::string_view key, const TestHash& hash, UnixMillis expire_at) {
  const Definition& definition = index.definition();
  std::vector<Capture::HashField> fields;
  for (size_t id = 0; id < definition.fields.size(); ++id) {
    for (const auto& [name, value] : hash) {
      if (name != definition.fields[id].identifier) continue;
      fields.push_back({static_cast<FieldId>(id), value});
      break;
    }
  }
  index.Put(PrepareDocument(definition, Capture::OfHash(key, {KeySlot(key), expire_at}, fields)));
}

void PutJson(Index& index, std::string_view key, std::string_view text, UnixMillis expire_at) {
  std::string buffer;
  const json::Parsed parsed = json::Parse(text, &buffer);
  CHECK(parsed.error.empty()) << parsed.error;
  json::Draft stored;
  json::SetDocument(stored, parsed.text);
  index.Put(PrepareDocument(index.definition(), Capture::OfJson(key, {KeySlot(key), expire_at}, stored.view())));
}

}  // namespace skein::storage::search
