// What the other nodes have answered to a command of a client of proxy-port. node/forward/inquiry.h collects this
// before the command runs on the client's own node, and the command adds it to its reply.
#ifndef SKEIN_NODE_API_PEER_ANSWERS_H_
#define SKEIN_NODE_API_PEER_ANSWERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "node/api/loop.h"
#include "node/api/session.h"
#include "node/api/shard_figures.h"

namespace skein::node {

struct PeerAnswers {
  int64_t count = 0;                                        // the sum of integer replies
  std::set<std::string> names;                              // of channels or patterns
  std::map<std::string, int64_t, std::less<>> subscribers;  // by channel
  std::string clients;                                      // lines of CLIENT LIST
  std::map<uint64_t, DatabaseFigures> databases;
  // Whether the client's node owns slots. If not, its keys are copies of keys that `databases` already counts.
  bool entry_has_slots = false;
  uint32_t missing = 0;  // the nodes that should have answered, but have not
  std::string error;     // names one of the missing nodes, and the reason
};

// Whether the command comes from a client of proxy-port, on this node or another one.
inline bool IsForProxyPort(const Call& call) {
  Session* const session = call.caller.scripted ? call.loop->FindSession(call.caller.client_id) : call.session;
  return session != nullptr && (session->state().proxied || session->state().forwarded);
}

// Null if no other node was asked.
inline std::shared_ptr<const PeerAnswers> PeerAnswersOf(const Call& call) {
  return call.session != nullptr ? call.session->state().peer_answers : nullptr;
}

// If a node has not answered, writes the error and returns true. `peers` may be null.
inline bool RefuseIncomplete(const PeerAnswers* peers, ReplyWriter* reply) {
  if (peers == nullptr || peers->missing == 0) return false;
  reply->Error(peers->error);
  return true;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_API_PEER_ANSWERS_H_
