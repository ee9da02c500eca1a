// The commands of one atomic operation, divided into pieces that each use one slot, and the replies of these pieces.
// Pure.
#ifndef SKEIN_NODE_FORWARD_OPERATION_H_
#define SKEIN_NODE_FORWARD_OPERATION_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "bus/api/topology.h"
#include "node/forward/command_list.h"
#include "node/forward/reply_plan.h"

namespace skein::node {

class Operation {
 public:
  struct Piece {
    const ListedCommand* command;
    uint16_t slot;      // kNoSlot: any node can run it
    size_t begin, end;  // the range of its head and its arguments in `words_`
    std::string_view reply = {};
    bus::NodeIndex node = bus::kNobody;  // if CoverShards has chosen one
  };

  // `commands` belong to `list`, which must outlive this object. `pipelined`: they are not a client's transaction.
  Operation(const CommandList& list, std::span<const ListedCommand> commands, bool pipelined);

  // Whether it is one command on all keys, such as DBSIZE. It then gets its pieces from CoverShards, one for each
  // owner, and one for each node whose ID is in `others`. That returns the IDs of those nodes.
  bool covers_shards() const { return commands_.size() == 1 && commands_.front().spec->scope == Scope::kAllShards; }
  std::string CoverShards(const bus::Topology& topology, std::string_view others);

  std::span<Piece> pieces() { return pieces_; }
  // The piece as PartRequest::words has it.
  Args WordsOf(const Piece& piece) const { return Args(words_).subspan(piece.begin, piece.end - piece.begin); }
  size_t size() const { return commands_.size(); }
  // Whether running it twice is harmless, and it uses only the slots of its keys.
  bool only_reads() const { return only_reads_; }
  // Whether it has a write command.
  bool writes() const { return writes_; }

  // ---- Conditions
  // Consumes an owner's array of the conditions that have failed.
  void TakeFailures(std::string_view* reply);
  void ForgetFailures() { failures_.clear(); }
  // See PartRequest::skipped.
  std::string Skipped() const;

  // Writes the reply of each command. All pieces must have theirs.
  void WriteReplies(ReplyWriter* out) const;

 private:
  uint32_t AddPiece(const ListedCommand& command, uint16_t slot, Args argv);
  uint32_t ConditionOf(const ListedCommand& command) const {
    return command.conditional ? static_cast<uint32_t>(&command - commands_.data()) + 1 : 0;
  }

  const std::span<const ListedCommand> commands_;
  const bool pipelined_;
  std::vector<ReplyPlan::Command> merges_;  // for each command; its parts are pieces
  std::vector<Piece> pieces_;
  std::vector<std::string_view> words_;
  std::deque<std::string> own_words_;         // the words that are not in the list
  std::map<uint32_t, std::string> failures_;  // the reply of each condition that has failed
  bool only_reads_ = true, writes_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_OPERATION_H_
