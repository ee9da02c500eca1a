#include "node/forward/proxy_transaction.h"

#include <functional>
#include <utility>
#include <vector>

namespace skein::node {

bool ProxyTransaction::MayChangeKeysOf(const CommandSpec& spec, Args argv) {
  const std::hash<std::string_view> hash;
  std::vector<std::string_view> words;
  for (; examined_ < list.commands().size(); ++examined_) {
    const ListedCommand& command = list.commands()[examined_];
    if (!command.write || command.spec->scope == Scope::kSession) continue;
    words.clear();
    list.AppendWords(command, &words);
    writes_any_ = writes_any_ || RunsScript(*command.spec);
    ForEachKey(*command.spec, words, [&](uint32_t key, uint32_t) { written_.insert(hash(words[key])); });
  }
  bool changes = writes_any_;
  ForEachKey(spec, argv, [&](uint32_t key, uint32_t) { changes = changes || written_.contains(hash(argv[key])); });
  return changes;
}

void ProxyTransaction::Submit(std::string_view exec, bool watched, ClientSession& s, RequestQueue* queue) {
  Buffer text = list.TakeText();
  s.Append(&text, exec);
  RequestPart& part = queue->AddPart(std::move(text));
  part.kind = watched ? RequestPart::Kind::kWatched : RequestPart::Kind::kSlot;
  part.slot = slots.With(0).first;
  part.preamble = static_cast<uint32_t>(list.commands().size()) + 1;
  for (const ListedCommand& command : list.commands()) {
    part.publishes |= command.publishes;
    part.write |= command.write;
    if (command.script != nullptr && (part.scripts.empty() || part.scripts.back() != command.script))
      part.scripts.push_back(command.script);
  }
  queue->Submit();
}

}  // namespace skein::node
