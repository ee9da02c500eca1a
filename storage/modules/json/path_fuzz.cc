// Evaluates the input as a path. A tree must give the same matches as plain text.
#include <cstddef>
#include <cstdint>
#include <string>

#include "glog/logging.h"
#include "storage/modules/json/document.h"
#include "storage/modules/json/select.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace json = skein::storage::json;
  const json::Path path({reinterpret_cast<const char*>(data), size});
  if (!path.error().empty()) return 0;
  const std::string text =
      R"({"a":[1,2.5,{"a":null,"b":"x\"y"},")" + std::string(json::kBlockBytes, 'x') + R"(",[]],"b":true,"":{}})";
  json::Draft document;
  json::SetDocument(document, text);
  json::WorkBudget budget(0);
  budget.Spend(1'900'000);
  json::Matches plain, tree;
  if (!Select(path, json::Value(text), &budget, &plain).empty() ||
      !Select(path, document.root(), &budget, &tree).empty())
    return 0;
  CHECK_EQ(plain.size(), tree.size());
  for (size_t i = 0; i < plain.size(); ++i) {
    CHECK(tree[i].value.ToText() == plain[i].value.text());
    CHECK(json::Locate(json::Value(text), tree[i].location)->start() == plain[i].value.start());
  }
  return 0;
}
