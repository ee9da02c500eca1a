#include "node/catalog/runner.h"

#include <algorithm>
#include <memory>
#include <random>
#include <set>
#include <vector>

#include "glog/logging.h"
#include "node/acl/access_control.h"
#include "node/catalog/deleted_users.h"
#include "node/config/text.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

using bus::catalog::Past;
using bus::catalog::Protocol;
using bus::catalog::Stage;

constexpr int64_t kIdleWakeMs = 3'600'000;
// After this, a wait is worth reporting.
constexpr int64_t kPatienceMs = 3000;
constexpr int64_t kProposeAgainMs = 500;
constexpr int64_t kEditCheckMs = 1000;
constexpr char kNoClusterId[] = "the cluster has not formed yet";

std::string_view StageName(Stage stage) {
  constexpr std::string_view kNames[] = {"starting", "blocked", "joining", "active"};
  return kNames[static_cast<size_t>(stage)];
}

// `before` is null at the start. A node that starts without a cluster may have left one just before it stopped.
bool HasLeft(const bus::Topology* before, const bus::Topology& now) {
  if (before == nullptr) return now.cluster_id.empty();
  return !before->cluster_id.empty() && (before->cluster_id != now.cluster_id || before->me().id() != now.me().id());
}

// A deletion that is repeated finds nothing to change, but its reply promises as much as the first one.
bool MayRevoke(const CatalogEntries& entries, const CatalogEntries& changes, bool repeated) {
  const auto of_existing_user = [&](const auto& change) {
    return change.first.starts_with(kUserPrefix) && entries.contains(change.first);
  };
  return (repeated && changes.empty()) || std::ranges::any_of(changes, of_existing_user);
}

}  // namespace

CatalogRunner::CatalogRunner(const CatalogParts* parts, CatalogApplier* applier, ConfigBaseline* baseline,
                             std::function<void(const CatalogReport&)> publish)
    : parts_(*parts),
      applier_(applier),
      baseline_(baseline),
      publish_(std::move(publish)),
      file_(storage::RealFileSystem(), CatalogPath(*parts->node->config())) {}

absl::Status CatalogRunner::Open(uint64_t noted_round) {
  noted_round_ = noted_round;
  const ConfigPtr config = parts_.node->config();
  if (!config->cluster_shared_state) {
    if (const auto saved = file_.Load(); saved.ok() && StandbyRole::In(saved->state.entries).gate().read_only())
      return absl::FailedPreconditionError(Cat("'cluster-shared-state no': ", kStandbyNeedsSharedState));
    baseline_->Open(nullptr);
    implied_.Record(*config, /*has_catalog=*/false);
    // Only the bus can clear the round in nodes.conf, and it starts after the data has been loaded.
    if (noted_round != 0) file_.MarkOff();
    // Users may change while sharing is off, and an old catalog would then undo that.
    return file_.SetAside("cluster-shared-state is off");
  }
  absl::StatusOr<bus::catalog::Saved> saved = file_.Load(noted_round);
  if (!saved.ok()) return saved.status();
  loaded_ = *std::move(saved);
  const bool lost = loaded_.state.empty() && noted_round != 0 && !file_.IsMarkedOff();
  const bool had_catalog = lost || !loaded_.state.empty();
  // The users of its own configuration may include deleted ones, so the node does not fall back to them.
  if (had_catalog && !CanShareState(*config)) return absl::FailedPreconditionError(kSharingNeedsTrust);
  implied_.Record(*config, had_catalog);
  baseline_->Open(had_catalog ? &loaded_.state.entries : nullptr);
  if (lost) {
    LOG(WARNING) << "shared state: this node has lost " << CatalogPath(*config)
                 << ". It accepts no logins until it has received the users from another node";
    applier_->LockUsers();
    report_.locked = true;
    publish_(report_);
  }
  if (loaded_.state.empty()) return absl::OkStatus();
  provisional_ = baseline_->Proposal(loaded_.state.entries);
  applier_->RestoreUsers(EntriesAtStart());
  report_.current_until_ms = 0;
  // Replication may start before the guard does.
  std::set<std::string> voters;
  for (const auto& [id, token] : loaded_.state.voters) voters.insert(id);
  parts_.withheld->Set(std::move(voters));
  Describe(loaded_.state);
  publish_(report_);
  return absl::OkStatus();
}

void CatalogRunner::RestoreSettings() { applier_->RestoreSettings(EntriesAtStart()); }

CatalogEntries CatalogRunner::EntriesAtStart() const {
  CatalogEntries entries = provisional_;
  entries.insert(loaded_.state.entries.begin(), loaded_.state.entries.end());
  std::erase_if(entries, [](const auto& entry) { return entry.second == nullptr; });
  return entries;
}

void CatalogRunner::Follow() {
  const bus::TopologyPtr topology = parts_.node->topology();
  if (topology == nullptr) return;
  const ConfigPtr config = parts_.node->config();
  enabled_ = config->cluster_shared_state;
  implied_.Follow(*config, *topology, /*has_left=*/topology_ != nullptr && HasLeft(topology_.get(), *topology));
  const bus::catalog::Saved& saved = protocol_.has_value() ? protocol_->saved() : loaded_;
  if ((saved.token != 0 && saved.cluster != topology->cluster_id) || HasLeft(topology_.get(), *topology)) {
    Discard("this node has left its cluster");
    applier_->ApplyStandbyRole({});
    informed_ = false;
    const absl::Status status = file_.RetireSetAside();
    LOG_IF(ERROR, !status.ok()) << "shared state: delete the file of the former cluster: " << status.message();
  } else if (!enabled_ && (saved.token != 0 || noted_round_ != 0)) {
    if (noted_round_ != 0) file_.MarkOff();
    Discard("cluster-shared-state is off");
  } else if (protocol_.has_value() && saved.restore_token != topology->restore_token) {
    loaded_ = saved;
    End("this node has noticed that its directory was restored");
  }
  if (protocol_.has_value()) {
    if (topology != topology_) protocol_->SetTopology(*topology);
  } else if (enabled_ && !topology->cluster_id.empty()) {
    Begin(*topology);
  }
  if (protocol_.has_value()) protocol_->SetConfigured(baseline_->users_digest());
  topology_ = topology;
}

void CatalogRunner::Begin(const bus::Topology& topology) {
  Past past = Past::kNone;
  if (report_.locked) {
    past = Past::kLost;
  } else if (loaded_.state.empty() && file_.WasSetAside(topology.cluster_id)) {
    past = Past::kWasOff;
  }
  // The round may be left over from before sharing was turned off, and a new state can have a lower one.
  if (!report_.locked && loaded_.state.empty()) NoteRound(0);
  std::random_device random;
  protocol_.emplace(std::exchange(loaded_, {}), topology, uint64_t{random()} << 32 | random(), static_cast<Host*>(this),
                    past);
  guard_.emplace(&*protocol_, static_cast<Host*>(this));
  for (auto& [until_ms, request] : std::exchange(early_, {})) Submit(std::move(request));
}

void CatalogRunner::End(const std::string& why) {
  Stop(why);
  guard_.reset();
  protocol_.reset();
}

void CatalogRunner::NoteRound(uint64_t round) {
  if (std::exchange(noted_round_, round) == round) return;
  parts_.node->bus()->Submit(bus::NoteSharedStateCommand{round}, [](const bus::OperatorReply&) {});
}

void CatalogRunner::Discard(const std::string& why) {
  // A node that has only asked whether its cluster shares has nothing to keep.
  const bool only_asked = !report_.active && !parts_.node->config()->cluster_shared_state_given;
  End(why);
  loaded_ = {};
  applier_->Forget();
  baseline_->Forget();
  provisional_.clear();
  proposal_decided_ = false;
  report_ = {};
  NoteRound(0);
  const absl::Status status = only_asked ? file_.Remove() : file_.SetAside(why);
  LOG_IF(ERROR, !status.ok()) << "shared state: delete the outdated file before the next start: " << status.message();
}

void CatalogRunner::Stop(const std::string& why) {
  if (protocol_.has_value()) {
    protocol_->Stop(why);
    guard_->Stop(why);
  }
  for (const auto& [until_ms, request] : std::exchange(early_, {})) request.done(absl::UnavailableError(why));
}

void CatalogRunner::Receive(const std::string& from, const std::string& message) {
  if (protocol_.has_value()) return protocol_->Receive(from, message);
  if (enabled_ || topology_ == nullptr) return;
  if (std::string answer = Protocol::Decline(message); !answer.empty()) Send(from, std::move(answer));
}

void CatalogRunner::Submit(CatalogRequest request) {
  if (!protocol_.has_value()) {
    if (early_.size() >= bus::catalog::kMaxRequests) return request.done(absl::UnavailableError(kNoClusterId));
    early_.emplace_back(NowMs() + bus::catalog::kRequestTimeoutMs, std::move(request));
    return;
  }
  if (request.changes_libraries) applier_->ExpectLibraryChange();
  const auto reply = [this, waiting = waiting_clients_.insert(request.client_id),
                      done = std::move(request.done)](const absl::Status& status) {
    waiting_clients_.erase(waiting);
    done(status);
  };
  const auto revokes = std::make_shared<bool>(false);
  const auto done = [this, reply, revokes, of_client = request.client_id != 0,
                     submitted_ms = NowMs()](const absl::Status& status) {
    if (!status.ok() || !*revokes || !of_client) return reply(status);
    guard_->AwaitMembers(submitted_ms, reply);
  };
  const auto edit = [edit = std::move(request.edit), revokes](const CatalogEntries& entries, bool repeated) {
    absl::StatusOr<CatalogEntries> changes = edit(entries, repeated);
    *revokes = changes.ok() && MayRevoke(entries, *changes, repeated);
    if (changes.ok()) DeletedUsers::Record(entries, &*changes);
    return changes;
  };
  protocol_->Submit({request.fingerprint, edit, done});
}

// Even changes that seem to need nothing take a round, because this node's version may be outdated.
void CatalogRunner::ProposeOwnChanges() {
  if (NowMs() < next_proposal_ms_ || protocol_->stage() != Stage::kActive) return;
  if (baseline_->AwaitsAgreement() && protocol_->AllConfiguredAlike()) {
    baseline_->OnAgreement(protocol_->saved().state.entries);
  }
  if (!baseline_->HasProposal() || !protocol_->WaitingFor().empty()) return;
  next_proposal_ms_ = INT64_MAX;
  const auto done = [this](const absl::Status& status) {
    next_proposal_ms_ = NowMs() + kProposeAgainMs;
    proposal_decided_ = !absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status);
  };
  Submit({.edit = [this](const CatalogEntries& entries, bool) { return baseline_->Proposal(entries); }, .done = done});
}

void CatalogRunner::FinishOwnChanges() {
  const CatalogEntries& entries = protocol_->saved().state.entries;
  CatalogEntries undone;
  std::vector<std::string> keys;
  for (const auto& [key, value] : bus::catalog::WithoutUnchanged(std::exchange(provisional_, {}), entries)) {
    const auto entry = entries.find(key);
    undone[key] = entry == entries.end() ? nullptr : entry->second;
    keys.push_back(key);
  }
  if (!undone.empty()) {
    applier_->Apply(entries, undone, /*first=*/false, WaitingClients());
    OnLate(keys);
  }
  baseline_->OnDecided(entries);
}

void CatalogRunner::ReviewImpliedSharing() {
  const ConfigPtr config = parts_.node->config();
  const bool had_catalog = report_.active || report_.locked;
  if (protocol_.has_value() && !had_catalog) implied_.Ask(*config, *topology_, *protocol_);
  implied_.Record(*config, had_catalog);
  const bool wanted = implied_.wanted(*config);
  if (!config->cluster_shared_state_given && wanted != config->cluster_shared_state) parts_.imply_sharing(wanted);
}

void CatalogRunner::OfferIndexes() {
  if (NowMs() < next_offer_ms_) return;
  CatalogEdit edit = applier_->index_follower().Offer(*topology_);
  if (edit == nullptr) return;
  next_offer_ms_ = INT64_MAX;
  const auto done = [this](const absl::Status& status) {
    next_offer_ms_ = NowMs() + kPatienceMs;
    LOG_IF(WARNING, !status.ok()) << "shared state: this node's search indexes are not shared yet: "
                                  << status.message();
  };
  protocol_->Submit({/*fingerprint=*/0, std::move(edit), done});
}

int64_t CatalogRunner::Tick() {
  for (; !early_.empty() && (!enabled_ || early_.front().first <= NowMs()); early_.pop_front()) {
    early_.front().second.done(absl::UnavailableError(enabled_ ? kNoClusterId : "cluster-shared-state is off"));
  }
  if (protocol_.has_value()) {
    if (report_.active && NowMs() >= next_edit_check_ms_) {
      next_edit_check_ms_ = NowMs() + kEditCheckMs;
      baseline_->CheckForEdits(report_.changes);
    }
    OfferIndexes();
    ProposeOwnChanges();
    protocol_->Tick();
    guard_->Tick(topology_->ok, parts_.node->config()->cluster_node_timeout);
    if (std::exchange(proposal_decided_, false)) FinishOwnChanges();
    applier_->PollLibraries(/*wait_ms=*/0);
  }
  if (topology_ != nullptr) {
    ReviewImpliedSharing();
    Report();
  }
  if (!enabled_) return kIdleWakeMs;
  return protocol_.has_value() && protocol_->busy() ? Protocol::kBusyTickMs : Protocol::kTickMs;
}

// ---- Reports

void CatalogRunner::Describe(const bus::catalog::State& state) {
  report_.state = StageName(Stage::kActive);
  report_.active = true;
  report_.blocked = report_.joining = report_.locked = false;
  report_.changes = state.serial;
  // While the voters change, a new one cannot yet make up for the loss of a former one.
  report_.voters = std::ranges::count_if(state.voters, [&](const auto& voter) {
    const auto former = state.former_voters.find(voter.first);
    return state.former_voters.empty() || (former != state.former_voters.end() && *former == voter);
  });
  report_.users = report_.libraries = 0;
  report_.settings.clear();
  for (const auto& [key, value] : state.entries) {
    report_.users += key.starts_with(kUserPrefix) ? 1 : 0;
    report_.libraries += key.starts_with(kLibraryPrefix) ? 1 : 0;
    if (key.starts_with(kSettingPrefix)) report_.settings.push_back(key.substr(kSettingPrefix.size()));
  }
  publish_(report_);
}

void CatalogRunner::Report() {
  const bool running = protocol_.has_value();
  const Stage stage = running ? protocol_->stage() : Stage::kStarting;
  const std::string waiting_for = running ? protocol_->WaitingFor() : enabled_ ? kNoClusterId : "";
  if (report_.waiting_for.empty() || !running) waiting_since_ms_ = NowMs();
  // Without the directive, a node is blocked for a moment whenever it joins a cluster that does not share.
  const bool refused = stage == Stage::kBlocked && parts_.node->config()->cluster_shared_state_given;
  const bool waits_long = !waiting_for.empty() && (refused || NowMs() - waiting_since_ms_ >= kPatienceMs);
  LOG_IF(WARNING, waits_long && (!report_.waits_long || waiting_for != report_.waiting_for))
      << "shared state: " << waiting_for
      << (stage == Stage::kBlocked ? "; until that is resolved, commands change only this node" : "");
  // The only owner of slots would rely on itself alone, although it may have been replaced while it was down.
  const auto is_informed = [this] {
    const bool unconfirmed = topology_->quorum.governed && !topology_->quorum.leading &&
                             topology_->me().slot_count == topology_->slots_assigned;
    return protocol_->Informed() && (!unconfirmed || protocol_->HeardFromAll());
  };
  informed_ = informed_ || (running ? is_informed() : !enabled_ && !topology_->cluster_id.empty());
  const bool forgotten = running && protocol_->Forgotten();
  const bool lacks_state = forgotten || (running && protocol_->LacksState());
  // A cluster that serves without ever having assigned all slots has no ID, and therefore no shared state.
  const bool never_forms = !running && !report_.locked && topology_->slots_assigned != 0 &&
                           !parts_.node->config()->cluster_require_full_coverage;
  report_.state = !enabled_ ? "off" : running ? StageName(stage) : "unformed";
  report_.waiting_for = waiting_for;
  report_.waits_long = waits_long;
  // A member that has yet to report may have a state, which would replace a change that was made on this node alone.
  report_.blocked = stage == Stage::kBlocked && protocol_->HeardFromAll();
  report_.vouches = (informed_ || never_forms) && !lacks_state;
  report_.joining = enabled_ && (forgotten || !report_.active) && !report_.vouches;
  report_.current_until_ms = running && report_.active ? guard_->current_until_ms() : INT64_MAX;
  report_.awake_until_ms = running && report_.active ? guard_->awake_until_ms() : INT64_MAX;
  parts_.withheld->Set(running ? guard_->Withheld() : std::set<std::string>());
  publish_(report_);
}

// ---- bus::catalog::Host

int64_t CatalogRunner::NowMs() { return ReadMonoMs(); }

void CatalogRunner::Send(const std::string& node_id, std::string message) {
  parts_.node->bus()->Submit(bus::CatalogCommand{node_id, std::move(message)}, [](const bus::OperatorReply&) {});
}

absl::Status CatalogRunner::Save(const bus::catalog::Saved& saved, const proto::CatalogRecord* added) {
  absl::Status status = file_.Save(saved, added);
  // A promise, or a change of the voters alone, is not worth a write of nodes.conf.
  const bool has_entries = added == nullptr || !added->update().entries().empty();
  if (status.ok() && has_entries && !saved.state.empty()) NoteRound(saved.state.version.round);
  return status;
}

void CatalogRunner::Apply(const bus::catalog::State& state, const bus::catalog::Changes& changes, bool first) {
  LOG_IF(INFO, first) << "shared state: this node now has the users, settings and functions of the cluster";
  baseline_->OnVersion(state.entries, first);
  applier_->Apply(state.entries, changes, first, WaitingClients());
  std::vector<std::string> users;
  for (const auto& [key, value] : changes) {
    if (key.starts_with(kUserPrefix)) users.push_back(key);
  }
  if (!users.empty()) {
    // This must precede the status that confirms the change.
    guard_->OnUsersChanged();
    parts_.withheld->Set(guard_->Withheld());
    if (NowMs() >= guard_->awake_until_ms()) OnLate(users);
  }
  Describe(state);
}

void CatalogRunner::OnLate(const std::vector<std::string>& keys) { applier_->ReviewLogins(keys, WaitingClients()); }

bus::catalog::Contents CatalogRunner::OwnContents() {
  const ConfigPtr config = parts_.node->config();
  bus::catalog::Contents contents;
  for (const UserPtr& user : parts_.node->acl()->All()) {
    if (!IsLocalEntry(*config, kUserPrefix, user->name())) contents.users += user->digests().whole;
  }
  // A replica gets its primary's libraries, and a new primary those of the node that gives it slots.
  const bus::TopologyPtr topology = parts_.node->topology();
  if (topology->me().primary && (topology->me().slot_count != 0 || parts_.libraries->bytes() != 0)) {
    contents.libraries = parts_.libraries->digest();
  }
  return contents;
}

bus::catalog::Entries CatalogRunner::OwnEntries() {
  const ConfigPtr config = parts_.node->config();
  CatalogEntries entries = applier_->index_follower().OwnEntries();
  for (const UserPtr& user : parts_.node->acl()->All()) {
    if (IsLocalEntry(*config, kUserPrefix, user->name())) continue;
    std::string rules = user->rules().Describe();
    if (!config->aclfile.empty()) PutEntry(kAclFilePrefix, user->name(), BaselineDigest(rules), &entries);
    PutEntry(kUserPrefix, user->name(), std::move(rules), &entries);
  }
  baseline_->ConfiguredUsers().Record(&entries);
  for (const auto& [name, source] : parts_.libraries->Get()) entries[Cat(kLibraryPrefix, name)] = source;
  return entries;
}

}  // namespace skein::node
