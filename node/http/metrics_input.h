// Parsers for INFO output: "field:value" lines, whose values may be lists of pairs.
#ifndef SKEIN_NODE_HTTP_METRICS_INPUT_H_
#define SKEIN_NODE_HTTP_METRICS_INPUT_H_

#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"

namespace skein::node {

// Parses "key=value,key=value". Items without '=' are skipped.
class InfoPairs {
 public:
  explicit InfoPairs(std::string_view text) {
    for (const std::string_view pair : Split(text, ',')) {
      const size_t equals = pair.find('=');
      if (equals != std::string_view::npos) pairs_.emplace_back(pair.substr(0, equals), pair.substr(equals + 1));
    }
  }
  std::string_view Text(std::string_view key) const {
    for (const auto& [name, value] : pairs_) {
      if (name == key) return value;
    }
    return {};
  }
  // 0 if there is none.
  double Number(std::string_view key) const { return ToNumber(Text(key)).value_or(0); }

  static std::vector<std::string_view> Split(std::string_view text, char by) {
    std::vector<std::string_view> parts;
    while (true) {
      const size_t end = text.find(by);
      parts.push_back(text.substr(0, end));
      if (end == std::string_view::npos) return parts;
      text.remove_prefix(end + 1);
    }
  }
  // Parses a number. Status words become 1 (ok, up) or 0 (err, fail, down).
  static std::optional<double> ToNumber(std::string_view text) {
    if (text == "ok" || text == "up") return 1;
    if (text == "err" || text == "fail" || text == "down") return 0;
    double value;
    if (!absl::SimpleAtod(absl::string_view(text.data(), text.size()), &value)) return std::nullopt;
    return value;
  }

 private:
  std::vector<std::pair<std::string_view, std::string_view>> pairs_;
};

// The "field:value" lines of INFO, accessible by name and in order.
class InfoFields {
 public:
  explicit InfoFields(std::string_view text) {
    for (std::string_view line : InfoPairs::Split(text, '\n')) {
      if (line.ends_with('\r')) line.remove_suffix(1);
      const size_t colon = line.find(':');
      if (line.starts_with('#') || colon == std::string_view::npos) continue;
      all_.emplace_back(line.substr(0, colon), line.substr(colon + 1));
      by_name_.insert(all_.back());
    }
  }
  std::string_view operator[](std::string_view field) const {
    const auto found = by_name_.find(field);
    return found == by_name_.end() ? std::string_view() : found->second;
  }
  const std::vector<std::pair<std::string_view, std::string_view>>& all() const { return all_; }

 private:
  std::vector<std::pair<std::string_view, std::string_view>> all_;
  std::map<std::string_view, std::string_view> by_name_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_METRICS_INPUT_H_
