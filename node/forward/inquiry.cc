#include "node/forward/inquiry.h"

#include <algorithm>

#include "fmt/format.h"
#include "node/forward/peers.h"
#include "node/forward/request_queue.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

constexpr size_t kMaxInquiryBytes = size_t{64} << 20;

bool NamesInfoSection(Args argv, std::string_view section) {
  return std::ranges::any_of(argv.subspan(1), [section](std::string_view word) { return IsWord(word, section); });
}

}  // namespace

Inquiry::Respondent::~Respondent() {
  if (channel != nullptr) channel->Close();
}

void Inquiry::Respondent::OnReplyBytes(std::string_view bytes, bool last) {
  if (answered) return;
  if (inquiry->received_ + bytes.size() > kMaxInquiryBytes) {
    reply = "-the replies of the nodes exceed 64 MiB: use a filter or a pattern\r\n";
  } else {
    inquiry->received_ += bytes.size();
    reply += bytes;
    if (!last) return;
  }
  answered = true;
  inquiry->OnAnswered();
}

Inquiry::Inquiry(const ForwardContext* context, const ClientState& client, PeerQuestion question, int64_t patience_ms)
    : context_(context), question_(std::move(question)), deadline_ms_(context->loop->now_mono_ms() + patience_ms) {
  ChannelIdentity identity = IdentityOf(*context, client);
  identity.resp = 2;
  AppendIdentity(identity, &identity_);
  answers_->entry_has_slots = context->peers->topology().me().slot_count != 0;
  for (const std::string& id : question_.nodes) awaited_.emplace_back(this, id);
}

std::shared_ptr<const PeerAnswers> Inquiry::Advance() {
  awaited_.remove_if([this](Respondent& respondent) { return Advance(respondent); });
  unanswered_ = awaited_.size();
  return awaited_.empty() ? answers_ : nullptr;
}

bool Inquiry::Advance(Respondent& respondent) {
  if (respondent.answered) {
    const std::string_view reply = respondent.reply;
    if (reply.starts_with('-') || reply.starts_with(kRefusalMark)) {
      const std::string_view line = reply.substr(0, reply.find('\r'));
      NoteMissing(respondent, line.substr(line.starts_with('-') ? 1 : line.find(' ') + 1));
    } else {
      AddPeerAnswer(question_.subject, reply, answers_.get());
    }
    return true;
  }
  const Peers& peers = *context_->peers;
  const bus::NodeIndex index = peers.Find(respondent.node_id);
  const bool failed = index == bus::kNobody || peers.topology().nodes[index].fail;
  // The clients of a failed node are no longer part of the cluster, but its keys are.
  if (failed && question_.subject != Subject::kKeyspace) return true;
  if (failed || (ToleratesMissingNodes(question_.subject) && peers.SeemsDown(index))) {
    NoteMissing(respondent, "it is unreachable");
  } else if (respondent.asked && respondent.channel == nullptr && has_effect()) {
    NoteMissing(respondent, "the connection to it was lost");
  } else if (context_->loop->now_mono_ms() > deadline_ms_) {
    NoteMissing(respondent, peers.Unreachable(index));
  } else {
    if (respondent.channel == nullptr) Ask(respondent, index);
    return false;
  }
  return true;
}

void Inquiry::Ask(Respondent& respondent, bus::NodeIndex node) {
  OutboundLink* const link = context_->peers->LinkTo(node);
  if (link == nullptr) return;
  respondent.asked = true;
  respondent.reply.clear();
  respondent.channel = link->Open(*ParseIdentity(identity_.view()), &respondent);
  respondent.channel->SendAll(question_.command);
}

void Inquiry::NoteMissing(const Respondent& respondent, std::string_view why) {
  const bool may_run_late = has_effect() && respondent.asked && !respondent.answered;
  if (answers_->missing++ != 0 && !may_run_late) return;
  answers_->error =
      fmt::format("ERR {} node {}{}: {}",
                  has_effect() ? "The command may have missed the clients of" : "The reply would be incomplete without",
                  respondent.node_id, may_run_late ? ", or may still run there" : "", why);
}

void Inquiry::Await(const ClientSession& s) {
  constexpr int64_t kRetryMs = 20;
  waiters_.insert(s.st.id);
  context_->agenda->Sleep(s, kRetryMs);
}

void Inquiry::OnAnswered() {
  if (--unanswered_ != 0) return;
  for (const uint64_t id : std::exchange(waiters_, {})) {
    if (const ClientSession* const s = context_->connections->Find(id)) context_->agenda->Schedule(*s);
  }
}

bool Inquiries::AreNeeded(Subject subject, Args argv) {
  constexpr std::string_view kSections[] = {"keyspace", "default", "all", "everything"};
  return subject != Subject::kKeyspace || argv.size() == 1 ||
         std::ranges::any_of(kSections, [argv](std::string_view section) { return NamesInfoSection(argv, section); });
}

std::shared_ptr<Inquiry> Inquiries::Start(Subject subject, Args argv, const ClientState& client, const char** refusal) {
  constexpr int64_t kSharedPatienceMs = 250, kShortPatienceMs = 1000;
  // The lifetime grows with the cluster, so that a loop asks at most ten nodes per second.
  constexpr int64_t kLeastLifetimeMs = 1000, kLifetimePerShardMs = 100;
  const Peers& peers = *context_->peers;
  const int64_t now = context_->loop->now_mono_ms();
  const bool shares = subject == Subject::kKeyspace && !NamesInfoSection(argv, "keyspace");
  if (shares && now < shared_until_ms_ && shared_epoch_ == peers.epoch()) return shared_;
  PeerQuestion question = QuestionFor(subject, argv, peers.topology());
  *refusal = question.refusal;
  if (question.refusal != nullptr) return nullptr;
  const int64_t patience_ms = shares                           ? kSharedPatienceMs
                              : ToleratesMissingNodes(subject) ? kShortPatienceMs
                                                               : ForwardTimeoutMs(context_->loop->config());
  auto inquiry = std::make_shared<Inquiry>(context_, client, std::move(question), patience_ms);
  if (shares) {
    shared_ = inquiry;
    shared_epoch_ = peers.epoch();
    shared_until_ms_ = now + std::max(kLeastLifetimeMs, kLifetimePerShardMs * peers.topology().size);
  }
  return inquiry;
}

bool AnswerAboutSubscriptions(const Broker& broker, ClientSession& s, Args argv) {
  if (argv[0] != kSubscriptionsCommand) return false;
  if (argv.size() == 3 && argv[1] == "RECEIVERS") {
    s.Write(&s.out, [&](ReplyWriter& reply) { reply.Integer(broker.CountClients(argv[2])); });
    return true;
  }
  if (argv.size() != 2 || argv[1] != "PATTERNS") return false;
  std::set<std::string> patterns;
  broker.ForEachRegistry([&](const Registry& registry) {
    registry.ForEach(SubscriptionKind::kPattern, [&](const Channel& pattern) { patterns.insert(pattern.name); });
  });
  s.Write(&s.out, [&](ReplyWriter& reply) {
    reply.Array(patterns.size());
    for (const std::string& pattern : patterns) reply.Bulk(pattern);
  });
  return true;
}

}  // namespace skein::node
