// The commands that a client of proxy-port has sent since MULTI, grouped by slot. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_PROXY_TRANSACTION_H_
#define SKEIN_NODE_FORWARD_PROXY_TRANSACTION_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "node/forward/request_queue.h"

namespace skein::node {

class ProxyTransaction {
 public:
  // `multi`: the command as the client has sent it. `watched_slot` may be kNoSlot.
  ProxyTransaction(ClientSession* session, std::string_view multi, uint16_t watched_slot)
      : db(session->st.db), s_(*session), multi_(multi), watched_slot_(watched_slot) {}

  // Whether the transaction would still use a single slot after a command on `slot` is added.
  bool Fits(uint16_t slot) const;
  bool is_split() const { return groups_.size() > 1; }
  // The slot whose owner publishes first, or kNoSlot.
  uint16_t FirstPublishingSlot() const;
  size_t memory() const { return memory_; }

  // A command without keys has kNoSlot, and runs with the previous one. `script` may be null.
  void Add(uint16_t slot, std::string_view text, bool write, std::shared_ptr<Script> script);
  // Like Add, for a command that may run PUBLISH. The groups that contain such a command run in order.
  void AddPublishing(uint16_t slot, std::string_view text, std::shared_ptr<Script> script);
  void AddSplit(Args argv, size_t arguments_per_key, Merge merge, bool write);
  // Adds a part for each slot, and submits them.
  void Submit(std::string_view exec, RequestQueue* queue);

  uint32_t db;           // the database in which the next command will run
  bool selects = false;  // the transaction contains a SELECT
  bool broken = false;   // a command was refused

 private:
  struct Group {
    uint16_t slot = storage::kNoSlot;
    uint32_t commands = 0;
    bool write = false, publishes = false;
    Buffer text;
    std::vector<std::shared_ptr<Script>> scripts;
  };

  uint16_t SlotOf(const Group& group) const;
  uint32_t GroupFor(uint16_t slot);
  uint32_t Append(uint16_t slot, std::string_view text, bool write);

  ClientSession& s_;  // the session is dropped if the system has no memory for a command
  const std::string multi_;
  const uint16_t watched_slot_;
  std::vector<Group> groups_;
  absl::flat_hash_map<uint16_t, uint32_t> by_slot_;  // the index of each group except the first
  uint32_t last_ = 0, last_publishing_ = 0;
  ReplyPlan plan_;
  size_t memory_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_PROXY_TRANSACTION_H_
