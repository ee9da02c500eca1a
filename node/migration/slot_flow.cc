#include "node/migration/slot_flow.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <optional>
#include <utility>

#include "node/catalog/member_login.h"
#include "node/config/tls_only.h"
#include "node/migration/loop_migration.h"
#include "node/migration/step.h"
#include "node/replication/host.h"
#include "node/replication/wire/flow_proof.h"
#include "node/replication/wire/logsync.h"
#include "node/resp/client.h"
#include "node/util/numbers.h"
#include "storage/log/record.h"

namespace skein::node {
namespace {

struct SlotFrameHead {
  SlotFlow::Frame type;
  uint32_t checksum;
  uint64_t size;
};
static_assert(sizeof(SlotFrameHead) == 16 && std::endian::native == std::endian::little);

constexpr uint64_t kMaxSlotFrame = uint64_t{16} << 30;
// Of a proof, or of a reason.
constexpr uint64_t kMaxSlotFlowText = 1024;

std::vector<std::string> SlotFlowWords(const SlotFlowRequest& request) {
  std::vector<std::string> words{"CLUSTER",
                                 "SLOTFLOW",
                                 std::string(SlotFlowRequest::kVersion),
                                 std::string(SlotFlowRequest::kKinds[static_cast<size_t>(request.kind)]),
                                 request.name,
                                 request.from_id,
                                 request.to_id};
  for (const bus::SlotRange range : request.slots) {
    words.push_back(std::to_string(range.first));
    words.push_back(std::to_string(range.last));
  }
  return words;
}

absl::Status PeerSays(std::string_view text) {
  std::string shown(text.substr(0, kMaxSlotFlowText));
  std::ranges::replace_if(
      shown, [](char c) { return static_cast<unsigned char>(c) < ' '; }, ' ');
  return absl::AbortedError("the other node says: " + shown);
}

absl::Status OfConnection(const absl::Status& status) {
  return status.ok() ? status
                     : absl::Status(status.code(), "connection to the other node: " + std::string(status.message()));
}

}  // namespace

absl::StatusOr<std::string> SlotFlow::SendCommand(std::string_view encoded) {
  SKEIN_STEP(link_.Write(encoded, worker_->patience()));
  return link_.ReadReply(worker_->patience());
}

absl::Status SlotFlow::Dial(const SlotFlowRequest& request) {
  ReplicationHost& node = worker_->node();
  const bus::TopologyPtr topology = worker_->board().topology();
  const bus::TopologyNode* const peer = FindMember(*topology, request.to_id);
  const std::optional<Upstream> to = peer == nullptr ? std::nullopt : UpstreamOf(*peer, node.config()->tls_replication);
  if (!to.has_value()) return absl::NotFoundError("the other node has no address");
  if (!to->tls && DialsOnlyTls(*node.config())) return absl::FailedPreconditionError(kMemberLacksTls);
  const bus::TlsContextPtr tls = to->tls ? node.credentials().tls() : nullptr;
  if (to->tls && tls == nullptr) return absl::FailedPreconditionError("there are no certificates for TLS");
  absl::StatusOr<TargetLink> link = TargetLink::Dial({to->host, std::to_string(to->port), tls}, worker_->patience());
  SKEIN_STEP(OfConnection(link.status()));
  link_ = *std::move(link);

  const ConfigPtr config = node.config();
  const std::string& password = config->masterauth.empty() ? config->requirepass : config->masterauth;
  AuthHandshake auth;
  const bus::SecretsPtr member_secrets = node.credentials().SecretsWith(topology.get(), request.to_id);
  auth.AddOptional(MemberLoginCommand(*config, member_secrets.get(), request.from_id));
  if (!password.empty()) auth.Add(config->masteruser.empty() ? "default" : config->masteruser, password);
  // A rejection matters only if the request then gets NOAUTH.
  while (auth.pending()) {
    const absl::StatusOr<std::string> reply = SendCommand(auth.command());
    SKEIN_STEP(OfConnection(reply.status()));
    if (RefusesConnection(*reply)) return PeerSays(reply->substr(1));
    auth.OnReply(reply->starts_with('+'));
  }
  const std::vector<std::string> words = SlotFlowWords(request);
  FlowProver prover(words, request.from_id, auth.accepted_optional() ? member_secrets : node.credentials().secrets());
  absl::StatusOr<std::string> line = SendCommand(EncodeCommand(words));
  if (line.ok() && FlowProver::IsChallenge(line->substr(1))) {
    const absl::StatusOr<std::vector<std::string>> proof = prover.Answer(line->substr(1));
    SKEIN_STEP(
        OfConnection(proof.ok() ? Write(Frame::kProof, EncodeCommand(*proof), worker_->patience()) : proof.status()));
    line = link_.ReadReply(worker_->patience());
  }
  SKEIN_STEP(OfConnection(line.status()));
  if (line->starts_with("-NOAUTH"))
    return absl::UnauthenticatedError("the other node requires a password: set masterauth");
  if (line->starts_with('-')) return PeerSays(line->substr(1));
  std::string_view answer = *line;
  SKEIN_STEP(OfConnection(prover.Check(&answer, request.to_id)));
  open_ = true;
  return absl::OkStatus();
}

absl::Status SlotFlow::Accept(std::unique_ptr<FlowChannel> channel, const SlotFlowRequest& request,
                              const bus::Secrets* secrets) {
  constexpr int64_t kProofMs = 5000;
  link_ = TargetLink(std::move(channel));
  std::string answer = "+OK";
  if (secrets != nullptr) {
    const std::vector<std::string> words = SlotFlowWords(request);
    LogsyncRequest from;
    from.replica_id = request.from_id;
    FlowChallenge challenge(std::vector<std::string_view>(words.begin(), words.end()), from,
                            worker_->node().replication()->unproven_flows());
    const int64_t usual = worker_->ExchangeTimeout(kProofMs);
    std::string payload;
    SKEIN_STEP(link_.Write("+" + challenge.Line() + "\r\n", worker_->patience()));
    SKEIN_STEP(Expect(Frame::kProof, &payload));
    std::string_view rest = payload;
    std::vector<std::string_view> proof;
    const std::optional<std::string> ours =
        storage::TakeResp(&rest, &proof) ? challenge.Prove(proof, *secrets, request.to_id) : std::nullopt;
    if (!ours.has_value()) {
      link_.Write("-NOPERM invalid proof of this node's cluster-secret\r\n", worker_->patience()).IgnoreError();
      return absl::PermissionDeniedError("it does not prove that it knows cluster-secret");
    }
    answer += " " + *ours;
    worker_->ExchangeTimeout(usual);
  }
  open_ = true;
  return link_.Write(answer + "\r\n", worker_->patience());
}

absl::Status SlotFlow::Write(Frame type, std::string_view payload, Patience patience) {
  constexpr size_t kCopied = size_t{128} << 10;  // to send a usual frame with one call
  const SlotFrameHead head{type, storage::Crc32c(payload, static_cast<uint32_t>(type)), payload.size()};
  std::string first(reinterpret_cast<const char*>(&head), sizeof head);
  first += payload.substr(0, kCopied);
  SKEIN_STEP(link_.Write(first, patience));
  return link_.Write(payload.substr(first.size() - sizeof head), patience);
}

absl::Status SlotFlow::Send(Frame type, std::string_view payload) {
  if (worker_->task()->cancelled().load()) return absl::CancelledError("cancelled");
  const absl::Status status = Write(type, payload, worker_->patience());
  if (status.ok()) return absl::OkStatus();
  // A peer that has closed the connection has said why.
  const absl::Status said = absl::IsUnavailable(status) ? Expect(Frame::kError) : status;
  open_ = false;
  return absl::IsAborted(said) ? said : OfConnection(status);
}

absl::Status SlotFlow::Receive(Frame* type, std::string* payload) {
  SlotFrameHead head{};
  SKEIN_STEP(OfConnection(link_.Read(sizeof head, worker_->patience(), payload)));
  std::memcpy(&head, payload->data(), sizeof head);
  if (head.size > (open_ ? kMaxSlotFrame : kMaxSlotFlowText)) return absl::DataLossError("a frame is too long");
  SKEIN_STEP(OfConnection(link_.Read(head.size, worker_->patience(), payload)));
  if (storage::Crc32c(*payload, static_cast<uint32_t>(head.type)) != head.checksum)
    return absl::DataLossError("a frame is damaged");
  *type = head.type;
  return head.type == Frame::kError ? PeerSays(*payload) : absl::OkStatus();
}

absl::Status SlotFlow::Expect(Frame type, std::string* payload) {
  Frame came{};
  std::string ignored;
  SKEIN_STEP(Receive(&came, payload != nullptr ? payload : &ignored));
  return came == type ? absl::OkStatus() : absl::DataLossError("unexpected frame");
}

absl::Status SlotFlow::Ask(Frame type, std::string_view payload) {
  SKEIN_STEP(Send(type, payload));
  return Expect(Frame::kOk);
}

absl::StatusOr<uint64_t> SlotFlow::DecodeSize(std::string_view payload) {
  constexpr int64_t kMostBytes = int64_t{1} << 50;  // so that sums do not overflow
  int64_t bytes = 0;
  if (!ParseInt64(payload, &bytes) || bytes < 0 || bytes > kMostBytes) return absl::DataLossError("malformed size");
  return static_cast<uint64_t>(bytes);
}

void SlotFlow::Abort(std::string_view why) {
  constexpr int64_t kBriefMs = 50;
  const std::atomic<bool> never{false};
  if (std::exchange(open_, false))
    Write(Frame::kError, why.substr(0, kMaxSlotFlowText), {kBriefMs, &never}).IgnoreError();
  link_ = TargetLink();
}

}  // namespace skein::node
