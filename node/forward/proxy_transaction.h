// The commands that a client of proxy-port has sent since MULTI. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_PROXY_TRANSACTION_H_
#define SKEIN_NODE_FORWARD_PROXY_TRANSACTION_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_set.h"
#include "node/forward/command_list.h"
#include "node/forward/request_queue.h"

namespace skein::node {

// Tells whether the slots that have been added are none, one or several.
struct SlotSpan {
  bool empty() const { return first == storage::kNoSlot && !several; }
  // kNoSlot changes nothing.
  SlotSpan With(uint16_t slot) const {
    if (first == storage::kNoSlot) return {slot, several};
    return {first, several || (slot != storage::kNoSlot && slot != first)};
  }
  SlotSpan With(const ListedCommand& command) const {
    return command.split ? SlotSpan{first, true} : With(command.slot);
  }

  uint16_t first = storage::kNoSlot;
  bool several = false;
};

struct ProxyTransaction {
  // `multi_text`: the command as the client has sent it.
  ProxyTransaction(ClientSession* session, std::string_view multi_text, SlotSpan watched)
      : multi(multi_text), list(session, multi_text), slots(watched), db(session->st.db) {}

  // Whether a command in the list may change one of the keys of this split command.
  bool MayChangeKeysOf(const CommandSpec& spec, Args argv);
  // Adds the only part of a transaction on one slot, and submits it.
  void Submit(std::string_view exec, bool watched, ClientSession& s, RequestQueue* queue);

  const std::string multi;
  CommandList list;
  SlotSpan slots;        // of the commands and the watched keys
  SlotSpan staying;      // of the commands that cannot be prepared
  uint32_t db;           // the database in which the next command will run
  bool selects = false;  // the transaction contains a SELECT
  bool broken = false;   // a command was refused

 private:
  // What the first `examined_` commands may change. Only MayChangeKeysOf brings this up to date.
  size_t examined_ = 0;
  absl::flat_hash_set<size_t> written_;  // hashes of keys
  bool writes_any_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_PROXY_TRANSACTION_H_
