#include "storage/search/reply/sink.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "fmt/format.h"

namespace skein::storage::search::reply {

void Sink::Double(double number) { has_maps() ? Resp3Double(number) : Bulk(fmt::format("{}", number)); }

void Sink::Text(std::string_view text) {
  std::all_of(text.begin(), text.end(), absl::ascii_isprint) ? SimpleString(text) : Bulk(text);
}

}  // namespace skein::storage::search::reply
