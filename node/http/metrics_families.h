// Samples in the text format of Prometheus, by family.
#ifndef SKEIN_NODE_HTTP_METRICS_FAMILIES_H_
#define SKEIN_NODE_HTTP_METRICS_FAMILIES_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace skein::node {

enum class MetricKind : uint8_t { kGauge, kCounter, kSummary, kHistogram };

class MetricFamilies {
 public:
  using Label = std::pair<std::string_view, std::string_view>;
  using Labels = std::vector<Label>;

  // The help of a name is that of its first sample. `suffix`: "_sum", "_count" or "_bucket" where the kind has them.
  // Label values may be any bytes. Only the first sample of a series is kept.
  void Add(std::string_view name, MetricKind kind, std::string_view help, double value, const Labels& labels = {},
           std::string_view suffix = "");
  std::string Text() const;

  // Formats integers exactly, and other values with 15 significant digits.
  static std::string Number(double value);

 private:
  struct Family {
    MetricKind kind;
    std::string help, samples;
  };
  std::map<std::string, Family, std::less<>> families_;  // sorted by name, so that scrapes can be compared
  std::set<std::string> series_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_METRICS_FAMILIES_H_
