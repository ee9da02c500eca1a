#include "node/replication/wire/flow_dial.h"

#include <errno.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "bus/link/socket.h"
#include "node/catalog/catalog_service.h"
#include "node/catalog/member_login.h"
#include "node/config/tls_only.h"
#include "node/replication/loop_replication.h"
#include "node/replication/wire/flow_frame.h"

namespace skein::node {
namespace {

// The longest line before the frames: a history of all the reigns that are kept.
constexpr size_t kMaxAnswer = 256u << 10;

// How long an address may be silent while there are others.
constexpr int64_t kPatienceMs = 2000;
// Of what went wrong at each address, for people.
constexpr size_t kMaxErrors = 1000;

}  // namespace

LogsyncRequest NewRequest(ReplicationHost& node, uint32_t shard) {
  const ConfigPtr config = node.config();
  LogsyncRequest r;
  const bus::TopologyPtr topology = node.topology();
  r.replica_id = topology != nullptr ? topology->me().id() : node.replication_id();
  r.ip = config->replica_announce_ip;
  // ROLE and INFO show this port, and a standalone primary connects to it after a FAILOVER.
  const bool tls = node.endpoints().port() == 0 ||
                   (!Sharded(*config) && config->tls_replication && node.endpoints().tls_port() != 0);
  r.port = config->replica_announce_port != 0 ? config->replica_announce_port
           : tls                              ? node.endpoints().tls_port()
                                              : node.endpoints().port();
  r.shard = shard;
  r.shards = node.shard_count();
  r.databases = config->databases;
  return r;
}

FlowDial::FlowDial(LoopReplication* loop, Upstream upstream, Callbacks callbacks)
    : loop_(loop),
      upstream_(std::move(upstream)),
      callbacks_(std::move(callbacks)),
      self_(std::make_shared<FlowDial*>(this)) {}

FlowDial::~FlowDial() { *self_ = nullptr; }

void FlowDial::Fail(const std::string& why, Reason reason) {
  watch_.Close();
  if (addresses_.size() > 1 && errors_.size() < kMaxErrors) {
    errors_ += (errors_.empty() ? "" : "; ") + addresses_[next_ - 1] + ": " + why;
  }
  if (reason != Reason::kNotReady && next_ < addresses_.size()) return Connect();
  step_ = Step::kEnded;
  const auto failed = std::move(callbacks_.failed);
  const std::string all = errors_.empty() ? why : errors_;
  failed(reason, all);
}

void FlowDial::Start() {
  callbacks_.state(FlowState::kConnecting);
  // The primary may remember that this node had newer users than its restored file has.
  const CatalogService* const catalog = loop_->node().catalog();
  if (catalog != nullptr && catalog->Withholds(upstream_.id))
    return Fail("this node has yet to compare its users with those of that node", Reason::kNotReady);
  if (!Dialer::IsAddress(upstream_.host)) return loop_->names().Find(upstream_.host, self_);
  addresses_ = {upstream_.host};
  Connect();
}

void FlowDial::OnResolved(const bus::Resolved& found) {
  loop_->FreshenClock();
  if (found.ips.empty()) return Fail("its name cannot be resolved: " + found.error);
  addresses_ = found.ips;
  Connect();
}

void FlowDial::Tick() {
  if (next_ >= addresses_.size() || step_ != Step::kConnect) return;
  // All of them have their turn before the caller loses its own patience.
  const int64_t share = int64_t{loop_->config().repl_timeout} * 1000 / static_cast<int64_t>(addresses_.size() + 1);
  if (loop_->now_mono_ms() - tried_ms_ > std::min(kPatienceMs, share)) Fail("it does not answer");
}

void FlowDial::Connect() {
  // What is left of the address before.
  channel_.reset();
  prover_.reset();
  out_.clear();
  in_.clear();
  const std::string& address = addresses_[next_++];
  tried_ms_ = loop_->now_mono_ms();
  step_ = Step::kConnect;
  callbacks_.state(FlowState::kConnecting);
  bus::TlsContextPtr tls = upstream_.tls ? loop_->node().credentials().tls() : nullptr;
  if (upstream_.tls && tls == nullptr) return Fail("there are no certificates for TLS");
  if (!upstream_.tls && !upstream_.id.empty() && DialsOnlyTls(loop_->config())) return Fail(kMemberLacksTls);
  // A cluster node at maxclients recognizes its replicas by their addresses.
  std::string source = upstream_.id.empty() ? std::string() : bus::SourceFor(loop_->config().bind, address);
  dialer_.emplace(upstream_.host, address, std::to_string(upstream_.port), std::move(tls), std::move(source));
  if (upstream_.id.empty() && loop_->config().tls_verify_addresses) dialer_->VerifyAddress();
  AdvanceDialer();
}

void FlowDial::OnReady(int events) {
  loop_->FreshenClock();
  if (step_ == Step::kConnect) return AdvanceDialer();
  if ((events & UV_WRITABLE) != 0 || channel_->tls() != nullptr) Flush();
  if ((events & UV_READABLE) != 0 || channel_->tls() != nullptr) Read();
}

void FlowDial::AdvanceDialer() {
  const absl::StatusOr<Dialer::Next> next = dialer_->Advance();
  if (!next.ok()) return Fail(std::string(next.status().message()));
  if (!watch_.open() && !watch_.Open(loop_->uv(), dialer_->fd(), [this](int events) { OnReady(events); })) {
    return Fail("cannot poll the connection");
  }
  if (*next != Dialer::Next::kDone) return watch_.Arm(*next == Dialer::Next::kWritable ? UV_WRITABLE : UV_READABLE);
  channel_ = dialer_->TakeChannel();
  callbacks_.state(FlowState::kHandshake);
  Greet();
}

void FlowDial::Greet() {
  const Config& config = loop_->config();
  auth_ = AuthHandshake();
  // A primary that does not share its users rejects this.
  const bus::TopologyPtr topology = loop_->node().topology();
  member_secrets_ = loop_->node().credentials().SecretsWith(topology.get(), upstream_.id);
  if (topology != nullptr) auth_.AddOptional(MemberLoginCommand(config, member_secrets_.get(), topology->me().id()));
  if (!config.masterauth.empty()) auth_.Add(config.masteruser, config.masterauth);
  Authenticate();
}

void FlowDial::Authenticate() {
  if (!auth_.pending()) return Identify();
  step_ = Step::kAuth;
  Say(auth_.command());
}

void FlowDial::Identify() {
  if (upstream_.id.empty()) return Ask();
  step_ = Step::kIdentity;
  Say(EncodeCommand({"CLUSTER", "MYID"}));
}

void FlowDial::Ask() {
  step_ = Step::kAnswer;
  const LogsyncRequest request = callbacks_.request();
  std::vector<std::string> words = EncodeLogsync(request);
  const std::string text = EncodeCommand(words);
  bus::SecretsPtr secrets = auth_.accepted_optional() ? member_secrets_ : loop_->node().credentials().secrets();
  prover_ = std::make_unique<FlowProver>(std::move(words), request.replica_id, std::move(secrets));
  Say(text);
}

void FlowDial::Say(const std::string& words) {
  out_ += words;
  Flush();
}

void FlowDial::Flush() {
  channel_->WriteBuffered(&out_);
  Watch();
}

void FlowDial::Watch() {
  const bool writing = !out_.empty() && (channel_->tls() == nullptr || channel_->tls()->wants_write());
  watch_.Arm(UV_READABLE | (writing ? UV_WRITABLE : 0));
}

void FlowDial::Read() {
  char buffer[16384];
  while (true) {
    const ReplyLine next = ReplyLine::Find(in_, kMaxAnswer);
    if (next.complete()) {
      const std::string line(next.text);
      in_.erase(0, next.size);
      if (step_ == Step::kAnswer && line.starts_with('+') && FlowProver::IsChallenge(line.substr(1))) {
        absl::StatusOr<std::vector<std::string>> proof = prover_->Answer(line.substr(1));
        if (!proof.ok()) return Fail(std::string(proof.status().message()));
        Say(EncodeCommand(*proof));
        continue;
      }
      if (step_ == Step::kAnswer) return OnLine(line);
      if (step_ == Step::kIdentity) {
        if (line == "$40") continue;
        if (line.starts_with('-')) return OnRefused(line);
        if (line != upstream_.id) {
          return Fail("the node at this address is " + line.substr(0, upstream_.id.size()) + ", not " + upstream_.id);
        }
        Ask();
        continue;
      }
      if (RefusesConnection(line)) return OnRefused(line);
      auth_.OnReply(line.starts_with('+'));
      if (auth_.rejected()) {
        const std::string error = WithoutEchoedArguments(line);
        return Fail("it does not take masterauth: " + error.substr(line.starts_with('-') ? 1 : 0, kMaxEndText));
      }
      Authenticate();
      continue;
    }
    if (next.too_long()) return Fail("its reply is malformed");
    const ssize_t n = channel_->Read(buffer, sizeof buffer);
    if (n == -EAGAIN) return Watch();
    if (n <= 0) return Fail(FlowChannel::ErrorText(n));
    loop_->stats().CountReplicationInput(static_cast<uint64_t>(n));
    in_.append(buffer, static_cast<size_t>(n));
  }
}

void FlowDial::OnRefused(std::string_view line) {
  if (line.starts_with('-')) line.remove_prefix(1);
  Fail("it refuses: " + std::string(line.substr(0, kMaxEndText)),
       line.starts_with("LOADING ") ? Reason::kNotReady : Reason::kRefused);
}

void FlowDial::OnRedis() {
  // Otherwise any server could avoid the proof.
  if (loop_->node().credentials().secrets() != nullptr) {
    return Fail("it is Redis or Valkey, which cannot prove cluster-secret: unset cluster-secret to replicate from it",
                Reason::kRefused);
  }
  step_ = Step::kEnded;
  watch_.Close();
  const auto redis = std::move(callbacks_.redis);
  redis(std::move(channel_));
}

void FlowDial::OnLine(std::string_view line) {
  if (callbacks_.redis && line.starts_with("-ERR unknown command")) return OnRedis();
  if (!line.starts_with('+')) return OnRefused(line);
  line.remove_prefix(1);
  if (absl::Status proven = prover_->Check(&line, FlowProver::AcceptorId(line)); !proven.ok()) {
    return Fail(std::string(proven.message()));
  }
  absl::StatusOr<LogsyncAnswer> answer = DecodeAnswer(line);
  if (!answer.ok()) return Fail(std::string(answer.status().message()));
  step_ = Step::kEnded;
  watch_.Close();
  const auto answered = std::move(callbacks_.answered);
  answered(Answered{*std::move(answer), std::move(channel_), std::move(in_)});
}

}  // namespace skein::node
