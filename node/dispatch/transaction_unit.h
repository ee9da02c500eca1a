// The commands of a transaction that a shard runs at once, as the words of one EXEC: so they travel between loops like
// any other command.
#ifndef SKEIN_NODE_DISPATCH_TRANSACTION_UNIT_H_
#define SKEIN_NODE_DISPATCH_TRANSACTION_UNIT_H_

#include <cstdint>
#include <cstring>
#include <string_view>
#include <vector>

#include "glog/logging.h"
#include "node/api/call.h"
#include "node/api/command.h"

namespace skein::node {

// Reads it. Within one process only: it names commands by their rows.
class TransactionUnit {
 public:
  struct Head {
    uint32_t commands;
    bool watches;   // the client watches keys of this shard: it runs only if none has changed
    bool in_parts;  // the reply is the size and the bytes of each command's reply, not an array
  };
  struct Command {
    const CommandSpec* spec;
    uint32_t db;
    uint8_t resp;
    bool no_touch;
    Args argv;
    uint32_t key;   // argument index of its only key; 0: not that simple
    uint16_t slot;  // of that key
  };

  // The words of EXEC: its name, the head, and before the words of each command what is to be known of it.
  explicit TransactionUnit(Args words) : words_(words) { std::memcpy(&head_, words[1].data(), sizeof(head_)); }
  const Head& head() const { return head_; }
  template <typename F>
  void ForEach(F&& fn) const {
    size_t at = 2;
    for (uint32_t i = 0; i < head_.commands; ++i) {
      Entry entry;
      std::memcpy(static_cast<void*>(&entry), words_[at].data(), sizeof(entry));
      fn(Command{entry.spec, entry.db, entry.resp, entry.no_touch, words_.subspan(at + 1, entry.argc), entry.key,
                 entry.slot});
      at += 1 + entry.argc;
    }
  }

 private:
  friend class TransactionUnitWriter;
  struct Entry {
    const CommandSpec* spec;
    uint32_t db;
    uint32_t argc;
    uint32_t key;
    uint16_t slot;
    uint8_t resp;
    bool no_touch;
  };
  const Args words_;
  Head head_;
};

// Makes one of at most so many commands and words. The words that it is given live as long as it.
class TransactionUnitWriter {
 public:
  TransactionUnitWriter(size_t commands, size_t words) {
    entries_.reserve(commands);
    words_.reserve(2 + commands + words);
    words_ = {"EXEC", {reinterpret_cast<const char*>(&head_), sizeof(head_)}};
  }
  TransactionUnitWriter(const TransactionUnitWriter&) = delete;
  TransactionUnitWriter& operator=(const TransactionUnitWriter&) = delete;

  void Add(const TransactionUnit::Command& c) {
    DCHECK_LT(entries_.size(), entries_.capacity());
    entries_.push_back({c.spec, c.db, static_cast<uint32_t>(c.argv.size()), c.key, c.slot, c.resp, c.no_touch});
    words_.emplace_back(reinterpret_cast<const char*>(&entries_.back()), sizeof(entries_.back()));
    words_.insert(words_.end(), c.argv.begin(), c.argv.end());
  }
  uint32_t size() const { return static_cast<uint32_t>(entries_.size()); }
  // Views of this.
  Args Words(bool watches, bool in_parts) {
    head_ = {size(), watches, in_parts};
    return words_;
  }

 private:
  TransactionUnit::Head head_{};
  std::vector<TransactionUnit::Entry> entries_;
  std::vector<std::string_view> words_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_TRANSACTION_UNIT_H_
