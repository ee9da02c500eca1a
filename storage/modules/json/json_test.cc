#include <algorithm>
#include <bit>
#include <chrono>
#include <cmath>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "storage/modules/json/document.h"
#include "storage/modules/json/effects.h"
#include "storage/modules/json/name_index.h"
#include "storage/modules/json/parse.h"
#include "storage/modules/json/pattern.h"
#include "storage/modules/json/select.h"
#include "storage/modules/json/sequence.h"

namespace skein::storage::json {
namespace {

TEST(Json, MakesTextCanonical) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {R"( { "a" : [ ] , "b":{ } } )", R"({"a":[],"b":{}})"},
      {R"([1, {"a":1,"b":{"c":1,"c":2},"\u0061":[ 3]},"\/"])", R"([1,{"a":[3],"b":{"c":2}},"/"])"},
      {"[-0,0.0,1.50,1E+2,0.000001,1.5e300,0.10000000000000001]", "[-0.0,0.0,1.5,100.0,1e-6,1.5e300,0.1]"},
      {R"([18446744073709551615,-9223372036854775809,"99999999999999999999"])",
       R"([18446744073709551615,-9.223372036854776e18,"99999999999999999999"])"},
      {"[28446744073709551616]", "[2.844674407370955e19]"},
      {R"("\udc00")", ""},
      {"\xef\xbb\xbf[]", ""},
      {"truex", ""},
      {"[099999999999999999999]", ""},
  };
  std::string buffer;
  for (const auto& [input, expected] : cases) EXPECT_EQ(Parse(input, &buffer).text, expected) << input;
}

TEST(Json, StoredTextKeepsTheDigitsThatADoubleWouldChange) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"[-0, 1.50, 1E+2, 5E-0, 0.1000000000000000000000]", "[-0.0,1.5,100.0,5.0,0.1]"},
      {"[ 28446744073709551616, -9223372036854775809 ]", "[28446744073709551616,-9223372036854775809]"},
      {"100000000000000000000", "100000000000000000000"},
      {R"({"a":1,"a":0.10000000000000001})", R"({"a":0.10000000000000001})"},
      {"[1.00000000000000000001E+5,1e-400]", "[1.00000000000000000001E+5,1e-400]"},
  };
  std::string buffer;
  for (const auto& [input, expected] : cases) {
    EXPECT_EQ(Parse(input, &buffer, kStoredText).text, expected) << input;
    EXPECT_EQ(Parse(expected, &buffer, kStoredText).text, expected);
  }
}

TEST(Json, DoublesSurviveTheirText) {
  std::mt19937_64 random(1);
  for (int i = 0; i < 2000; ++i) {
    const double value = i % 2 == 0 ? std::bit_cast<double>(random()) : (random() >> i % 64) / std::pow(10, i % 23);
    if (!std::isfinite(value)) continue;
    std::string text, buffer;
    AppendDouble(value, &text);
    ASSERT_EQ(Number::Of(text).real, value);
    ASSERT_EQ(Parse(text, &buffer).text, text);
  }
}

TEST(Json, FindsOnlyTheMembersOfTheObjectItself) {
  for (size_t padding = 0; padding < 130; ++padding) {
    const std::string text = R"([{"p":")" + std::string(padding, 'x') +
                             R"(,","in":[{"z":0,"a":1,"b":2}],"a\"":3,"ab":{},"a":4,"":5},{"z":0,"b":6}])";
    const Value object = *Value(text).At(0);
    uint32_t position = 0;
    EXPECT_EQ(object.Find("a", &position).value().text(), "4");
    EXPECT_EQ(position, 4u);
    EXPECT_EQ(object.Find("", &position).value().text(), "5");
    EXPECT_FALSE(object.Find("b", &position) || object.Find(",", &position) || object.At(3)->Find(",", &position));
  }
}

class RandomJson {
 public:
  explicit RandomJson(uint32_t seed) : random_(seed) {}

  uint32_t Below(size_t end) { return random_() % end; }
  std::string Text(size_t bytes) { return Text(static_cast<Type>(2 + Below(bytes < 8 ? 2 : 4)), bytes); }
  std::string Text(Type type, size_t bytes) {
    if (type == Type::kNumber) return std::to_string(Below(1000));
    std::string text(1, type == Type::kString ? '"' : type == Type::kArray ? '[' : '{');
    if (type == Type::kString) {
      const char* const parts[] = {"some words without escapes", "],{", "\\\"", "\\\\", "\\u0001", "\xe2\x82\xac"};
      while (text.size() < bytes) text += parts[Below(6)];
      return text + '"';
    }
    const size_t most = 1 + (Below(2) == 0 ? bytes / 2 : std::min<size_t>(bytes / 2, 10));
    do {
      if (type == Type::kObject)
        text.append("\"").append(Below(3000) == 0 ? 5000 : 0, 'n').append(std::to_string(++names_)).append("\":");
      text.append(Text(Below(most))).push_back(',');
    } while (text.size() < bytes);
    text.back() = type == Type::kArray ? ']' : '}';
    return text;
  }

  Edit EditOf(Value value, std::string* text) {
    Edit edit;
    while (value.is_container() && value.size() > 0 && Below(3) > 0) {
      value = *value.At(edit.location.emplace_back(Below(value.size())));
    }
    const size_t bytes = Below(Below(12) == 0 ? 20000 : 60);
    if (value.type() == Type::kNumber || (!edit.location.empty() && Below(5) == 0)) {
      edit.text = *text = Text(bytes);
    } else if (value.is_container() && value.size() > 0 && Below(2) == 0) {
      edit.kind = Edit::Kind::kErase;
      edit.position = Below(8) == 0 ? 0 : Below(value.size());
      const uint32_t most = value.size() - edit.position;
      edit.count = Below(6) > 0 ? 1 : Below(3) == 0 ? most : 1 + Below(most);
    } else {
      edit.kind = value.is_container() ? Edit::Kind::kInsert : Edit::Kind::kAppend;
      edit.position = value.type() == Type::kArray ? Below(value.size() + 1) : value.size();
      edit.text = *text = Text(value.type(), bytes);
    }
    return edit;
  }

 private:
  std::mt19937 random_;
  int names_ = 0;
};

void CheckNodes(const Link& link, std::set<Node*>* nodes) {
  if (link.node == nullptr) return;
  nodes->insert(link.node);
  Link fresh = link;
  Refresh(&fresh);
  ASSERT_TRUE(fresh.memory == link.memory && fresh.count == link.count && fresh.text_size == link.text_size &&
              fresh.label == link.label);
  if (link.node->kind == NodeKind::kObject) {
    ASSERT_LE(link.node->links()[1].count, link.count);
    uint32_t expected = 0, position = 0;
    ASSERT_TRUE(Value(link).ForEach([&](std::string_view name, const Value&) {
      return Value(link).Find(name, &position) && position == expected++;
    }));
  }
  for (const Link& child : link.node->links()) CheckNodes(child, nodes);
}

void CompareWithPlainText(uint32_t seed, int steps, size_t bytes) {
  SCOPED_TRACE(seed);
  RandomJson random(seed);
  std::string model = random.Text(seed % 2 == 0 ? Type::kArray : Type::kObject, bytes), text, buffer, snapshot_text;
  Draft document;
  SetDocument(document, model);
  std::optional<Draft> snapshot;
  for (int step = 0; step < steps; ++step) {
    const Edit edit = random.EditOf(document.root(), &text);
    const std::string word = EncodeEdit(edit);
    const std::string_view words[] = {word, edit.text};
    Effects()[kEditEffect].apply(document, ModuleWords(words));
    const TextChange change = ChangeOf(*Locate(Value(model), edit.location), edit, &buffer);
    model.replace(change.erased.data() - model.data(), change.erased.size(), change.inserted);
    ASSERT_TRUE(document.root().ToText() == model && document.root().text_size() == model.size())
        << step << " " << word;
    if (step % 50 != 0) continue;
    ASSERT_TRUE(!snapshot || snapshot->root().ToText() == snapshot_text);
    snapshot.reset();
    std::set<Node*> nodes;
    Link head = TreeOf(document.view());
    CheckNodes(head, &nodes);
    uint64_t cursor = 0, moved = 0;
    do {
      Relocator relocator(10, Relocator::Moves::kAll);
      cursor = Relocate(&head, cursor, &relocator);
      moved += relocator.hits() + relocator.misses();
    } while (cursor != 0);
    ASSERT_EQ(moved, nodes.size());
    if (head.node != nullptr) StoreTree(head, document.bytes().data());
    Draft rebuilt;
    RebuildByEffects(document.root(),
                     [&](size_t effect, ModuleWords logged) { Effects()[effect].apply(rebuilt, logged); });
    ASSERT_TRUE(rebuilt.root().ToText() == model);
    snapshot.emplace(document.view());
    snapshot_text = model;
  }
}

TEST(Json, TreesEqualPlainText) {
  for (uint32_t seed = 0; seed < 2; ++seed) CompareWithPlainText(seed, 120, 40'000);
}

TEST(Json, TreesEqualPlainTextWithManySeeds) {
  for (uint32_t seed = 2; seed < 24; ++seed) CompareWithPlainText(seed, 300, size_t{1000} << seed % 11);
}

TEST(Json, SmallChangesToASharedDocumentCopyFewNodes) {
  RandomJson random(1);
  for (const Type type : {Type::kString, Type::kArray, Type::kObject}) {
    Draft document;
    SetDocument(document, random.Text(type, 100'000));
    Draft snapshot(document.view());
    std::set<Node*> nodes;
    CheckNodes(TreeOf(snapshot.view()), &nodes);
    const size_t before = nodes.size();
    EditDocument(document, {type == Type::kString ? Edit::Kind::kAppend : Edit::Kind::kInsert,
                            {},
                            random.Text(type, 2),
                            document.root().size()});
    CheckNodes(TreeOf(document.view()), &nodes);
    EXPECT_LE(nodes.size() - before, 12u);
  }
}

TEST(Json, TheWorkOfASearchFollowsFromThePattern) {
  for (const char* cheap : {"", "(", "a{", "\\Q", R"(^\p{L}+$)", "^.{0,900}$", R"(\x{900})", "[a{900}]", R"(\w+@\w+)"})
    EXPECT_LT(Pattern(cheap).SearchWork(1000), 1000u) << cheap;
  for (const char* slow :
       {"a.{99}", "a.{99,}", "a.{1,99}", "^.*a.{99}", "((a|b){10}){10}", "a[[:alpha:]]{99}", R"(\Q[\E.{99})"})
    EXPECT_GT(Pattern(slow).SearchWork(1000), 10'000u) << slow;
}

TEST(Json, AnExpensivePathFailsBeforeItHasUsedTheWholeBudget) {
  std::string text = R"({"rows":[0)", conditions = "@=='x'";
  while (text.size() < 2'000'000) text.append(",\"").append(1000, 'a').append("\"");
  for (int i = 0; i < 2000; ++i) conditions += "||@=='x'";
  Draft document;
  SetDocument(document, text + "]}");
  WorkBudget budget(text.size(), /*time_limit=*/std::chrono::nanoseconds::max());
  Matches matches;
  EXPECT_EQ(Select(Path("$.rows[?" + conditions + "]"), document.root(), &budget, &matches), WorkBudget::kExceeded);
  EXPECT_TRUE(budget.Spend(3 * text.size()));
}

TEST(Json, RepeatedCheapPassesEndAtTheTimeLimit) {
  std::string text = "[\"\"", passes = "$[*";
  while (text.size() < 4'000'000) text.append(",[\"").append(4000, 'a').append("\"]");
  for (int i = 0; i < 100; ++i) passes += ",*";
  Draft document;
  SetDocument(document, text + "]");
  const std::string path = passes + "].none";
  Matches matches;
  WorkBudget patient(text.size(), std::chrono::hours(1)), hasty(text.size(), std::chrono::seconds(0));
  EXPECT_EQ(Select(Path(path), document.root(), &patient, &matches), "");
  EXPECT_EQ(Select(Path("$[*].none"), document.root(), &hasty, &matches), "");
  EXPECT_EQ(Select(Path(path), document.root(), &hasty, &matches), WorkBudget::kExceeded);
  EXPECT_TRUE(hasty.SpendUntimed(3 * text.size()));
}

TEST(Json, AnObjectOutlivesItsLabels) {
  const Link leaf = NewBlock(1, {R"("a":")", std::string(3000, 'x'), R"(",)"}, UINT32_MAX - 40);
  const Link links[] = {leaf, NewNameIndex({&leaf, 1})};
  Draft document;
  StoreTree(NewNode(NodeKind::kObject, links), document.Resize(kStoredTreeSize));
  RandomJson random(1);
  for (uint32_t size = 1; size < 80; ++size)
    EditDocument(document, {Edit::Kind::kInsert, {}, random.Text(Type::kObject, 1), size});
  std::set<Node*> nodes;
  CheckNodes(TreeOf(document.view()), &nodes);
  EXPECT_EQ(LeafAt(TreeOf(document.view()).node->links()[0], 0).label, 0u);
}

}  // namespace
}  // namespace skein::storage::json
