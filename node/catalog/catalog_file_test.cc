#include "node/catalog/catalog_file.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

namespace skein::node {
namespace {

proto::CatalogRecord RecordOfRound(uint64_t round, const std::string& value) {
  proto::CatalogRecord record;
  proto::CatalogUpdate* const update = record.mutable_update();
  update->mutable_version()->set_round(round);
  if (round == 1) {
    record.set_cluster("cluster");
    record.set_token(7);
  } else {
    update->mutable_base()->set_round(round - 1);
  }
  bus::catalog::WriteVoters({{"node", 7}}, {}, update);
  bus::catalog::WriteChanges({{"key", std::make_shared<const std::string>(value)}}, update);
  return record;
}

struct ThreeRecords {
  ThreeRecords() {
    for (uint64_t round = 1; round <= 3; ++round) {
      bytes += EncodeCatalogRecord(RecordOfRound(round, "value").SerializeAsString());
      ends.push_back(bytes.size());
    }
  }
  std::string bytes{kCatalogMagic};
  std::vector<size_t> ends;
};

TEST(CatalogFile, AnIncompleteLastRecordIsIgnored) {
  const ThreeRecords file;
  EXPECT_EQ(DecodeCatalogFile(file.bytes)->state.version.round, 3u);
  for (size_t size = file.ends[1]; size < file.ends[2]; ++size) {
    for (const std::string& tail : {std::string(), std::string(file.ends[2] - size, '\0')}) {
      const auto saved = DecodeCatalogFile(file.bytes.substr(0, size) + tail);
      ASSERT_TRUE(saved.ok()) << size;
      EXPECT_EQ(saved->state.version.round, 2u);
    }
  }
}

TEST(CatalogFile, OtherDamageIsRefused) {
  const ThreeRecords file;
  for (size_t at = 0; at < file.ends[1]; ++at) {
    std::string damaged = file.bytes;
    damaged[at] ^= 0x10;
    EXPECT_TRUE(absl::IsDataLoss(DecodeCatalogFile(damaged).status())) << at;
  }
  for (size_t size = 0; size < file.ends[0]; ++size) EXPECT_FALSE(DecodeCatalogFile(file.bytes.substr(0, size)).ok());
  EXPECT_FALSE(DecodeCatalogFile(file.bytes.substr(0, file.ends[0]) + file.bytes.substr(file.ends[1])).ok());
}

TEST(CatalogFile, ItIsRewrittenBeforeItGrowsLarge) {
  const std::string path = testing::TempDir() + "/catalog";
  CatalogFile file(storage::RealFileSystem(), path);
  bus::catalog::Saved saved;
  for (uint64_t round = 1; round <= 40; ++round) {
    const proto::CatalogRecord record = RecordOfRound(round, std::string(100'000, 'x'));
    ASSERT_TRUE(saved.Replay(record).ok());
    ASSERT_TRUE(file.Save(saved, &record).ok());
    ASSERT_EQ(file.Load()->state.version.round, round);
  }
  EXPECT_TRUE(storage::RealFileSystem()->ReadFile(path, 1'400'000).ok());
  ASSERT_TRUE(file.SetAside("a test").ok());
  EXPECT_EQ(file.Load()->token, 0u);
}

}  // namespace
}  // namespace skein::node
