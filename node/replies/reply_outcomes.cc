#include "node/replies/reply_outcomes.h"

#include <algorithm>

namespace skein::node {
namespace {

// Whether the command with these parts is known to have left nothing behind.
bool HadNoEffect(std::span<const HeldReply> parts, std::span<const storage::Lsn> survived) {
  if (std::ranges::none_of(parts, &HeldReply::write)) return true;
  const auto dropped = [survived](const HeldReply& part) {
    return part.only_logs && (!part.wrote || (survived[part.shard] != 0 && survived[part.shard] <= part.wrote_after));
  };
  // A flush writes its records in an earlier run than the one that replies.
  const auto accounted = [](const HeldReply& part) { return part.wrote || part.slot != storage::kNoSlot; };
  return std::ranges::all_of(parts, dropped) && std::ranges::any_of(parts, accounted);
}

}  // namespace

std::vector<ReplyOutcome> JudgeReplies(std::span<const HeldReply> replies, std::span<const storage::Lsn> survived,
                                       bool follows_write) {
  std::vector<ReplyOutcome> outcomes(replies.size());
  // A record that has survived was written before the successor served, so it confirms earlier reads as a probe does.
  bool confirmed = false;
  bool repeatable = !follows_write, all_stand = true;
  for (size_t end = replies.size(); end != 0;) {
    size_t begin = end - 1;
    while (begin != 0 && replies[begin - 1].begin == replies[begin].begin) --begin;
    const std::span<const HeldReply> parts = replies.subspan(begin, end - begin);
    const auto kept = [survived](const HeldReply& part) { return part.need <= survived[part.shard]; };
    confirmed |= std::ranges::any_of(parts, [&](const HeldReply& part) { return part.wrote && kept(part); });
    const auto stands = [&](const HeldReply& part) { return kept(part) && (part.probe == 0 || confirmed); };
    const bool no_effect = HadNoEffect(parts, survived);
    repeatable &= no_effect;
    ReplyOutcome outcome = no_effect ? ReplyOutcome::kNoEffect : ReplyOutcome::kInDoubt;
    // A refusal after the last write may only say that this node is not the primary.
    if (parts.front().refusal) {
      all_stand &= confirmed;
    } else if (std::ranges::all_of(parts, stands)) {
      outcome = ReplyOutcome::kStands;
    } else {
      all_stand = false;
    }
    for (; end != begin; --end) outcomes[end - 1] = outcome;
  }
  for (size_t i = 0; i < replies.size(); ++i) {
    if (outcomes[i] != ReplyOutcome::kNoEffect || !(repeatable || all_stand)) continue;
    outcomes[i] = replies[i].refusal ? ReplyOutcome::kStands : ReplyOutcome::kRedirect;
  }
  return outcomes;
}

}  // namespace skein::node
