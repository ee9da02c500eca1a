#include "node/forward/coordinator.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "node/api/refusals.h"
#include "node/forward/abandoned_transactions.h"
#include "node/forward/agenda.h"
#include "node/forward/peers.h"
#include "node/forward/refusal_code.h"
#include "node/forward/reply_scanner.h"
#include "node/util/numbers.h"
#include "node/util/random.h"
#include "node/util/random_id.h"
#include "storage/base/backoff.h"
#include "storage/base/kill_point.h"

namespace skein::node {
namespace {

// An attempt holds its locks for about this long while it waits for another node. The time doubles when it runs out.
constexpr int64_t kFirstPatienceMs = 250, kMostPatienceMs = 16'000;
// A large part starts with more, because each attempt logs and replicates it.
constexpr size_t kBytesPerPatientMs = size_t{32} << 10;
// After this many reads whose slots had changed, the next one takes locks.
constexpr uint32_t kMostOutdatedReads = 2;
constexpr uint32_t kImmediateRetries = 2;
constexpr storage::Backoff<int64_t> kRestMs{1, 80};

std::string NewTransactionId(std::string_view stamp, size_t parts) {
  thread_local const std::string loop = RandomId().substr(0, 16);
  thread_local uint64_t count = 0;
  return fmt::format("{}{}{:x}-{}", stamp.substr(0, kTokenBytes), loop, ++count, parts);
}

}  // namespace

Coordinator::Coordinator(const ForwardContext* context, ClientSession* session, RequestQueue* queue,
                         Operation* operation, Options options)
    : context_(*context),
      s_(*session),
      queue_(*queue),
      operation_(*operation),
      options_(options),
      began_ms_(now_ms()),
      patience_ms_(kFirstPatienceMs) {}

size_t Coordinator::memory() const {
  size_t bytes = 0;
  for (const NodePart& part : layout_.parts()) bytes += part.reply.size();
  return bytes;
}

Coordinator::Result Coordinator::Advance() {
  while (!s_.dropped && !s_.closing && !s_.st.close_now) {
    if (!queue_.empty() && deadline_ms_ != 0 && now_ms() >= deadline_ms_) {
      patience_ms_ = std::min(2 * patience_ms_, kMostPatienceMs);
      queue_.AbandonSteps();
    }
    if (!queue_.empty()) {
      if (deadline_ms_ != 0 && !context_.agenda->sleeps(s_)) context_.agenda->Sleep(s_, deadline_ms_ - now_ms());
      break;
    }
    if (now_ms() < resume_ms_) {
      context_.agenda->Sleep(s_, resume_ms_ - now_ms());
      break;
    }
    const Verdict verdict = TakeReplies();
    if ((stage_ == Stage::kPrepare || stage_ == Stage::kDecide) && verdict <= Verdict::kBusy)
      queued_ms_ += now_ms() - step_began_ms_;
    Next next;
    switch (stage_) {
      case Stage::kStart:
        next = Start();
        break;
      case Stage::kFetchToken:
        next = verdict <= Verdict::kOutdated ? Start() : Retry(verdict);
        break;
      case Stage::kRead:
        next = OnRead(verdict);
        break;
      case Stage::kExec:
        next = OnExec(verdict);
        break;
      case Stage::kPrepare:
        next = OnPrepare(verdict);
        break;
      case Stage::kDecide:
        next = OnDecide(verdict);
        break;
      case Stage::kAbort:
        next = Retry(abort_reason_);
        break;
      case Stage::kRun:
        next = OnRun(verdict);
        break;
      case Stage::kRunAgain:
        next = Run();
    }
    if (next.has_value()) return *next;
  }
  return Result::kWaiting;
}

void Coordinator::Abandon() {
  AbandonedTransaction transaction{id_, {}};
  const std::span<NodePart> parts = layout_.parts();
  for (size_t i = 0; i < parts.size(); ++i) {
    const bool aborting = stage_ == Stage::kAbort && std::ranges::count(asked_, i) != 0;
    if (aborting || (parts[i].may_hold && !parts[i].done)) transaction.participants.push_back(parts[i].node_id);
  }
  if (stage_ == Stage::kStart || transaction.participants.empty()) return;
  if (stage_ == Stage::kDecide) transaction.decider = parts.back().node_id;
  if (stage_ == Stage::kRun || stage_ == Stage::kRunAgain) transaction.terms = terms_;
  context_.abandoned->Add(std::move(transaction));
}

// ---- Steps

bool Coordinator::AllLinked() {
  Peers& peers = *context_.peers;
  bool all = true;
  for (const NodePart& part : layout_.parts()) {
    if (peers.LinkTo(part.node) != nullptr) continue;
    error_ = fmt::format("-{}\r\n", peers.Unreachable(part.node));
    all = false;
  }
  return all;
}

Coordinator::Next Coordinator::Start() {
  stage_ = Stage::kStart;
  if (options_.watched && !queue_.watch_intact()) return Result::kChanged;
  Peers& peers = *context_.peers;
  operation_.ForgetFailures();
  if (operation_.covers_shards()) included_primaries_ = operation_.CoverShards(peers.topology(), named_primaries_);
  const std::vector<std::string> watching = options_.watched ? queue_.WatchingNodes() : std::vector<std::string>();
  const auto is_replaced = [&](const std::string& id) {
    return peers.Find(id) == bus::kNobody || !peers.topology().nodes[peers.Find(id)].primary;
  };
  if (std::ranges::any_of(watching, is_replaced)) return Result::kChanged;
  if (const char* const error = layout_.Assign(operation_, peers.topology(), watching)) {
    error_ = fmt::format("-{}\r\n", error);
    return Retry(Verdict::kUnavailable);
  }
  if (!AllLinked()) return Retry(Verdict::kUnavailable);
  const std::span<NodePart> parts = layout_.parts();
  const NodePart& decider = parts.back();
  const auto publishes = [this](uint32_t piece) { return operation_.pieces()[piece].command->publishes; };
  if (std::ranges::any_of(decider.pieces, publishes) && !queue_.MayPublishOn(decider.node)) return Result::kWaiting;

  if (operation_.covers_shards()) {
    if (peers.topology().slots_assigned != bus::kSlots) {
      error_ = "-CLUSTERDOWN Hash slot not served\r\n";
      return Retry(Verdict::kUnavailable);
    }
    // If each owner has the slots that this node expects, every slot is covered once.
    for (NodePart& part : parts) part.coverage = SlotsDigest(peers.topology().nodes[part.node]) + included_primaries_;
  }
  if (parts.size() == 1 || (operation_.covers_shards() && operation_.only_reads() && !keys_move_)) {
    for (size_t i = 0; i < parts.size(); ++i) {
      Add(i, parts[i].node_id, {.verb = PartVerb::kExec, .waits = true, .watched = options_.watched});
    }
    return Submit(Stage::kExec);
  }
  if (operation_.only_reads() && !options_.watched && !keys_move_ && outdated_reads_ < kMostOutdatedReads) {
    has_stamps_ = true;
    for (size_t i = 0; i < parts.size(); ++i) {
      const std::string& stamp = peers.LinkTo(parts[i].node)->stamp();
      has_stamps_ = has_stamps_ && !stamp.empty();
      Add(i, parts[i].node_id, {.verb = PartVerb::kRead, .about = stamp, .waits = true});
    }
    return Submit(Stage::kRead);
  }
  for (const NodePart& part : parts.first(parts.size() - 1)) {
    size_t bytes = 0;
    for (const uint32_t piece : part.pieces) bytes += RoomForCommand(operation_.WordsOf(operation_.pieces()[piece]));
    patience_ms_ = std::max(patience_ms_, static_cast<int64_t>(bytes / kBytesPerPatientMs));
    if (bytes <= kMostPreparedBytes) continue;
    error_ = fmt::format("-ERR A request that spans shards can send at most {} MiB to one shard: divide it\r\n",
                         kMostPreparedBytes >> 20);
    return Result::kRefused;
  }
  const std::string& stamp = peers.LinkTo(decider.node)->stamp();
  if (stamp.empty()) {
    Add(parts.size() - 1, decider.node_id, {.verb = PartVerb::kToken});
    return Submit(Stage::kFetchToken);
  }
  id_ = NewTransactionId(stamp, operation_.only_reads() ? 0 : parts.size());
  prepared_ = 0;
  attempt_began_ms_ = now_ms();
  decide_before_ms_ = INT64_MAX;
  return Prepare();
}

// The first attempt asks all participants at once, and none waits. Later ones ask them in order.
Coordinator::Next Coordinator::Prepare() {
  const std::span<NodePart> parts = layout_.parts();
  const bool waits = !options_.divisible && (failures_ != 0 || options_.watched || parts.size() == 2);
  const bool hurries = !waits || prepared_ != 0;
  for (const size_t end = waits ? prepared_ + 1 : parts.size() - 1; prepared_ < end; ++prepared_) {
    parts[prepared_].may_hold = true;
    Add(prepared_, parts[prepared_].node_id,
        {.verb = PartVerb::kPrepare,
         .id = id_,
         .about = parts.back().shard_id,
         .patience_ms = patience_ms_,
         .waits = waits,
         .hurries = hurries,
         .watched = parts[prepared_].watches});
  }
  return Submit(Stage::kPrepare, hurries);
}

Coordinator::Next Coordinator::Decide() {
  storage::KillPoint("transaction.prepared");
  const std::span<NodePart> parts = layout_.parts();
  std::string participants;
  for (const NodePart& part : parts.first(parts.size() - 1))
    participants.append(participants.empty() ? "" : ",").append(part.shard_id);
  Add(parts.size() - 1, parts.back().node_id,
      {.verb = PartVerb::kDecide,
       .id = id_,
       .about = participants,
       .skipped = Terms(operation_.Skipped(), decide_before_ms_),
       .patience_ms = patience_ms_,
       .waits = layout_.in_order() && !options_.divisible,
       .hurries = true,
       .watched = parts.back().watches});
  return Submit(Stage::kDecide);
}

std::string Coordinator::PrimaryIdOf(const NodePart& part) const {
  const bus::NodeIndex primary = context_.peers->PrimaryOf(part.shard_id);
  return primary == bus::kNobody || failures_ == 0 ? part.node_id : context_.peers->topology().nodes[primary].id();
}

// A participant that misses this asks the decider.
Coordinator::Next Coordinator::Abort(Verdict why) {
  abort_reason_ = why;
  const std::span<NodePart> parts = layout_.parts();
  for (size_t i = 0; i < parts.size(); ++i) {
    if (std::exchange(parts[i].may_hold, false)) Add(i, PrimaryIdOf(parts[i]), {.verb = PartVerb::kAbort, .id = id_});
  }
  return asked_.empty() ? Retry(why) : Submit(Stage::kAbort, /*hurries=*/true);
}

Coordinator::Next Coordinator::Run() {
  const std::span<NodePart> parts = layout_.parts();
  for (size_t i = 0; i < parts.size(); ++i) {
    if (parts[i].done) continue;
    Add(i, PrimaryIdOf(parts[i]), {.verb = PartVerb::kRun, .id = id_, .skipped = terms_, .watched = parts[i].watches});
  }
  return Submit(Stage::kRun);
}

Coordinator::Next Coordinator::Retry(Verdict why) {
  stage_ = Stage::kStart;
  outdated_reads_ = 0;
  if (why == Verdict::kChanged) return Result::kChanged;
  if (options_.divisible && (why != Verdict::kOutdated || failures_ != 0)) return Result::kDivide;
  if (why == Verdict::kRefused) return Result::kRefused;
  // A participant that has waited for twice the patience makes the decider refuse the ID.
  const bool too_slow = why == Verdict::kOutdated && prepared_ != 0 && now_ms() - attempt_began_ms_ > patience_ms_;
  if (why == Verdict::kBusy || too_slow) patience_ms_ = std::min(2 * patience_ms_, kMostPatienceMs);
  if (why != Verdict::kRedirected && why != Verdict::kUnavailable)
    error_ = "-TRYAGAIN The keys are locked by other transactions, or are being moved\r\n";
  const int64_t long_ago = now_ms() - ForwardTimeoutMs(context_.loop->config());
  const Peers& peers = *context_.peers;
  const auto is_down = [&](const NodePart& part) { return peers.DownSince(peers.Find(part.node_id), long_ago); };
  const bool hopeless =
      why == Verdict::kUnavailable && (std::ranges::any_of(layout_.parts(), is_down) ||
                                       (error_.starts_with("-CLUSTERDOWN") &&
                                        (peers.ClusterDownSince(long_ago) || peers.DownSince(bus::kNobody, long_ago))));
  if (hopeless || IsWaitOver()) return Result::kTimedOut;
  ++context_.loop->stats().proxy_retries;
  // The node that a redirection has named may have failed, or may not have learned of the change yet.
  if (why == Verdict::kUnavailable) layout_.ForgetRedirections();
  if (++failures_ <= kImmediateRetries && why != Verdict::kUnavailable) return std::nullopt;
  return Rest(Stage::kStart);
}

Coordinator::Next Coordinator::Rest(Stage then) {
  stage_ = then;
  const int64_t most_ms = kRestMs.Delay(failures_ - std::min(failures_, kImmediateRetries));
  resume_ms_ = now_ms() + 1 + static_cast<int64_t>(RandomBelow(most_ms));
  return std::nullopt;
}

// ---- Replies

Coordinator::Next Coordinator::OnRead(Verdict verdict) {
  if (verdict == Verdict::kOk) return Result::kDone;
  if (verdict != Verdict::kOutdated) return Retry(verdict == Verdict::kInDoubt ? Verdict::kUnavailable : verdict);
  // The replies have brought newer stamps.
  outdated_reads_ += has_stamps_ ? 1 : 0;
  return options_.divisible && outdated_reads_ == kMostOutdatedReads ? Result::kDivide : Start();
}

Coordinator::Next Coordinator::OnExec(Verdict verdict) {
  if (verdict == Verdict::kOk) return Result::kDone;
  if (verdict != Verdict::kInDoubt) return Retry(verdict);
  return operation_.only_reads() ? Retry(Verdict::kUnavailable) : Result::kInDoubt;
}

Coordinator::Next Coordinator::OnPrepare(Verdict verdict) {
  if (verdict != Verdict::kOk) return Abort(verdict == Verdict::kInDoubt ? Verdict::kUnavailable : verdict);
  if (HasGivenUp(s_.fd, now_ms() - began_ms_)) return Abort(Verdict::kLocked);
  return prepared_ + 1 < layout_.parts().size() ? Prepare() : Decide();
}

Coordinator::Next Coordinator::OnDecide(Verdict verdict) {
  // Only the decider's shard knows the outcome now, and the participants will ask it. A read has no outcome.
  if (verdict == Verdict::kInDoubt) return operation_.only_reads() ? Abort(Verdict::kUnavailable) : Result::kInDoubt;
  if (verdict != Verdict::kOk) return Abort(verdict);
  storage::KillPoint("transaction.decided");
  failures_ = 0;
  return Run();
}

Coordinator::Next Coordinator::OnRun(Verdict verdict) {
  if (std::ranges::all_of(layout_.parts(), &NodePart::done)) return Result::kDone;
  if (verdict != Verdict::kChanged && !IsWaitOver()) {
    ++failures_;
    return Rest(Stage::kRunAgain);
  }
  error_ = "-INDOUBT The transaction has been committed, but the replies of one shard were lost\r\n";
  return operation_.only_reads() ? Retry(Verdict::kUnavailable) : Result::kInDoubt;
}

void Coordinator::Add(size_t index, const std::string& node_id, PartRequest request) {
  const NodePart& part = layout_.parts()[index];
  const bool runs = request.verb == PartVerb::kExec || request.verb == PartVerb::kDecide;
  const bool has_pieces = runs || request.verb == PartVerb::kRead || request.verb == PartVerb::kPrepare;
  std::vector<std::string_view> words;
  constexpr size_t kUsualWordsOfPiece = 4;
  words.reserve(kUsualWordsOfPiece * part.pieces.size());
  std::vector<std::shared_ptr<Script>> scripts;
  bool publishes = false;
  for (const uint32_t number : has_pieces ? std::span(part.pieces) : std::span<const uint32_t>()) {
    const Operation::Piece& piece = operation_.pieces()[number];
    const Args more = operation_.WordsOf(piece);
    words.insert(words.end(), more.begin(), more.end());
    publishes = publishes || piece.command->publishes;
    if (piece.command->script != nullptr) scripts.push_back(piece.command->script);
  }
  request.words = words;
  if (has_pieces) request.coverage = part.coverage;
  // Only a part without effects can be abandoned with kLarge.
  request.writes = operation_.writes();
  request.divisible = options_.divisible && (operation_.only_reads() || operation_.writes());
  std::string head;
  RequestPart& step = queue_.AddPart(request.Encode(&head));
  step.kind = RequestPart::Kind::kStep;
  step.target = node_id;
  step.asking = part.asking && has_pieces;
  step.write = (runs || request.verb == PartVerb::kRun) && !operation_.only_reads();
  step.publishes = publishes;
  step.scripts = std::move(scripts);
  asked_.push_back(index);
}

Coordinator::Next Coordinator::Submit(Stage stage, bool hurries) {
  stage_ = stage;
  step_began_ms_ = now_ms();
  deadline_ms_ = hurries ? now_ms() + patience_ms_ * 3 / 2 : 0;
  queue_.SubmitSteps();
  return std::nullopt;
}

Coordinator::Verdict Coordinator::TakeReplies() {
  std::vector<StepReply> replies = queue_.TakeStepReplies();
  const std::vector<size_t> asked = std::exchange(asked_, {});
  CHECK_EQ(replies.size(), asked.size());
  Verdict worst = Verdict::kOk;
  for (size_t i = 0; i < replies.size() && stage_ != Stage::kAbort; ++i) {
    const bool is_error = replies[i].text.empty() || replies[i].text.view().starts_with('-');
    std::string error = is_error ? RequestQueue::FinalError(replies[i].text.view()) : "";
    const Verdict verdict = TakeReply(layout_.parts()[asked[i]], std::move(replies[i]));
    if (verdict > worst && is_error) error_ = std::move(error);
    worst = std::max(worst, verdict);
  }
  return worst;
}

Coordinator::Verdict Coordinator::TakeReply(NodePart& part, StepReply reply) {
  if (const std::string_view text = reply.text.view(); !text.starts_with('*')) {
    if (text.starts_with("-INDOUBT")) return Verdict::kInDoubt;
    if (!reply.temporary) return Verdict::kRefused;
    if (reply.redirection.empty()) return Verdict::kUnavailable;
    const std::string_view rest = text.substr(text.find(' ') + 1);
    uint64_t slot = 0;
    if (!ParseUint64(rest.substr(0, rest.find(' ')), &slot) || slot >= storage::kSlots) return Verdict::kUnavailable;
    const bool asking = RefusalCodeOf(text.substr(1)) == RefusalCode::kAsk;
    // A watch does not follow its slot. The first redirections may concern keys that are not watched.
    if (part.watches && failures_ >= kImmediateRetries) return Verdict::kChanged;
    layout_.Redirect(static_cast<uint16_t>(slot), std::move(reply.redirection), asking);
    return Verdict::kRedirected;
  }
  part.reply = std::move(reply.text);
  std::string_view rest = part.reply.view();
  const int64_t pieces = TakeReplyHeader(&rest) - 3;
  const std::string_view status_line = node::TakeReply(&rest);
  const auto status = static_cast<PartStatus>(status_line.size() > 1 ? status_line[1] : 0);
  operation_.TakeFailures(&rest);
  for (int64_t i = 0; i < pieces; ++i) {
    const std::string_view of_piece = node::TakeReply(&rest);
    if (std::cmp_less(i, part.pieces.size())) operation_.pieces()[part.pieces[i]].reply = of_piece;
  }
  const std::string_view stamp = TakeBulkReply(&rest);
  const bus::NodeIndex node = context_.peers->Find(reply.node_id);
  if (OutboundLink* const link = node != bus::kNobody ? context_.peers->LinkTo(node) : nullptr) link->set_stamp(stamp);
  const std::string_view terms = status_line.size() > 4 ? status_line.substr(2, status_line.size() - 4) : "";
  if (stage_ == Stage::kDecide) terms_ = terms;
  if (stage_ == Stage::kPrepare)
    decide_before_ms_ = std::min(decide_before_ms_, TimeInTerms(terms).value_or(INT64_MAX));
  part.done = status == PartStatus::kOk && (stage_ == Stage::kDecide || stage_ == Stage::kRun);
  part.may_hold = part.may_hold && status == PartStatus::kOk;
  switch (status) {
    case PartStatus::kOk:
      return Verdict::kOk;
    case PartStatus::kOutdated:
      return Verdict::kOutdated;
    case PartStatus::kLarge:
      return Verdict::kLarge;
    case PartStatus::kLocked:
      return Verdict::kLocked;
    case PartStatus::kBusy:
      return Verdict::kBusy;
    case PartStatus::kMoving:
      keys_move_ = true;
      if (named_primaries_.find(terms) == std::string::npos) named_primaries_ += terms;
      return Verdict::kMoving;
    default:
      return Verdict::kChanged;  // For kRun, the part has run without this node, so no attempt can get its replies.
  }
}

}  // namespace skein::node
