// What a replaced primary tells a client about the replies that it still holds, once it knows how much of each log has
// survived (rule 12 in bus/quorum/README.md). Pure.
#ifndef SKEIN_NODE_REPLIES_REPLY_OUTCOMES_H_
#define SKEIN_NODE_REPLIES_REPLY_OUTCOMES_H_

#include <cstdint>
#include <span>
#include <vector>

#include "node/net/held_reply.h"
#include "storage/base/types.h"

namespace skein::node {

enum class ReplyOutcome : uint8_t {
  kStands,    // The reply is sent as it is.
  kRedirect,  // The command had no effect, and the client can repeat it, or its whole pipeline, at the successor.
  kNoEffect,  // The command had no effect, but the client must not repeat its pipeline.
  kInDoubt,
};

// Returns the outcome of each of a session's `replies`. Those with the same `begin` are parts of one reply, and get the
// same outcome.
//
// `survived` says, by storage shard, where this node's log ends in the committed history of its successor; 0: unknown.
// `follows_write`: the reply to an earlier write of the same pipeline has been sent.
std::vector<ReplyOutcome> JudgeReplies(std::span<const HeldReply> replies, std::span<const storage::Lsn> survived,
                                       bool follows_write);

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLIES_REPLY_OUTCOMES_H_
