// Sends any words to any command. Each must answer with exactly one well-formed reply, and the log must reproduce the
// data. In cluster mode, a command must touch only the slot that it was routed for.
//
// Each line of an input is a command in lower case, with its arguments separated by spaces (see also FinishPayload).
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "glog/logging.h"
#include "node/api/command.h"
#include "node/api/confine.h"
#include "node/commands/harness.h"
#include "node/commands/table.h"
#include "storage/rdb/crc64.h"
#include "storage/shard/shard_testing.h"

namespace skein::node {
namespace {

// Takes one reply off the front; false if it is none.
bool TakeReply(std::string_view* in, int depth) {
  const size_t end = in->find("\r\n");
  if (depth > 16 || in->empty() || end == std::string_view::npos) return false;
  const char type = (*in)[0];
  const std::string text(in->substr(1, end - 1));
  in->remove_prefix(end + 2);
  if (type == '+' || type == '-' || type == ':' || type == '_' || type == ',' || type == '#') return true;
  const int64_t n = std::strtoll(text.c_str(), nullptr, 10);
  if (type == '$') {
    if (n < 0) return true;
    const auto size = static_cast<size_t>(n);
    if (in->size() < size + 2 || in->substr(size, 2) != "\r\n") return false;
    in->remove_prefix(size + 2);
    return true;
  }
  if (type != '*' && type != '%' && type != '~') return false;
  for (int64_t i = 0; i < (type == '%' ? 2 * n : n); ++i) {
    if (!TakeReply(in, depth + 1)) return false;
  }
  return true;
}

// A word "!bytes" becomes the bytes with the end of a DUMP payload, which chance does not find.
void FinishPayload(std::string* word) {
  if (!word->starts_with('!')) return;
  word->erase(0, 1);
  word->append("\x0a\0", 2);
  const uint64_t crc = storage::RdbCrc64(0, *word);
  word->append(reinterpret_cast<const char*>(&crc), sizeof(crc));
}

std::vector<std::vector<std::string>> AllNames() {
  std::vector<std::vector<std::string>> names;
  for (const CommandSpec* spec : AllCommands()) {
    // WAIT and WAITAOF need a session and its loop.
    if (std::string_view(spec->name).starts_with("wait")) continue;
    names.push_back({spec->name});
    for (const CommandSpec& sub : spec->subcommands) names.push_back({spec->name, sub.name});
  }
  return names;
}

// A word that is no command selects one by its checksum, so that mutations reach all commands.
std::vector<std::string> CommandFor(std::string_view word) {
  static const auto* const names = new auto(AllNames());
  const auto named = std::ranges::find_if(*names, [word](const auto& name) { return name.front() == word; });
  return named != names->end() ? *named : (*names)[storage::RdbCrc64(0, word) % names->size()];
}

}  // namespace
}  // namespace skein::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace skein;  // NOLINT: a program of its own
  std::string_view in(reinterpret_cast<const char*>(data), size);
  if (in.size() > 4096) return 0;
  node::Harness h(1, /*cluster=*/size % 4 >= 2);
  storage::Shard replayed(storage::ShardOptions{}, nullptr);
  h.config.proto_max_bulk_len = 1 << 16;
  h.config.maxmemory = 1 << 20;  // limits Bloom filters
  h.resp = size % 2 == 0 ? 2 : 3;
  while (!in.empty()) {
    const std::string_view line = in.substr(0, in.find('\n'));
    in.remove_prefix(std::min(in.size(), line.size() + 1));
    if (line.empty()) continue;
    const std::string_view name = line.substr(0, line.find(' '));
    std::vector<std::string> words = node::CommandFor(name);
    for (size_t at = name.size() + 1; at <= line.size();) {
      const size_t end = std::min(line.find(' ', at), line.size());
      words.emplace_back(line.substr(at, end - at));
      node::FinishPayload(&words.back());
      at = end + 1;
    }
    h.now_ms += static_cast<unsigned char>(line[0]);
    const std::string reply = h.Run(words);
    std::string_view rest = reply;
    CHECK(node::TakeReply(&rest, 0) && rest.empty()) << node::Escape(reply);
    // Only the keys that a pattern of SORT forms are unknown to routing.
    const bool pattern = words[0].starts_with("sort") && line.find('*') != std::string_view::npos;
    CHECK(pattern || !reply.starts_with(std::string("-") + node::kOutsideRoutedSlot)) << words[0] << node::Escape(line);
    for (const auto& record : h.log(0).records) {
      CHECK(replayed.ApplyRecord(record.db, record.time, record.body).ok()) << node::Escape(record.body);
    }
    h.log(0).records.clear();
  }
  CHECK(storage::PictureOf(replayed) == storage::PictureOf(h.shard(0)));
  return 0;
}
