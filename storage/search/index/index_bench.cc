// Measures the CPU time and memory of an index: index_bench [DOCUMENTS]. A document has 30 words from a vocabulary of
// 200,000 with a Zipf distribution, two tags, a number and a position.
#include <algorithm>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <random>
#include <string>
#include <vector>

#include "storage/search/index/index_testing.h"

namespace skein::storage::search {
namespace {

double MicrosOf(absl::FunctionRef<void()> work) {
  const std::clock_t start = std::clock();
  work();
  return static_cast<double>(std::clock() - start) * 1e6 / CLOCKS_PER_SEC;
}

std::string WordOfRank(int rank) {
  std::string word = rank % 4 == 0 ? "oring" : "or";
  for (; rank > 0; rank /= 26) word.insert(word.begin(), static_cast<char>('a' + rank % 26));
  return word;
}

Capture RandomDocument(size_t number, std::mt19937& random) {
  std::uniform_real_distribution<double> unit;
  std::string texts[2];
  for (int i = 0; i < 30; ++i) texts[i < 5 ? 0 : 1] += WordOfRank(static_cast<int>(std::pow(2e5, unit(random)))) + " ";
  const std::string tags = std::to_string(random() % 1000) + (number % 2 == 0 ? ",even" : ",odd");
  const std::string price = std::to_string(random() % 100'000), key = std::to_string(number) + ":doc";
  const std::string at = std::to_string(unit(random) * 10) + "," + std::to_string(unit(random) * 10);
  const Capture::HashField fields[] = {{0, texts[0]}, {1, texts[1]}, {2, tags}, {3, price}, {4, at}};
  return Capture::OfHash(key, {.slot = KeySlot(key)}, fields);
}

void MeasurePuts(const char* name, size_t count, size_t stride, Index& index) {
  std::mt19937 random(stride);
  double prepare = 0, put = 0, slowest = 0;
  for (size_t i = 0; i < count;) {
    std::vector<Capture> captures;
    std::vector<PreparedDocument> documents;
    for (; i < count && captures.size() < 32; ++i) captures.push_back(RandomDocument(i * stride, random));
    prepare += MicrosOf([&] {
      for (const Capture& capture : captures) documents.push_back(PrepareDocument(index.definition(), capture));
    });
    const double batch = MicrosOf([&] {
      for (const PreparedDocument& document : documents) index.Put(document);
    });
    put += batch;
    slowest = std::max(slowest, batch);
  }
  std::printf("%s: prepare %.1f us, put %.1f us, slowest 32 puts %.0f us, %.1f MB\n", name, prepare / count,
              put / count, slowest, index.memory() / 1e6);
}

void MeasureRead(const char* name, absl::FunctionRef<size_t()> read) {
  size_t found = 0;
  const double micros = MicrosOf([&] {
    for (int i = 0; i < 10; ++i) found = read();
  });
  std::printf("%s: %zu in %.0f us\n", name, found, micros / 10);
}

void MeasureReads(const Index& index) {
  const IndexReader reader(index, 0);
  for (const int rank : {1, 100, 10'000}) {
    const TermId word = reader.FindWord(WordOfRank(rank));
    MeasureRead("word", [&] { return reader.MatchTerms({&word, 1}, FieldMask().set()).size(); });
  }
  const TermId tag = reader.FindTag(2, "even");
  MeasureRead("tag", [&] { return reader.MatchTags(2, {&tag, 1}).size(); });
  MeasureRead("range", [&] { return reader.MatchRange(3, {0, 9999}).size(); });
  MeasureRead("radius", [&] { return reader.MatchRadius(4, {5, 5}, 200'000).size(); });
  MeasureRead("reader without 100 slots", [&] { return IndexReader(index, SlotMask().set() << 100, 0).all().size(); });
  MeasureRead("words with a suffix", [&] {
    size_t words = 0;
    reader.ForEachWordFrom("", [&words](std::string_view word, TermId) {
      words += word.ends_with("zor") ? 1 : 0;
      return true;
    });
    return words;
  });
}

void MeasureIndex(size_t count) {
  Index index(DefineIndex("i SCHEMA title TEXT body TEXT tags TAG price NUMERIC at GEO"));
  MeasurePuts("insert", count, 1, index);
  MeasureReads(index);
  MeasurePuts("replace", count / 50, 50, index);
  const double micros = MicrosOf([&] {
    for (size_t i = 0; i < count; ++i) {
      if (i % 10 != 0) index.Erase(std::to_string(i) + ":doc");
    }
  });
  std::printf("erase 90 %%: %.1f us, %.1f MB\n", micros / (count * 0.9), index.memory() / 1e6);
}

}  // namespace
}  // namespace skein::storage::search

int main(int argc, char** argv) {
  skein::storage::search::MeasureIndex(argc > 1 ? std::strtoul(argv[1], nullptr, 10) : 1'000'000);
}
