#include "storage/rdb/redis_index.h"

#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <utility>

#include "absl/strings/ascii.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "storage/modules/json/path.h"

namespace skein::storage {
namespace {

// Writes the arguments of FT.CREATE, and notes in the index what search::ParseCreate would refuse.
// storage/search/schema/redis_index_fuzz.cc checks that the two agree.
class RedisIndexTranslator {
 public:
  explicit RedisIndexTranslator(RedisIndex* index) : index_(*index) {}

  std::vector<std::string> Translate() && {
    Require(!index_.name.empty(), "an empty name");
    Require(index_.key_type == "HASH" || index_.key_type == "JSON", "its type of keys");
    Require(index_.language != "chinese", "LANGUAGE chinese");
    Put({index_.name, "ON", index_.key_type});
    if (index_.prefixes.empty()) index_.prefixes.emplace_back();
    PutList("PREFIX", index_.prefixes, 1024);
    Put({"LANGUAGE", index_.language});
    PutDecimal("SCORE", index_.score, 1);
    if (index_.stop_words) {
      const std::set<std::string> sorted(index_.stop_words->begin(), index_.stop_words->end());
      PutList("STOPWORDS", {sorted.begin(), sorted.end()}, 4096);
    }
    Put({"SCHEMA"});
    Require(!index_.fields.empty() && index_.fields.size() <= 1024, "its number of fields");
    for (const RedisIndex::Field& field : index_.fields) PutField(field);
    Require(bytes_ <= size_t{256} << 10, "a definition above 256 KiB");
    return std::move(words_);
  }

 private:
  void Require(bool holds, std::string_view feature) {
    if (!holds) index_.unsupported.emplace(feature);
  }

  void Put(std::initializer_list<std::string_view> words) {
    for (const std::string_view word : words) {
      Require(word.size() <= 1024, "an argument above 1024 bytes");
      bytes_ += words_.emplace_back(word).size();
    }
  }

  void PutInteger(std::string_view option, uint64_t number, uint64_t least, uint64_t most) {
    Require(number >= least && number <= most, fmt::format("{} {}", option, number));
    Put({option, std::to_string(number)});
  }

  void PutDecimal(std::string_view option, double number, double most) {
    char buffer[32];
    const std::string_view text(buffer, std::to_chars(buffer, buffer + sizeof(buffer), number == 0 ? 0 : number).ptr);
    Require(number >= 0 && number <= most, fmt::format("{} {}", option, text));
    Put({option, text});
  }

  void PutList(std::string_view option, const std::vector<std::string>& list, uint64_t most) {
    PutInteger(option, list.size(), 0, most);
    for (const std::string& word : list) Put({word});
  }

  void PutVector(const RedisIndex::Vector& vector) {
    const bool graph = vector.algorithm == "HNSW";
    Require(graph || vector.algorithm == "FLAT", vector.algorithm);
    Put({vector.algorithm, graph ? "14" : "6", "TYPE", vector.type});
    PutInteger("DIM", vector.dimension, 1, 32768);
    Put({"DISTANCE_METRIC", vector.metric});
    if (!graph) return;
    PutInteger("M", vector.m, 2, 512);
    PutInteger("EF_CONSTRUCTION", vector.ef_construction, 1, 4096);
    PutInteger("EF_RUNTIME", vector.ef_runtime, 1, UINT32_MAX);
    PutDecimal("EPSILON", vector.epsilon, 1'000'000);
  }

  static bool AppliesTo(std::string_view flag, std::string_view type) {
    if (flag == "NOSTEM") return type == "TEXT";
    if (flag == "CASESENSITIVE") return type == "TAG";
    if (flag == "WITHSUFFIXTRIE" || flag == "INDEXEMPTY") return type == "TEXT" || type == "TAG";
    return flag == "INDEXMISSING" || type != "VECTOR";
  }

  void PutField(const RedisIndex::Field& field) {
    Require(!field.name.empty() && !field.identifier.empty(), "an empty name");
    Require(absl::AsciiStrToUpper(field.name) != "AS", "a field named AS");
    Require(names_.insert(field.name).second, "two fields of the same name");
    Require(index_.key_type != "JSON" || json::Path(field.identifier).error().empty(), "one of its JSON paths");
    Require(!field.flags.contains("NOINDEX") || !field.flags.contains("INDEXMISSING"), "NOINDEX with INDEXMISSING");
    Put({field.identifier, "AS", field.name, field.type});
    if (field.type == "TEXT") {
      PutDecimal("WEIGHT", field.weight, 10000);
    } else if (field.type == "VECTOR") {
      PutVector(field.vector);
    } else if (field.type != "TAG") {
      Require(field.type == "NUMERIC" || field.type == "GEO", field.type);
    } else if (index_.key_type == "HASH" || !field.separator.empty()) {
      Require(field.separator.size() == 1, "its SEPARATOR");
      Put({"SEPARATOR", field.separator});
    }
    for (const std::string_view flag : kRedisFieldFlags) {
      if (field.flags.contains(flag) && AppliesTo(flag, field.type)) Put({flag});
    }
  }

  RedisIndex& index_;
  std::vector<std::string> words_;
  std::set<std::string_view> names_;
  size_t bytes_ = 0;
};

}  // namespace

void RedisIndexes::Add(RedisIndex index) {
  std::vector<std::string> arguments = RedisIndexTranslator(&index).Translate();
  std::ranges::sort(index.aliases);
  if (index.unsupported.empty()) return PutIndexDefinition({std::move(arguments), std::move(index.aliases)}, &usable);
  left_out[index.name] = fmt::format("Skein does not support {}", fmt::join(index.unsupported, ", "));
}

RedisIndexCommand ClassifyRedisIndexCommand(std::string_view name) {
  using enum RedisIndexCommand;
  static constexpr std::pair<std::string_view, RedisIndexCommand> kCommands[] = {{"ft.create", kCreate},
                                                                                 {"ft._createifnx", kCreate},
                                                                                 {"ft.alter", kAlter},
                                                                                 {"ft._alterifnx", kAlter},
                                                                                 {"ft.dropindex", kDrop},
                                                                                 {"ft._dropindexifx", kDrop},
                                                                                 {"ft.drop", kDrop},
                                                                                 {"ft._dropifx", kDrop},
                                                                                 {"ft.aliasadd", kSetAlias},
                                                                                 {"ft._aliasaddifnx", kSetAlias},
                                                                                 {"ft.aliasdel", kDeleteAlias},
                                                                                 {"ft._aliasdelifx", kDeleteAlias},
                                                                                 {"ft.aliasupdate", kSetAlias},
                                                                                 {"ft.synupdate", kAddSynonyms}};
  if (name.starts_with('_')) name.remove_prefix(1);
  if (name.size() < 3 || name[2] != '.') return kNone;
  for (const auto& [known, command] : kCommands) {
    if (std::ranges::equal(name, known, [](char a, char b) { return absl::ascii_tolower(a) == b; })) return command;
  }
  return kNone;
}

}  // namespace skein::storage
