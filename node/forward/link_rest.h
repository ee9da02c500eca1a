// Decides when the entry lets an unused link rest, and when it closes it. README.md describes the protocol.
//
// Times are milliseconds of the monotonic clock. Pure.
#ifndef SKEIN_NODE_FORWARD_LINK_REST_H_
#define SKEIN_NODE_FORWARD_LINK_REST_H_

#include <cstdint>

namespace skein::node {

class LinkRest {
 public:
  static constexpr int64_t kRestAfterMs = 10'000;
  // This is shorter than the time after which common firewalls and load balancers forget a silent connection.
  static constexpr int64_t kCloseAfterMs = 180'000;
  static constexpr int64_t kWakePatienceMs = 500;

  enum class Step : uint8_t {
    kNone,
    kRest,     // Tell the owner that the link rests.
    kClose,    // The link has rested for long enough.
    kReplace,  // The link is needed, but the owner has not answered on it.
  };

  // Channels may be opened only while this is true.
  bool awake() const { return state_ == State::kAwake; }
  void NoteUse() { used_ = true; }
  // Returns true if the caller must send a ping.
  bool Wake(int64_t now) {
    used_ = true;
    if (state_ != State::kResting) return false;
    state_ = State::kWaking;
    since_ = now;
    return true;
  }
  // Returns true if this answer has made the link usable again.
  bool OnPingAnswered() {
    if (state_ != State::kWaking) return false;
    state_ = State::kAwake;
    return true;
  }

  // `may_rest` is false while the link has to be watched although nothing uses it.
  Step Tick(int64_t now, bool may_rest) {
    if (state_ == State::kResting) return now - since_ >= kCloseAfterMs ? Step::kClose : Step::kNone;
    if (state_ == State::kWaking) return now - since_ >= kWakePatienceMs ? Step::kReplace : Step::kNone;
    if (used_) since_ = now;
    used_ = false;
    if (!may_rest || now - since_ < kRestAfterMs) return Step::kNone;
    state_ = State::kResting;
    since_ = now;
    return Step::kRest;
  }

 private:
  enum class State : uint8_t { kAwake, kResting, kWaking };

  State state_ = State::kAwake;
  bool used_ = true;   // since the last tick
  int64_t since_ = 0;  // the time of the last use if the link is awake; otherwise the time when the state began
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_LINK_REST_H_
