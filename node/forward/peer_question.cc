#include "node/forward/peer_question.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "node/api/client_ids.h"
#include "node/forward/reply_scanner.h"
#include "node/util/numbers.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

// Each link gets a copy of the question.
constexpr size_t kMaxQuestionBytes = size_t{1} << 20;

std::string EncodeQuestion(std::vector<std::string_view> words, Args more = {}) {
  for (const std::string_view word : more) words.push_back(word);
  Buffer text;
  AppendCommand(words, &text);
  return std::string(text.view());
}

std::string CommandToAsk(Subject subject, Args argv) {
  switch (subject) {
    case Subject::kKeyspace:
      return EncodeQuestion({argv[0], "keyspace"});
    case Subject::kPatterns:
      return EncodeQuestion({kSubscriptionsCommand, "PATTERNS"});
    case Subject::kReceivers:
      return EncodeQuestion({kSubscriptionsCommand, "RECEIVERS", argv[1]});
    case Subject::kClientList:
    case Subject::kClientKill: {
      const std::string_view by_address[] = {"ADDR", argv.back()};
      const Args filter = subject == Subject::kClientKill && argv.size() == 3 ? Args(by_address) : argv.subspan(2);
      return EncodeQuestion({argv[0], argv[1]}, filter);
    }
    default:
      return EncodeQuestion({}, argv);
  }
}

// The nodes of the client IDs to which the command is restricted. Empty if it is not.
std::set<bus::NodeIndex> NodesOfNamedClients(Subject subject, Args argv, const bus::Topology& topology) {
  uint64_t id = 0;
  if (subject == Subject::kClientUnblock)
    return {ParseUint64(argv[2], &id) ? NodeOfClient(topology, id) : bus::NodeIndex{0}};
  std::set<bus::NodeIndex> nodes;
  if (subject != Subject::kClientList && subject != Subject::kClientKill) return nodes;
  for (size_t i = 2; i < argv.size();) {
    const std::string_view option = argv[i++];
    if (!IsWord(option, "id") && !IsWord(option, "not-id")) {
      ++i;
      continue;
    }
    for (int64_t number = 0; i < argv.size() && ParseInt64(argv[i], &number); ++i) {
      if (IsWord(option, "id")) nodes.insert(NodeOfClient(topology, static_cast<uint64_t>(number)));
    }
  }
  return nodes;
}

uint64_t NumberAfterLabel(std::string_view line, std::string_view label) {
  uint64_t number = 0;
  if (const size_t at = line.find(label); at != line.npos)
    std::from_chars(line.data() + at + label.size(), line.data() + line.size(), number);
  return number;
}

void AddKeyspaceLines(std::string_view info, PeerAnswers* answers) {
  for (size_t at = info.find("\ndb"); at != info.npos; at = info.find("\ndb", at + 1)) {
    const std::string_view line = info.substr(at, info.find('\r', at) - at);
    DatabaseFigures& sum = answers->databases[NumberAfterLabel(line, "db")];
    const uint64_t expires = NumberAfterLabel(line, "expires=");
    sum.keys += NumberAfterLabel(line, "keys=");
    sum.expires += expires;
    sum.ttl_weight += expires * NumberAfterLabel(line, "avg_ttl=");
    sum.partly_expires += NumberAfterLabel(line, "subexpiry=");
  }
}

}  // namespace

PeerQuestion QuestionFor(Subject subject, Args argv, const bus::Topology& topology) {
  PeerQuestion question;
  question.subject = subject;
  if (RoomForCommand(subject == Subject::kReceivers ? argv.first(2) : argv) > kMaxQuestionBytes) {
    question.refusal =
        "ERR The arguments are too large to be sent to every node behind proxy-port: send fewer at a time";
    return question;
  }
  const std::set<bus::NodeIndex> named = NodesOfNamedClients(subject, argv, topology);
  for (size_t i = 1; i < topology.nodes.size(); ++i) {
    const bus::TopologyNode& node = topology.nodes[i];
    if (node.handshake) continue;
    if (subject == Subject::kKeyspace ? node.slot_count != 0
                                      : named.empty() || named.contains(static_cast<bus::NodeIndex>(i))) {
      question.nodes.push_back(node.id());
    }
  }
  question.command = CommandToAsk(subject, argv);
  return question;
}

void AddPeerAnswer(Subject subject, std::string_view reply, PeerAnswers* answers) {
  if (subject == Subject::kKeyspace) return AddKeyspaceLines(TakeBulkReply(&reply), answers);
  if (subject == Subject::kClientList) {
    answers->clients += TakeBulkReply(&reply);
    if (!answers->clients.empty() && answers->clients.back() != '\n') answers->clients += '\n';
    return;
  }
  if (reply.starts_with(':')) {
    answers->count += TakeReplyHeader(&reply);
    return;
  }
  TakeReplyHeader(&reply);
  std::set<std::string_view> counted;  // a client may name a channel twice
  while (!reply.empty()) {
    const std::string_view name = TakeBulkReply(&reply);
    if (subject != Subject::kSubscribers) {
      answers->names.emplace(name);
    } else if (const int64_t count = TakeReplyHeader(&reply); counted.insert(name).second) {
      answers->subscribers[std::string(name)] += count;
    }
  }
}

}  // namespace skein::node
