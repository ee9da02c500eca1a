#include "bus/gossip/inquiries.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bus/state/limits.h"

namespace skein::bus {
namespace {
constexpr int64_t kAnswerMs = 2000;  // more than a healthy node ever needs
constexpr int64_t kGoodMs = 500;

// A status with only the clock offset, to be appended to the node's own. The node has read its clock between the
// question and the answer, so a slow network or a busy node is never taken for a wrong clock.
std::string ClockOffset(int64_t asked_unix_ms, int64_t their_unix_ms, int64_t now_unix_ms) {
  if (their_unix_ms <= 0 || their_unix_ms > INT64_MAX / 4 || now_unix_ms < asked_unix_ms) return "";
  proto::NodeStatus status;
  status.set_clock_offset_ms(their_unix_ms - std::clamp(their_unix_ms, asked_unix_ms, now_unix_ms));
  return status.SerializeAsString();
}
}  // namespace

void Inquiries::Reply(uint64_t request, OperatorReply::Kind kind, std::string text) {
  if (auto internal = internal_.extract(request)) {
    return internal.mapped()(kind == OperatorReply::Kind::kError ? std::nullopt : std::optional(std::move(text)));
  }
  out_->Add(ReplyEffect{request, {kind, std::move(text), 0}});
}

// ---- This node asks ------------------------------------------------------------------------------------------------

void Inquiries::Ask(uint64_t request, const std::string& id, bool details) {
  const Node* const node = table_->FindHex(id);
  if (node == nullptr) return Reply(request, OperatorReply::Kind::kError, absl::StrCat("ERR Unknown node ", id));
  if (node->self) return Describe(details, {0, request});
  if (node->link() == 0) return Reply(request, OperatorReply::Kind::kError, "ERR there is no link to this node");
  if (asked_.size() >= kMaxInquiries) {
    return Reply(request, OperatorReply::Kind::kError, "ERR too many requests to other nodes are in progress");
  }
  auto message = std::make_shared<proto::BusMessage>();
  message->mutable_inquiry()->set_number(++last_number_);
  message->mutable_inquiry()->set_details(details);
  asked_.emplace(last_number_, Asked{request, node->id(), clock_.now() + kAnswerMs, clock_.unix_ms()});
  out_->SendTo(*node, std::move(message));
}

void Inquiries::Ask(const NodeId& id, Done done) {
  internal_.emplace(next_internal_, std::move(done));
  Ask(next_internal_--, id.Hex(), /*details=*/false);
}

void Inquiries::OnAnswer(const Node& from, const proto::InquiryAnswer& answer) {
  const auto asked = asked_.find(answer.number());
  if (asked == asked_.end() || asked->second.whom != from.id()) return;
  if (answer.account().size() > kMaxAccountBytes) {
    Reply(asked->second.request, OperatorReply::Kind::kError, "ERR the node's reply is too large");
  } else {
    Reply(asked->second.request, OperatorReply::Kind::kStatus,
          answer.account() + ClockOffset(asked->second.unix_ms, answer.unix_ms(), clock_.unix_ms()));
  }
  asked_.erase(asked);
}

// ---- This node is asked --------------------------------------------------------------------------------------------

void Inquiries::OnInquiry(LinkId link, const proto::Inquiry& inquiry) {
  if (link != 0) Describe(inquiry.details(), {link, inquiry.number()});
}

void Inquiries::Describe(bool details, Inquirer inquirer) {
  Own& own = own_[details ? 1 : 0];
  // An operator who asks this node expects to see what has just happened on it.
  if (inquirer.link != 0 && clock_.now() < own.good_until_ms) return Answer(inquirer, own.account);
  if (own.waiting.size() >= kMaxInquirers) {
    // Another member asks again; this node's own console is owed a reply.
    if (inquirer.link == 0) Reply(inquirer.number, OperatorReply::Kind::kError, "ERR this node is overloaded");
    return;
  }
  own.waiting.push_back(inquirer);
  if (own.gathering_until_ms >= 0) return;
  own.gathering_until_ms = clock_.now() + kAnswerMs;
  out_->Add(DescribeEffect{details});
}

void Inquiries::OnDescribed(const DescribedEvent& event) {
  Own& own = own_[event.details ? 1 : 0];
  own.account = event.account;
  own.good_until_ms = clock_.now() + kGoodMs;
  own.gathering_until_ms = -1;
  for (const Inquirer& inquirer : std::exchange(own.waiting, {})) Answer(inquirer, own.account);
}

void Inquiries::Answer(const Inquirer& inquirer, const std::string& account) {
  if (inquirer.link == 0) return Reply(inquirer.number, OperatorReply::Kind::kStatus, account);
  auto message = std::make_shared<proto::BusMessage>();
  message->mutable_inquiry_answer()->set_number(inquirer.number);
  message->mutable_inquiry_answer()->set_account(account);
  message->mutable_inquiry_answer()->set_unix_ms(clock_.unix_ms());
  out_->Send(inquirer.link, std::move(message));
}

// ---- Time ----------------------------------------------------------------------------------------------------------

void Inquiries::Tend() {
  while (!asked_.empty() && asked_.begin()->second.until_ms <= clock_.now()) {
    Reply(asked_.begin()->second.request, OperatorReply::Kind::kError, "ERR the node has not answered");
    asked_.erase(asked_.begin());
  }
  for (Own& own : own_) {
    if (own.gathering_until_ms < 0 || clock_.now() < own.gathering_until_ms) continue;
    own.gathering_until_ms = -1;
    for (const Inquirer& inquirer : std::exchange(own.waiting, {})) {
      if (inquirer.link == 0)
        Reply(inquirer.number, OperatorReply::Kind::kError, "ERR this node's event loops are stalled");
    }
  }
}

}  // namespace skein::bus
