// Keeps what is written after a revocation away from the nodes that have missed it (README.md).
#ifndef SKEIN_BUS_CATALOG_REVOCATION_GUARD_H_
#define SKEIN_BUS_CATALOG_REVOCATION_GUARD_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "bus/catalog/protocol.h"

namespace skein::bus::catalog {

class RevocationGuard {
 public:
  using Done = std::function<void(const absl::Status&)>;

  // `protocol` and `host` must outlive this object.
  RevocationGuard(Protocol* protocol, Host* host);

  // The present version has changed a user.
  void OnUsersChanged() { users_version_ = version(); }
  // A revocation that was submitted at `submitted_ms` has been chosen. Calls `done` with OK when every member has
  // applied it or is suspected, and with DeadlineExceeded if one takes too long.
  void AwaitMembers(int64_t submitted_ms, Done done);
  // Call after Protocol::Tick. `serving` is the node's cluster_state.
  void Tick(bool serving, int64_t node_timeout_ms);
  // Answers the requests that are left.
  void Stop(const std::string& why);

  // The members that have been away, and have not yet reported the last change of a user. After a start, also
  // those with which this node has yet to catch up, because they may remember a newer state than its file has.
  std::set<std::string> Withheld() const;
  // Until this time, no revocation can have been acknowledged without this node. After it, writes must wait.
  int64_t current_until_ms() const { return returning_ ? 0 : ticked_ms_ + absence_ms_; }
  // After this time, the node has been paused and has yet to find out what it has missed. The messages that it receives
  // may be old.
  int64_t awake_until_ms() const { return resuming_ ? 0 : ticked_ms_ + absence_ms_; }

 private:
  struct Reply {
    Ballot version;
    bool thorough;  // false if all reachable members are known to have the version
    int64_t deadline_ms;
    Done done;
    std::set<std::string> absent = {};             // the members without which it is to be sent
    std::map<std::string, uint64_t> answers = {};  // Peer::answers when the others were first told of those
  };

  Ballot version() const { return protocol_->saved().state.version; }
  bool Lacks(const std::string& id, const Peer& peer, Ballot wanted) const;
  // These four add the members whose status they need to `awaited`. The first two return one of those, or null.
  const Peer* FindUnconfirmed(Reply* reply, std::set<std::string>* awaited);
  const Peer* FindUninformed(const Reply& reply, std::set<std::string>* awaited) const;
  void TendReplies(std::set<std::string>* awaited);
  void TendReturn(bool serving, std::set<std::string>* awaited);

  Protocol* const protocol_;
  Host* const host_;
  Ballot users_version_;
  std::deque<Reply> replies_;
  std::set<std::string> uncompared_;  // the voters that may have been ahead ever since this node started
  bool returning_, resuming_ = false;
  int64_t returned_ms_ = -1;  // only later answers count; -1 if this node has not been away since it started
  int64_t ticked_ms_, absence_ms_;
  int64_t probe_ms_ = 0;
};

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_REVOCATION_GUARD_H_
