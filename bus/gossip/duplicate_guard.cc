#include "bus/gossip/duplicate_guard.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace skein::bus {

DuplicateGuard::Verdict DuplicateGuard::OnHello(Node* member, const MessageEvent& event, uint64_t process) {
  if (member->process == 0 || process == member->process) return Verdict::kAccept;
  if (member->out.state != OutLink::kBound) {
    Remove(*member);
    return Verdict::kAccept;
  }
  Caller& caller = callers_[member->id()];
  if (caller.process != process || caller.pinged_link != member->out.id) {
    pinger_->Ping(member, Tell::kNothing);
    caller = {process, event.link, event.remote_ip, member->out.id, member->ping_seq, now()};
  }
  caller.link = event.link;
  // A node that has moved away from a lost host waits this long. If the known process was only paused, it must greet
  // again, and is then the one that is told to stop.
  constexpr int64_t kMaxWaitMs = 2000;
  if (now() - caller.pinged_ms < std::min(timeout() / 2, kMaxWaitMs)) return Verdict::kIgnore;
  Remove(*member);
  return Verdict::kReplace;
}

void DuplicateGuard::OnPong(const Node& member, LinkId link, uint64_t seq) {
  if (callers_.empty()) return;
  const auto found = callers_.find(member.id());
  // The answer to an earlier ping may have been the last message of a process that has since ended.
  if (found == callers_.end() || seq < found->second.ping_seq) return;
  const Caller& caller = found->second;
  if (link == caller.pinged_link) {
    Note(EventKind::kAddress,
         absl::StrCat("a second process at ", caller.ip, " has the ID of ", Name(member), ", and is told to stop"));
    const Record& record = member.record();
    auto message = std::make_shared<proto::BusMessage>();
    message->mutable_welcome()->set_id(self()->id().Bytes());
    message->mutable_welcome()->set_duplicate_of(
        absl::StrCat(member.out.ip.str(), ":", record.port != 0 ? record.port : record.tls_port));
    Send(caller.link, std::move(message));
  }
  if (link == member.out.id) callers_.erase(found);
}

void DuplicateGuard::OnRejected(const Node& member, const std::string& other_address) {
  constexpr size_t kMaxAddressBytes = 100;
  out_.Add(StopEffect{absl::StrCat(
      "the node at ", absl::CEscape(other_address.substr(0, kMaxAddressBytes)),
      " is already running with this node's ID, ", self()->id().Hex(),
      ", so one directory is a copy of the other (reported by ", Name(member),
      "). To add a node, start it with an empty directory. To move a node, stop it before you copy its directory")});
}

}  // namespace skein::bus
