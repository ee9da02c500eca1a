// Asks other nodes a PeerQuestion, each on a channel of its own. README.md has the rules. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_INQUIRY_H_
#define SKEIN_NODE_FORWARD_INQUIRY_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "node/forward/forward_context.h"
#include "node/forward/outbound_link.h"
#include "node/forward/peer_question.h"

namespace skein::node {

class Inquiry {
 public:
  // Asks as the user of `client`. A node that has not answered after `patience_ms` is reported as missing.
  Inquiry(const ForwardContext* context, const ClientState& client, PeerQuestion question, int64_t patience_ms);
  Inquiry(const Inquiry&) = delete;
  Inquiry& operator=(const Inquiry&) = delete;

  // Sends what can be sent, and collects what has arrived. Returns null until no node is awaited any more.
  std::shared_ptr<const PeerAnswers> Advance();
  // Schedules the session when it should call Advance again.
  void Await(const ClientSession& s);
  size_t memory() const { return received_; }

 private:
  struct Respondent final : ChannelUser {
    Respondent(Inquiry* its_inquiry, std::string id) : inquiry(its_inquiry), node_id(std::move(id)) {}
    Respondent(const Respondent&) = delete;
    ~Respondent();
    void OnReplyBytes(std::string_view bytes, bool last) override;
    void OnBacklog() override { channel->GiveCredit(); }
    void OnEnd(ChannelEnd) override { channel = nullptr; }

    Inquiry* const inquiry;
    const std::string node_id;
    ForwardChannel* channel = nullptr;
    std::string reply;
    bool asked = false, answered = false;
  };

  // Returns whether the node is no longer awaited.
  bool Advance(Respondent& respondent);
  void Ask(Respondent& respondent, bus::NodeIndex node);
  void NoteMissing(const Respondent& respondent, std::string_view why);
  void OnAnswered();
  bool has_effect() const {
    return question_.subject == Subject::kClientKill || question_.subject == Subject::kClientUnblock;
  }

  const ForwardContext* const context_;
  const PeerQuestion question_;
  const int64_t deadline_ms_;
  // The client's identity is kept encoded, because the client may disconnect while other clients still wait.
  Buffer identity_;
  std::list<Respondent> awaited_;
  size_t unanswered_ = 0;  // the respondents in `awaited_` that have not answered
  size_t received_ = 0;    // bytes
  std::set<uint64_t> waiters_;
  const std::shared_ptr<PeerAnswers> answers_ = std::make_shared<PeerAnswers>();
};

// Starts the inquiries of one loop. INFO commands share one inquiry, because many clients send INFO when they connect.
class Inquiries {
 public:
  explicit Inquiries(const ForwardContext* context) : context_(context) {}

  // Whether the reply to this command depends on other nodes.
  static bool AreNeeded(Subject subject, Args argv);
  // Returns null, and sets `refusal`, if the question cannot be asked.
  std::shared_ptr<Inquiry> Start(Subject subject, Args argv, const ClientState& client, const char** refusal);
  // Completes the shared inquiry even if its clients have left.
  void Tick() {
    if (shared_ != nullptr) shared_->Advance();
  }

 private:
  const ForwardContext* const context_;
  std::shared_ptr<Inquiry> shared_;
  uint64_t shared_epoch_ = 0;
  int64_t shared_until_ms_ = 0;
};

// If this unknown command of a channel is kSubscriptionsCommand, answers it and returns true.
bool AnswerAboutSubscriptions(const Broker& broker, ClientSession& s, Args argv);

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_INQUIRY_H_
