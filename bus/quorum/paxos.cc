#include "bus/quorum/paxos.h"

#include <algorithm>

#include "bus/state/invariants.h"

namespace skein::bus::quorum {
namespace {

constexpr uint64_t kMaxRound = uint64_t{1} << 62;
constexpr int64_t kMaxWriteMs = 60'000;

void EncodeBallot(const Ballot& ballot, proto::Ballot* out) {
  out->set_round(ballot.round);
  out->set_proposer(ballot.proposer);
}

}  // namespace

void Encode(const Message& message, proto::Paxos* out) {
  out->set_step(message.step);
  Encode(*message.configuration, out->mutable_configuration());
  EncodeBallot(message.ballot, out->mutable_ballot());
  EncodeBallot(message.accepted, out->mutable_accepted());
  if (message.value != nullptr) Encode(*message.value, out->mutable_value());
  out->set_suspects_primary(message.suspects_primary);
  out->set_committed(message.committed);
  out->set_suspects_port(message.suspects_port);
  out->set_recent_winner(message.recent_winner);
  out->set_write_ms(static_cast<uint32_t>(std::min(message.write_ms, kMaxWriteMs)));
}

std::optional<Message> Decode(const proto::Paxos& in) {
  Message message{.step = in.step(),
                  .configuration = Decode(in.configuration()),
                  .ballot = {in.ballot().round(), in.ballot().proposer()},
                  .accepted = {in.accepted().round(), in.accepted().proposer()},
                  .value = in.has_value() ? Decode(in.value()) : nullptr,
                  .suspects_primary = in.suspects_primary(),
                  .committed = in.committed(),
                  .suspects_port = in.suspects_port(),
                  .write_ms = std::min<int64_t>(in.write_ms(), kMaxWriteMs),
                  .recent_winner = in.recent_winner()};
  if (message.configuration == nullptr || message.ballot.round > kMaxRound) return std::nullopt;
  if (message.ballot.round == 0 && message.step != proto::Paxos::DECIDED) return std::nullopt;
  const bool needs_value = message.step == proto::Paxos::ACCEPT || message.accepted.round != 0;
  if (needs_value != in.has_value()) return std::nullopt;
  if (needs_value && (message.value == nullptr || !message.value->IsSuccessorOf(*message.configuration))) {
    return std::nullopt;
  }
  if (message.accepted > message.ballot) return std::nullopt;
  if (message.step == proto::Paxos::ACCEPT && WhyNotSuccessor(*message.configuration, *message.value) != nullptr) {
    return std::nullopt;
  }
  return message;
}

}  // namespace skein::bus::quorum
