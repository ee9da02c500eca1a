// Compares the containers with those of the standard library, at sizes that make them split and merge their blocks.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "storage/search/index/dictionary.h"
#include "storage/search/index/doc_set.h"
#include "storage/search/index/geo.h"
#include "storage/search/index/ordered_docs.h"
#include "storage/search/index/posting_list.h"

namespace skein::storage::search {
namespace {

TEST(SearchDocSet, TheBuilderHandlesEveryContainerSize) {
  for (const DocId count : {0, 1, 1024, 4096, 4097, 65536}) {
    std::vector<DocId> wanted = {7, 9};
    for (DocId i = 0; i < count; ++i) wanted.push_back(3 * 65536 + i);
    DocSetBuilder builder;
    builder.Add(std::vector<DocId>{9, 9});
    builder.Add(std::vector<DocId>(wanted.rbegin(), wanted.rend() - 2));
    builder.Add(DocSet(std::vector<DocId>{7}));
    EXPECT_EQ(std::move(builder).Build().ToVector(), wanted);
  }
}

TEST(SearchDocSet, CombinesSetsIncludingEmptyOnes) {
  const DocSet a(std::vector<DocId>{1, 2}), b(std::vector<DocId>{2, 3}), none;
  EXPECT_EQ((DocSet(a) &= b).ToVector(), std::vector<DocId>{2});
  EXPECT_EQ((DocSet(a) -= b).ToVector(), std::vector<DocId>{1});
  EXPECT_EQ((DocSet(a) |= b).size(), 3u);
  EXPECT_EQ((DocSet() |= b).first(), 2u);
  EXPECT_TRUE((DocSet(a) &= none).empty());
  EXPECT_EQ((DocSet(a) -= none).CountCommon(b), 1u);
  EXPECT_FALSE(a.ForEach([](DocId doc) { return doc != 1; }));
}

TEST(SearchPostingList, AgreesWithAMap) {
  std::mt19937 random(1);
  PostingList list;
  size_t memory = 0;
  std::map<std::pair<DocId, FieldId>, uint32_t> model;
  for (int step = 0; step < 3000 || !model.empty(); ++step) {
    // The shifts give varints of all lengths.
    const auto any = [&random] {
      const uint32_t bits = random();
      return bits >> random() % 32;
    };
    const Posting posting{step < 300 ? step : any(), static_cast<FieldId>(any() % 3 * 100),
                          step % 2 == 0 ? 1 : any() | 1};
    if (step >= 3000 || step % 4 == 3) {
      auto erased = model.lower_bound({any(), 0});
      if (erased == model.end()) --erased;
      list.Erase(erased->first.first, erased->first.second, &memory);
      model.erase(erased);
    } else if (model.insert({{posting.doc, posting.field}, posting.count}).second) {
      list.Insert(posting, &memory);
    }
    if (step % 100 != 0) continue;
    for (const DocId from : {DocId{0}, any()}) {
      PostingCursor cursor(list);
      cursor.Seek(from);
      for (auto at = model.lower_bound({from, 0}); at != model.end(); ++at, cursor.Next()) {
        ASSERT_TRUE(!cursor.done() && *cursor == (Posting{at->first.first, at->first.second, at->second})) << step;
      }
      ASSERT_TRUE(cursor.done());
    }
  }
  EXPECT_EQ(memory, 0u);
}

TEST(SearchOrderedDocs, AgreesWithASet) {
  using Pairs = std::vector<std::pair<uint64_t, DocId>>;
  std::mt19937 random(1);
  OrderedDocs ordered;
  std::set<Pairs::value_type> model;
  for (int step = 0; step < 3000 || !model.empty(); ++step) {
    const Pairs::value_type pair{step < 400 ? 5 : random() % 10, step < 400 ? step : random() % 1000};
    if (step >= 3000 || step % 4 == 3) {
      auto erased = model.lower_bound(pair);
      if (erased == model.end()) --erased;
      ordered.Erase(erased->first, erased->second);
      model.erase(erased);
    } else if (model.insert(pair).second) {
      ordered.Insert(pair.first, pair.second);
    }
    if (step % 200 != 0) continue;
    Pairs range, reversed;
    ordered.ForEachRun(pair.first, pair.first + 2, [&](std::span<const uint64_t> keys, std::span<const DocId> docs) {
      for (size_t i = 0; i < keys.size(); ++i) range.emplace_back(keys[i], docs[i]);
    });
    ordered.ForEach(/*descending=*/true, [&](uint64_t key, DocId doc) {
      reversed.emplace_back(key, doc);
      return true;
    });
    ASSERT_TRUE(range == Pairs(model.lower_bound({pair.first, 0}), model.lower_bound({pair.first + 3, 0}))) << step;
    ASSERT_TRUE(reversed == Pairs(model.rbegin(), model.rend())) << step;
  }
  EXPECT_EQ(ordered.memory(), 0u);
}

TEST(SearchOrderedDocs, KeysHaveTheOrderOfTheirNumbers) {
  uint64_t previous = 0;
  for (const double number : {-HUGE_VAL, -2.0, -5e-324, 0.0, 5e-324, 1.0, HUGE_VAL}) {
    EXPECT_GT(KeyOfNumber(number), previous);
    previous = KeyOfNumber(number);
    EXPECT_EQ(NumberOfKey(previous), number);
  }
  EXPECT_EQ(KeyOfNumber(-0.0), KeyOfNumber(0.0));
}

TEST(SearchDictionary, AgreesWithAMapAndReusesIds) {
  std::mt19937 random(1);
  Dictionary dictionary;
  std::map<std::string, TermId> model;
  for (int step = 0; step < 2500 || !model.empty(); ++step) {
    const std::string text = std::to_string(random() % 9000 + 1000);
    auto at = model.lower_bound(text);
    ASSERT_EQ(dictionary.Find(text), model.contains(text) ? at->second : kNoTerm);
    if (step >= 2500 || step % 4 == 3) {
      if (at == model.end()) --at;
      dictionary.Erase(at->second);
      model.erase(at);
    } else if (model.emplace(text, dictionary.Intern(text)).second) {
      ASSERT_LT(model[text], model.size());
    }
    if (step % 200 != 0) continue;
    at = model.lower_bound(text);
    dictionary.ForEachFrom(text, [&](std::string_view term, TermId id) {
      EXPECT_TRUE(at != model.end() && at->first == term && at++->second == id) << step;
      return !HasFailure();
    });
    ASSERT_TRUE(at == model.end());
  }
  EXPECT_EQ(dictionary.memory(), 0u);
}

TEST(SearchGeo, ParsesPointsAndMeasuresAsGeodistDoes) {
  EXPECT_NEAR(MetersBetween(*ParseGeoPoint("13.361389,38.115556"), *ParseGeoPoint("15.087269, 37.502669")), 166274, 1);
  for (const char* bad : {"", "1", "1,", "1,2,3", "181,0", "0,86", "nan,0"}) EXPECT_FALSE(ParseGeoPoint(bad)) << bad;
}

TEST(SearchGeo, CirclesAgreeWithAScanAcrossTheDateLineAndThePoles) {
  std::mt19937 random(1);
  std::uniform_real_distribution<double> offset(-1, 1);
  for (const GeoPoint center : {GeoPoint{2, 48}, GeoPoint{180, 0}, GeoPoint{-179.9, -85}}) {
    for (const double degrees : {0.001, 0.3, 8.0, 170.0}) {
      OrderedDocs points;
      points.Insert(GeoKey(center), 0);
      std::vector<DocId> wanted = {0};
      for (DocId doc = 1; doc < 300; ++doc) {
        const GeoPoint point{std::remainder(center.longitude + offset(random) * degrees * (doc % 2 == 0 ? 2 : 25), 360),
                             std::clamp(center.latitude + offset(random) * degrees, -85.05, 85.05)};
        const double beyond = MetersBetween(center, point) - degrees * 100'000;
        if (std::abs(beyond) < 0.02) continue;
        points.Insert(GeoKey(point), doc);
        if (beyond < 0) wanted.push_back(doc);
      }
      EXPECT_EQ(FindInCircle(points, center, degrees * 100'000).ToVector(), wanted)
          << center.longitude << " " << degrees;
      EXPECT_TRUE(FindInCircle(points, center, 0).Contains(0));
    }
  }
}

}  // namespace
}  // namespace skein::storage::search
