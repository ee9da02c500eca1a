#include "storage/rdb/index_definitions.h"

#include "gtest/gtest.h"
#include "storage/rdb/encoder.h"
#include "storage/rdb/rdb_testing.h"

namespace skein::storage {
namespace {

TEST(IndexDefinitionsInFiles, HaveTheDocumentedForm) {
  EXPECT_EQ(EncodeIndexDefinition({{"idx", "SCHEMA", "f", "TAG"}, {}}), "1:43:idx6:SCHEMA1:f3:TAG");
}

TEST(IndexDefinitionsInFiles, KeepAnyBytes) {
  const std::vector<IndexDefinition> indexes = {{{"a", "", "3:", std::string(300, '\0')}, {"x", ""}}, {{"b"}, {}}};
  StoredDefinitions definitions;
  for (const IndexDefinition& index : indexes) PutIndexDefinition(index, &definitions.indexes);
  std::string file;
  RdbEncoder encoder({}, &file);
  encoder.Begin();
  encoder.AddDefinitions(definitions);
  encoder.End();
  Remembered seen;
  ASSERT_TRUE(ReadBytes(file, &seen).ok());
  EXPECT_EQ(seen.indexes, indexes);
  EXPECT_TRUE(seen.aux.empty());
}

TEST(IndexDefinitionsInFiles, AMalformedOneIsDamage) {
  for (const char* value : {"", "1:1", "1:01:a", "1:21:a", "1:12:a", "1:11:ab", "1:1-1:a", "1:x1:a", ":"}) {
    std::string file;
    RdbEncoder encoder({}, &file);
    encoder.Begin();
    encoder.Aux(rdb::kIndexField, value);
    encoder.End();
    Remembered seen;
    EXPECT_TRUE(absl::IsDataLoss(ReadBytes(file, &seen).status())) << value;
  }
}

}  // namespace
}  // namespace skein::storage
