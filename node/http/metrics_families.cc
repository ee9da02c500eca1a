#include "node/http/metrics_families.h"

#include <cstdio>

#include "node/util/valid_utf8.h"

namespace skein::node {
namespace {

constexpr const char* kKindNames[] = {"gauge", "counter", "summary", "histogram"};

std::string Escaped(std::string_view text) {
  std::string out;
  for (const char c : ValidUtf8(text)) {
    if (c == '\n') {
      out += "\\n";
    } else {
      if (c == '\\' || c == '"') out += '\\';
      out += c;
    }
  }
  return out;
}

}  // namespace

std::string MetricFamilies::Number(double value) {
  // Whole numbers stay whole: counters of bytes have more digits than the short form of a fraction.
  constexpr double kWhole = 9007199254740992;
  if (value < kWhole && value > -kWhole && value == static_cast<double>(static_cast<int64_t>(value))) {
    return std::to_string(static_cast<int64_t>(value));
  }
  // One digit more would show what binary fractions are off.
  char text[40];
  std::snprintf(text, sizeof(text), "%.15g", value);
  return text;
}

void MetricFamilies::Add(std::string_view name, MetricKind kind, std::string_view help, double value,
                         const Labels& labels, std::string_view suffix) {
  auto it = families_.find(name);
  if (it == families_.end()) it = families_.emplace(name, Family{kind, std::string(help), {}}).first;
  std::string out;
  out.append(name).append(suffix);
  char open = '{';
  for (const auto& [label, text] : labels) {
    out += std::exchange(open, ',');
    out.append(label).append("=\"").append(Escaped(text)) += '"';
  }
  out.append(labels.empty() ? " " : "} ");
  if (series_.insert(out).second) it->second.samples.append(out).append(Number(value)) += '\n';
}

std::string MetricFamilies::Text() const {
  std::string out;
  for (const auto& [name, family] : families_) {
    out.append("# HELP ").append(name).append(" ").append(family.help);
    out.append("\n# TYPE ").append(name).append(" ").append(kKindNames[static_cast<size_t>(family.kind)]);
    out.append("\n").append(family.samples);
  }
  return out;
}

}  // namespace skein::node
