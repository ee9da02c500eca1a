// The requests with which a node runs the parts of an operation that spans shards, and the beginnings of their replies
// (node/forward/TRANSACTIONS.md). Pure.
#ifndef SKEIN_NODE_DISPATCH_PART_REQUEST_H_
#define SKEIN_NODE_DISPATCH_PART_REQUEST_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bus/api/topology.h"
#include "node/api/call.h"

namespace skein::node {

// Only a channel of a proxy link accepts this command. It is not in the command table.
inline constexpr std::string_view kPartCommand = "PROXYPART";
// The size of the commands that one node can prepare for a transaction. They become one word of a record.
inline constexpr size_t kMostPreparedBytes = size_t{256} << 20;

// The values are part of the protocol.
enum class PartVerb : char {
  kRead = 'r',     // runs reads, unless their slots have changed since the stamp in `about`
  kExec = 'x',     // runs a part by itself
  kPrepare = 'p',  // locks the keys and logs the commands; `about` is the decider's shard
  kDecide = 'd',   // runs the decider's part and logs the decision; `about` lists the participants' shards
  kToken = 't',    // only returns the stamp
  kRun = 'c',      // runs a prepared part
  kAbort = 'a',    // drops a prepared part
  kOutcome = 'o',  // tells whether a transaction has been decided, and otherwise ensures that it never will be
  kPending = 'q',  // lists the prepared parts whose decider is the shard in `about`
  kList = 'l',     // lists the prepared parts and the decisions
  kForget = 'f',   // drops the decisions that `words` names
};

enum class PartStatus : char {
  kOk = 'K',
  kLocked = 'L',    // It would have had to wait.
  kBusy = 'W',      // It has waited, but only for transactions that are making progress.
  kMoving = 'M',    // Keys are moving, so the command needs locks. The IDs of the primaries that it omits follow.
  kOutdated = 'O',  // The stamp, the digest, or the token in the ID is not current.
  kChanged = 'C',   // A watched key has changed.
  kLarge = 'B',     // The replies to a batch of reads are large.
  kUnknown = 'U',   // There is no such part or decision.
};

struct PartRequest {
  // One command, or the piece of a command that uses one slot.
  struct Piece {
    Args argv;
    uint32_t condition = 0;    // If not 0, all pieces with this number run only if each of them would succeed.
    bool independent = false;  // It runs even if an earlier command of its part has lacked memory.
  };

  // Returns nullopt if the arguments are malformed. The result borrows from them.
  static std::optional<PartRequest> Parse(Args argv);
  // Returns the command. The result borrows from this object and from `storage`.
  std::vector<std::string_view> Encode(std::string* storage) const;

  // In `words`, each piece has a head, which is followed by its arguments.
  static std::string PieceHead(const Piece& piece);
  static std::optional<std::vector<Piece>> ParsePieces(Args words);

  PartVerb verb;
  std::string_view id = {}, about = {};
  std::string_view skipped = {};  // the numbers of the conditions that have failed, separated by commas; see Terms
  // For a command on all keys: the SlotsDigest that the node must have, and the IDs of the primaries without slots that
  // take part.
  std::string_view coverage = {};
  int64_t patience_ms = 0;
  bool waits = false;      // It may wait for locked keys.
  bool hurries = false;    // The transaction holds locks elsewhere, so it waits only for `patience_ms`.
  bool watched = false;    // The keys that the channel watches belong to the part.
  bool divisible = false;  // It belongs to a batch, which the entry divides after kLocked or kLarge.
  bool writes = false;     // The transaction has a write command, perhaps only in another part.
  Args words = {};
};

// Adds a time to a list of failed conditions. In a decision and in kRun, it is that of the decision. In the reply to
// kPrepare and in kDecide, the decision must be made before it.
std::string Terms(std::string_view skipped, int64_t time_ms);
std::optional<int64_t> TimeInTerms(std::string_view terms);

// Identifies the slots that a node owns. It begins and ends with a slash.
std::string SlotsDigest(const bus::TopologyNode& node);

// A stamp and a transaction's ID both begin with the decision token of a node, which has this size.
inline constexpr size_t kTokenBytes = 16;

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_PART_REQUEST_H_
