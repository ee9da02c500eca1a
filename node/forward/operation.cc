#include "node/forward/operation.h"

#include "node/dispatch/part_request.h"
#include "node/forward/command_policy.h"
#include "node/forward/reply_scanner.h"

namespace skein::node {

Operation::Operation(const CommandList& list, std::span<const ListedCommand> commands, bool pipelined)
    : commands_(commands), pipelined_(pipelined) {
  merges_.reserve(commands.size());
  pieces_.reserve(commands.size());
  std::vector<std::string_view> argv;
  constexpr size_t kUsualWords = 64;
  argv.reserve(kUsualWords);
  words_.reserve(kUsualWords);
  for (const ListedCommand& command : commands) {
    only_reads_ = only_reads_ && !command.write && !command.stays;
    writes_ = writes_ || (command.spec->flags & kFlagWrite) != 0;
    ReplyPlan::Command& merge = merges_.emplace_back();
    merge.merge = command.merge;
    argv.clear();
    list.AppendWords(command, &argv);
    if (!command.split) {
      merge.parts.push_back(AddPiece(command, command.slot, argv));
      continue;
    }
    const SplitShape shape = *ShapeOf(*command.spec, argv);
    if (commands.size() == 1) pieces_.reserve(shape.keys);
    const auto add = [&](uint16_t slot, Args words) {
      const uint32_t piece = AddPiece(command, slot, words);
      // The number of keys lasts only for this call.
      std::string_view& count = words_[pieces_[piece].begin + 2];
      if (shape.counted) count = own_words_.emplace_back(count);
      return piece;
    };
    SplitBySlot(argv, shape, add, &merge);
  }
}

std::string Operation::CoverShards(const bus::Topology& topology, std::string_view others) {
  const Piece first = pieces_.front();
  pieces_.resize(1);
  merges_.front().parts.clear();
  std::string included;
  for (size_t i = 0; i < topology.nodes.size(); ++i) {
    const bus::TopologyNode& node = topology.nodes[i];
    if (node.slots.empty() && (!node.primary || node.fail || others.find(node.id()) == std::string_view::npos))
      continue;
    if (node.slots.empty()) included += node.id();
    const auto number = static_cast<uint32_t>(merges_.front().parts.size());
    (number == 0 ? pieces_.front() : pieces_.emplace_back(first)).node = static_cast<bus::NodeIndex>(i);
    merges_.front().parts.push_back(number);
  }
  return included;
}

uint32_t Operation::AddPiece(const ListedCommand& command, uint16_t slot, Args argv) {
  const size_t begin = words_.size();
  words_.push_back(
      own_words_.emplace_back(PartRequest::PieceHead({argv, ConditionOf(command), pipelined_ || command.split})));
  words_.insert(words_.end(), argv.begin(), argv.end());
  pieces_.push_back({&command, slot, begin, words_.size()});
  return static_cast<uint32_t>(pieces_.size() - 1);
}

void Operation::TakeFailures(std::string_view* reply) {
  for (int64_t left = TakeReplyHeader(reply); left >= 2; left -= 2) {
    const auto condition = static_cast<uint32_t>(TakeReplyHeader(reply));
    const std::string_view failure = TakeReply(reply);
    // One server would report an error in the arguments before it looked at any key.
    if (failure.starts_with('-') || !failures_.contains(condition)) failures_[condition] = failure;
  }
}

std::string Operation::Skipped() const {
  std::string numbers;
  for (const auto& [condition, reply] : failures_)
    numbers.append(numbers.empty() ? "" : ",") += std::to_string(condition);
  return numbers;
}

void Operation::WriteReplies(ReplyWriter* out) const {
  std::vector<std::string_view> replies;
  for (size_t i = 0; i < commands_.size(); ++i) {
    if (const auto failure = failures_.find(ConditionOf(commands_[i])); failure != failures_.end()) {
      out->Raw(failure->second);
      continue;
    }
    replies.clear();
    for (const uint32_t piece : merges_[i].parts) replies.push_back(pieces_[piece].reply);
    MergePieces(merges_[i], replies, commands_[i].write, out);
  }
}

}  // namespace skein::node
