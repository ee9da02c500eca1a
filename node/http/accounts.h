// What the members of the cluster say of themselves, asked for while somebody looks at the console. One thread's, but
// for the answers, which may come on any.
#ifndef SKEIN_NODE_HTTP_ACCOUNTS_H_
#define SKEIN_NODE_HTTP_ACCOUNTS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "proto/bus.pb.h"

namespace skein::node {

// A member's account, and what follows from it and the one before.
struct Told {
  proto::NodeStatus account;
  int64_t at_ms = 0;  // CLOCK_MONOTONIC
  // A second; less than 0: not known yet.
  double commands = -1, bytes_in = -1, bytes_out = -1;
  double cpu = -1;  // cores
};

class Accounts {
 public:
  // `done` once, on any thread, with a serialized proto::NodeStatus; empty: there is no answer.
  using Inquire = std::function<void(const std::string& id, bool details, std::function<void(std::string)> done)>;

  // `wake` is called on any thread when an answer has come, and never once this has ended.
  Accounts(Inquire inquire, bool details, std::function<void()> wake);
  ~Accounts();
  Accounts(const Accounts&) = delete;
  Accounts& operator=(const Accounts&) = delete;

  // Takes answers, and asks those of these members (40 hex digits) whose account is getting old, some at a time. True:
  // all have answered lately, or will not.
  bool Refresh(const std::vector<std::string>& ids, int64_t now_ms);
  // Null: it has said nothing lately.
  const Told* Find(const std::string& id, int64_t now_ms) const;

 private:
  struct Member {
    Told told;
    bool has_told = false, asking = false;
    int64_t asked_ms = -1;
    int64_t again_ms = 0;
  };
  struct Inbox {
    std::mutex mutex;
    std::function<void()> wake;
    std::vector<std::pair<std::string, std::string>> answers;  // id, account
  };

  void Take(int64_t now_ms);

  const Inquire inquire_;
  const bool details_;
  const std::shared_ptr<Inbox> inbox_ = std::make_shared<Inbox>();
  std::unordered_map<std::string, Member> members_;
  size_t asking_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_ACCOUNTS_H_
