// What an entry asks the other nodes so that a reply covers the whole cluster, and how it reads their answers. Pure.
#ifndef SKEIN_NODE_FORWARD_PEER_QUESTION_H_
#define SKEIN_NODE_FORWARD_PEER_QUESTION_H_

#include <string>
#include <string_view>
#include <vector>

#include "bus/api/topology.h"
#include "node/api/peer_answers.h"
#include "node/forward/command_policy.h"

namespace skein::node {

// Only channels can send this command, which is not in the command table. See README.md.
inline constexpr std::string_view kSubscriptionsCommand = "PROXYPUBSUB";

struct PeerQuestion {
  Subject subject = Subject::kNone;
  std::vector<std::string> nodes;  // the IDs of the nodes to ask
  std::string command;             // in RESP
  const char* refusal = nullptr;   // the error if the question cannot be asked
};

// Whether the command succeeds without the nodes that do not answer soon.
inline bool ToleratesMissingNodes(Subject subject) {
  return subject == Subject::kKeyspace || subject == Subject::kReceivers;
}

// `argv` is the client's command. Its arity has been checked, but not its options.
PeerQuestion QuestionFor(Subject subject, Args argv, const bus::Topology& topology);

// Adds a node's RESP2 reply, which is not an error.
void AddPeerAnswer(Subject subject, std::string_view reply, PeerAnswers* answers);

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_PEER_QUESTION_H_
