#include "node/replies/loop_survey.h"

#include <atomic>
#include <chrono>
#include <memory>
#include <thread>
#include <utility>

namespace skein::node {
namespace {

// How long a transaction or a script waits for the other loops.
constexpr int64_t kSurveyTimeoutMs = 5000;
constexpr std::chrono::microseconds kSurveyStep(20);

struct Survey {
  std::shared_ptr<void> token;  // of ClientPlacement
  std::vector<std::string> parts;
  std::atomic<uint32_t> left{0};
  std::function<void(std::shared_ptr<Survey>)> done;  // null: somebody is waiting for `left`
};

}  // namespace

void LoopSurvey::Ask(Call& call, const Part& part, const Whole& whole) {
  if (loop_->loops().count() == 1) return whole(*call.reply, {part(*call.loop)});
  AskWithHold(
      call, [part](Loop& loop, const Loop::ReplyHold&) { return part(loop); }, whole);
}

void LoopSurvey::AskWithHold(Call& call, const HoldingPart& part, const Whole& whole) {
  const uint32_t count = loop_->loops().count();
  const bool in_unit = call.caller.scripted || call.caller.queued;
  if (count == 1 && (in_unit || loop_->config().proxy_port == 0))
    return whole(*call.reply, {part(*call.loop, nullptr)});
  const auto survey = std::make_shared<Survey>();
  survey->token = placement_->BeginSurvey();
  survey->parts.resize(count);
  survey->left = count;
  if (in_unit) {
    locks_->MarkLong();  // the other loops must not wait for its locks
  } else {
    auto& s = static_cast<ClientSession&>(*call.session);
    survey->done = [deferred = deferred_, client = s.st.id, ticket = deferred_->Defer(s), whole](auto answered) {
      deferred->Post(client, ticket, [answered, whole](ReplyWriter& reply) { whole(reply, answered->parts); });
    };
  }
  const auto answer = [survey, part, in_unit](Loop& loop) {
    const Loop::ReplyHold hold(survey.get(), [survey](void*) {
      if (--survey->left == 0 && survey->done) survey->done(survey);
    });
    survey->parts[loop.index()] = part(loop, in_unit ? nullptr : hold);
  };
  const bool by_mail = placement_->moving();
  for (uint32_t i = 0; i < count; ++i) {
    if (i != loop_->index() || by_mail) apis_->Post(i, answer, MessageKind::kImmediate);
  }
  if (!by_mail) answer(*call.loop);
  if (!in_unit) return;
  const int64_t deadline = ReadMonoMs() + kSurveyTimeoutMs;
  while (survey->left != 0) {
    if (ReadMonoMs() > deadline) return call.reply->Error("TRYAGAIN another loop of this node does not answer");
    std::this_thread::sleep_for(kSurveyStep);
    loop_->RunImmediateMessages();  // another loop may be asking the same
  }
  whole(*call.reply, survey->parts);
}

}  // namespace skein::node
