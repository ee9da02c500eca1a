#include "bus/copies/log_version.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace skein::bus::copies {
namespace {

// Reigns are given newest first.
LogVersion Log(std::vector<LogVersion::Reign> reigns, uint64_t first_epoch = 0) {
  return {std::move(reigns), first_epoch};
}

TEST(LogVersion, IsComparedByHistoryNotByLength) {
  const LogVersion own = Log({{2, 5, 300}, {1, 1, 500}});
  EXPECT_EQ(Compare(own, own), Relation::kIncluded);
  EXPECT_EQ(Compare(Log({{1, 1, 400}}), own), Relation::kIncluded);
  EXPECT_EQ(Compare(Log({{2, 5, 301}}), own), Relation::kExtends);
  EXPECT_EQ(Compare(Log({{1, 1, 9000}}), own), Relation::kDiverges);
  EXPECT_EQ(Compare(Log({{3, 6, 10}, {1, 1, 500}}), own), Relation::kSupersedes);
  EXPECT_EQ(Compare(Log({{3, 6, 9000}}), own), Relation::kUnrelated);
  EXPECT_EQ(Compare({}, own), Relation::kIncluded);
  EXPECT_EQ(Compare(own, {}), Relation::kExtends);
}

TEST(LogVersion, TwoCopiesCanEachBeAhead) {
  const std::vector a{Log({{1, 1, 150}}), Log({{2, 1, 100}})}, b{Log({{1, 1, 100}}), Log({{2, 1, 900}})};
  EXPECT_EQ(SurplusOf(a, b), (Surplus{.bytes = 50}));
  EXPECT_EQ(SurplusOf(b, a), (Surplus{.bytes = 800}));
  EXPECT_EQ(SurplusOf(a, std::span(b).first(1)), std::nullopt);
}

TEST(LogVersion, LocalRecordsAreGivenUpOnlyWhereThatIsAllowed) {
  std::vector<Offer> offers{{Log({{1, 1, 9000}})}, {Log({{2, 2, 10}, {1, 1, 100}})}};
  EXPECT_EQ(ChooseSource(Log({{1, 1, 100}}), offers), 1u);
  EXPECT_EQ(ChooseSource(Log({{1, 1, 200}}), offers), 0u);
  offers[1].may_supersede = true;
  EXPECT_EQ(ChooseSource(Log({{1, 1, 200}}), offers), 1u);
}

TEST(LogVersion, AnEmptyLogPrefersTheHistoryFromBeforeALoss) {
  const std::vector<Offer> offers{{Log({{7, 9, 9000}}, /*first_epoch=*/9)}, {Log({{1, 0, 100}})}};
  EXPECT_EQ(ChooseSource({}, offers), 1u);
}

// Each primary continues a random prefix of an earlier log. The best log is the one with the newest last record.
TEST(LogVersion, EveryCopyChoosesTheSameLog) {
  for (uint32_t seed = 0; seed < 200; ++seed) {
    std::mt19937 random(seed);
    std::vector<Offer> offers{{Log({{1, 1, 100}}), true}};
    for (uint64_t epoch = 2; epoch < 10; ++epoch) {
      LogVersion log = offers[random() % offers.size()].log;
      log.reigns.erase(log.reigns.begin(), log.reigns.begin() + static_cast<int>(random() % log.reigns.size()));
      log.reigns[0].bytes -= random() % log.reigns[0].bytes;
      if (random() % 2 == 0) log.reigns.insert(log.reigns.begin(), {epoch, epoch, 100});
      offers.push_back({log, true});
    }
    std::ranges::shuffle(offers, random);
    const auto last = [](const Offer& offer) {
      return std::pair(offer.log.reigns[0].epoch, offer.log.reigns[0].bytes);
    };
    for (size_t own = 0; own < offers.size(); ++own) {
      EXPECT_EQ(last(offers[ChooseSource(offers[own].log, offers).value_or(own)]),
                last(std::ranges::max(offers, {}, last)))
          << "seed " << seed;
    }
  }
}

}  // namespace
}  // namespace skein::bus::copies
