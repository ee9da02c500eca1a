#include "node/server/primary_graphs.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/catalog/member_login.h"
#include "node/migration/target_link.h"
#include "node/replication/wire/flow_proof.h"
#include "node/resp/client.h"
#include "node/search/graph_piece.h"
#include "node/util/numbers.h"

namespace skein::node {
namespace {

absl::Status MalformedGraphReply() { return absl::DataLossError("its reply is malformed"); }

class PrimaryGraphs final : public GraphSource {
 public:
  PrimaryGraphs(const ReplicationHost* node, Upstream primary, const std::atomic<bool>* cancel)
      : node_(*node), primary_(std::move(primary)), patience_{kFirstPieceMs, cancel} {}

  absl::Status Read(const GraphName& name, Consumer consume) override {
    if (!connection_.has_value()) connection_ = Connect();
    for (GraphRequest request{name.index, name.field}; connection_->ok() && request.cursor != 0;) {
      const absl::StatusOr<std::string> piece = Fetch(&request);
      if (absl::IsNotFound(piece.status()) || absl::IsAborted(piece.status())) return piece.status();
      connection_ = piece.status();
      if (piece.ok() && !consume(*piece)) break;
    }
    return *connection_;
  }

 private:
  // A primary that is down must not keep a restarted replica from its own files for long.
  static constexpr int64_t kFirstPieceMs = 5000;

  absl::Status Connect() {
    const bus::TlsContextPtr tls = primary_.tls ? node_.credentials().tls() : nullptr;
    if (primary_.tls && tls == nullptr) return absl::FailedPreconditionError("there are no certificates for TLS");
    absl::StatusOr<TargetLink> link = TargetLink::Dial({primary_.host, std::to_string(primary_.port), tls}, patience_);
    if (!link.ok()) return link.status();
    link_ = *std::move(link);

    const ConfigPtr config = node_.config();
    const bus::TopologyPtr topology = node_.topology();
    own_id_ = topology != nullptr ? topology->me().id() : node_.replication_id();
    secrets_ = node_.credentials().SecretsWith(topology.get(), primary_.id);
    AuthHandshake auth;
    if (topology != nullptr) auth.AddOptional(MemberLoginCommand(*config, secrets_.get(), own_id_));
    if (!config->masterauth.empty()) auth.Add(config->masteruser, config->masterauth);
    while (auth.pending()) {
      const absl::StatusOr<std::string> reply = Exchange(auth.command(), '+');
      if (!reply.ok()) return reply.status();
      if (RefusesConnection(*reply)) return absl::UnavailableError("it refuses the connection");
      auth.OnReply(reply->starts_with('+'));
    }
    if (!auth.accepted_optional()) secrets_ = node_.credentials().secrets();
    return auth.rejected() ? absl::UnauthenticatedError("it rejects masterauth") : absl::OkStatus();
  }

  absl::StatusOr<std::string> Exchange(std::string_view command, char sign) {
    if (absl::Status status = link_.Write(command, patience_); !status.ok()) return status;
    return link_.ReadReply(patience_, sign);
  }

  // Sends a request, proves it if there is a secret, and returns the bulk string that answers it.
  absl::StatusOr<std::string> Ask(const std::vector<std::string>& words, FlowProver& prover) {
    absl::StatusOr<std::string> line = Exchange(EncodeCommand(words), secrets_ != nullptr ? '+' : '$');
    if (line.ok() && line->starts_with('+')) {
      const absl::StatusOr<std::vector<std::string>> proof = prover.Answer(line->substr(1));
      if (!proof.ok()) return proof.status();
      line = Exchange(EncodeCommand(*proof), '$');
    }
    if (!line.ok()) return line;
    if (line->starts_with("-NOGRAPH")) return absl::NotFoundError("it has no such graph");
    if (line->starts_with("-TRYAGAIN")) return absl::AbortedError("it is restoring the graph itself");
    if (line->starts_with("-ERR unknown command")) return absl::NotFoundError("it is Redis or Valkey");
    if (line->starts_with('-')) return absl::UnavailableError("it refuses: " + line->substr(1, 200));
    int64_t size = 0;
    if (!ParseInt64(line->substr(1), &size) || size < 0 || std::cmp_greater(size, kMaxGraphPieceBytes))
      return MalformedGraphReply();
    std::string bulk;
    if (absl::Status status = link_.Read(size + 2, patience_, &bulk); !status.ok()) return status;
    bulk.resize(size);
    return bulk;
  }

  // Returns a piece, and advances the cursor.
  absl::StatusOr<std::string> Fetch(GraphRequest* graph) {
    LogsyncRequest request;
    request.replica_id = own_id_;
    request.graph = *graph;
    const std::vector<std::string> words = EncodeLogsync(request);
    FlowProver prover(words, own_id_, secrets_);
    const absl::StatusOr<std::string> reply = Ask(words, prover);
    if (!reply.ok()) return reply.status();

    constexpr std::string_view kPrefix = "GRAPH ";
    const size_t end = reply->find('\n');
    if (end == std::string::npos || !reply->starts_with(kPrefix)) return MalformedGraphReply();
    std::string_view head(reply->data(), end);
    const std::string_view rest = head.substr(kPrefix.size());
    if (absl::Status proven = prover.Check(&head, FlowProver::AcceptorId(head)); !proven.ok()) return proven;
    int64_t next = 0;
    if (!ParseInt64(rest.substr(0, rest.find(' ')), &next) || next < 0 || next >= graph->cursor)
      return MalformedGraphReply();
    graph->cursor = static_cast<uint32_t>(next);
    patience_.timeout_ms = int64_t{node_.config()->repl_timeout} * 1000;
    return reply->substr(end + 1);
  }

  const ReplicationHost& node_;
  const Upstream primary_;
  Patience patience_;
  std::optional<absl::Status> connection_;  // After an error, all further graphs fail at once.
  TargetLink link_;
  std::string own_id_;
  bus::SecretsPtr secrets_;
};

}  // namespace

std::unique_ptr<GraphSource> GraphsOfPrimary(const ReplicationHost* node, const RoleStatus& role,
                                             const std::atomic<bool>* cancel) {
  const std::optional<Upstream> primary = role.get()->primary;
  return primary.has_value() ? std::make_unique<PrimaryGraphs>(node, *primary, cancel) : nullptr;
}

}  // namespace skein::node
