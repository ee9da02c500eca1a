#include "storage/search/reply/excerpt.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "storage/search/text/word_splitter.h"

namespace skein::storage::search::reply {
namespace {

bool AppliesTo(const auto& option, FieldId field) {
  return option.has_value() && (option->fields.empty() || std::ranges::count(option->fields, field) != 0);
}

struct TextWord {
  std::string text;
  Stems stems;
  size_t begin, end;
  bool is_stop_word, is_ideograph;
  bool found = false;
  bool continues = false;  // It is in one phrase with the previous word.
};

class WordFinder {
 public:
  WordFinder(FieldId field, std::vector<TextWord>& words, QueryBudget& budget) : field_(field), budget_(budget) {
    TextWord* skipped = nullptr;
    for (TextWord& word : words) {
      if (word.is_stop_word) {
        skipped = &word;
        continue;
      }
      // As in the index, stop words between two ideographs are a gap.
      if (skipped != nullptr && !skipped->is_ideograph && word.is_ideograph && !words_.empty() &&
          words_.back()->is_ideograph) {
        skipped->text = kGapWord;
        words_.push_back(skipped);
      }
      skipped = nullptr;
      words_.push_back(&word);
    }
  }

  // Marks the words that the query asks for. Those of a phrase count only where the whole phrase is.
  void Mark(const QueryNode& node) {
    if (node.kind == QueryNode::Kind::kNot) return;
    std::vector<const QueryNode*> phrase;
    if (node.kind == QueryNode::Kind::kText) phrase.push_back(&node);
    const auto is_word = [](const auto& child) { return child->kind == QueryNode::Kind::kText; };
    if (node.kind == QueryNode::Kind::kAnd && node.in_order && node.slop == 0u &&
        std::ranges::all_of(node.children, is_word)) {
      for (const auto& child : node.children) phrase.push_back(child.get());
    }
    if (phrase.empty()) {
      for (const auto& child : node.children) Mark(*child);
      return;
    }
    for (size_t first = 0; first + phrase.size() <= words_.size() && budget_.ok(); ++first) {
      size_t length = 0;
      while (length < phrase.size() && Matches(*phrase[length], *words_[first + length])) ++length;
      for (size_t i = 0; i < length && length == phrase.size(); ++i) {
        words_[first + i]->found = true;
        words_[first + i]->continues |= i > 0;
      }
    }
  }

 private:
  bool Matches(const QueryNode& node, const TextWord& word) const {
    if (!budget_.Spend(1) || !node.text_fields[field_]) return false;
    const TermPattern& pattern = node.patterns.front();
    if (pattern.kind == TermPattern::Kind::kExact) {
      const auto is_of_word = [&word](const std::string& stem) {
        return stem == word.text || stem == word.stems.plain || stem == word.stems.accented;
      };
      return pattern.text == word.text || (!word.stems.plain.empty() && std::ranges::any_of(node.stems, is_of_word));
    }
    bool matches = false;
    const auto dictionary_of_one = [&word](std::string_view first, TermVisitor visit) {
      if (word.text >= first) visit(word.text, 0);
    };
    ExpandPattern(pattern, dictionary_of_one, budget_,
                  [&matches](std::string_view, TermId) { return !(matches = true); });
    return matches;
  }

  const FieldId field_;
  QueryBudget& budget_;
  std::vector<TextWord*> words_;  // without stop words
};

// Returns the runs of words with the most matches, in the order of the text. Without a match, that is its beginning.
std::vector<std::span<const TextWord>> BestFragments(std::span<const TextWord> words, const Summarizing& summarize) {
  std::vector<std::span<const TextWord>> fragments;
  for (size_t i = 0, end = 0; i < words.size(); i = std::max(i + 1, end)) {
    if (!words[i].found) continue;
    const size_t latest = words.size() - std::min(words.size(), summarize.words);
    const size_t first = std::max(end, std::min(latest, i - std::min(i, (summarize.words - 1) / 2)));
    end = std::min(words.size(), first + summarize.words);
    fragments.push_back(words.subspan(first, end - first));
  }
  if (fragments.empty()) return {words.first(std::min(words.size(), summarize.words))};
  std::ranges::stable_sort(fragments, std::greater(),
                           [](auto run) { return std::ranges::count_if(run, &TextWord::found); });
  fragments.resize(std::min(fragments.size(), summarize.fragments));
  std::ranges::sort(fragments, {}, [](auto run) { return run.front().begin; });
  return fragments;
}

}  // namespace

bool IsExcerpted(const Definition& definition, const SearchRequest& request, FieldId field) {
  return definition.fields[field].type == FieldType::kText &&
         (AppliesTo(request.highlight, field) || AppliesTo(request.summarize, field));
}

std::string ExcerptOf(std::string_view text, Language language, const Definition& definition,
                      const SearchRequest& request, FieldId field, QueryBudget& budget, QueryMemory& memory) {
  std::vector<TextWord> words;
  QueryMemory word_memory(budget);
  ForEachWord(text, definition.spelling(), [&](const Word& word) {
    if (!word_memory.Add(2 * (sizeof(TextWord) + word.text.size())) || !budget.Spend(1)) return;
    Stems stems = definition.fields[field].no_stem ? Stems() : Stems::Of(word.text, word.accented, language);
    words.push_back({std::string(word.text), std::move(stems), word.begin, word.end,
                     definition.stop_words.Contains(word.accented, definition.accents),
                     word.kind == Word::Kind::kCharacter});
  });
  if (words.empty()) return std::string(text);
  WordFinder(field, words, budget).Mark(*request.query.root);

  std::string excerpt;
  const auto append = [&](std::string_view part) {
    if (memory.Add(part.size())) excerpt += part;
  };
  const bool highlights = AppliesTo(request.highlight, field);
  const auto append_run = [&](std::span<const TextWord> run, size_t at, size_t end) {
    for (size_t i = 0; i < run.size() && highlights; ++i) {
      if (!run[i].found) continue;
      const size_t begin = run[i].begin;
      while (i + 1 < run.size() && run[i + 1].continues) ++i;
      append(text.substr(at, begin - at));
      append(request.highlight->open);
      append(text.substr(begin, (at = run[i].end) - begin));
      append(request.highlight->close);
    }
    append(text.substr(at, end - at));
  };
  if (!AppliesTo(request.summarize, field)) {
    append_run(words, 0, text.size());
    return excerpt;
  }
  for (const std::span<const TextWord> run : BestFragments(words, *request.summarize)) {
    append_run(run, run.front().begin, run.back().end);
    append(request.summarize->separator);
  }
  return excerpt;
}

}  // namespace skein::storage::search::reply
