// Every link of this node: dialling, accepting, handshakes, jobs, limits, deadlines, counters. Runs on the bus thread,
// on its uv_loop_t; libuv watches the descriptors, the links own them.
//
// The order of things on the thread: a readable descriptor gives one read job, whose whole messages go to the handler
// at once; what the handler sends meanwhile is queued and leaves in one write job a link before the loop polls again; a
// link that has more than a job's budget waits its turn behind the others.
#ifndef SKEIN_BUS_LINK_LINKS_H_
#define SKEIN_BUS_LINK_LINKS_H_

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "bus/link/admission.h"
#include "bus/link/alarms.h"
#include "bus/link/close_reason.h"
#include "bus/link/handshake_turns.h"
#include "bus/link/link.h"
#include "bus/link/message_kind.h"
#include "bus/link/socket.h"
#include "bus/link/worker_demand.h"
#include "bus/trust/member_key.h"

extern "C" {
typedef struct uv_loop_s uv_loop_t;
typedef struct uv_poll_s uv_poll_t;
}

namespace skein::proto {
class LinkRenewal;
}

namespace skein::bus {

// What happens on links, told on the bus thread. An implementation may call Links from inside.
class LinkHandler {
 public:
  virtual ~LinkHandler() = default;
  virtual void OnMessage(LinkId link, MessagePtr message, const std::string& remote_ip) = 0;
  // A dialled link is connected and both sides have agreed on a version.
  virtual void OnLinkUp(LinkId link) = 0;
  // A link has ended other than by Close; a dialled one also if it never came up, an inbound one only if it was up. May
  // come from inside Dial and Send.
  virtual void OnLinkDown(LinkId link, const char* reason) = 0;
  // The same of links of the class for publishing; an inbound one comes up, too.
  virtual void OnPublished(LinkId /*link*/, MessagePtr /*message*/) {}
  // Links::Unsent has become smaller. The link is still borrowed, so nothing may be sent from here.
  virtual void OnPublishLinkWritten(LinkId /*link*/) {}
  virtual void OnPublishLinkUp(LinkId /*link*/) {}
  virtual void OnPublishLinkDown(LinkId /*link*/) {}
  // A link was closed, or a connection refused, for a reason that an operator should know: in words. At most some a
  // second.
  virtual void OnRemarkableClose(std::string /*text*/) {}
};

// Ids of links that publish: of a series of their own, so that they never meet those of the engine.
inline constexpr LinkId kPublishLinks = LinkId{1} << 63;

// Instead of a number of workers: they come when the links' I/O holds up the bus thread, and go when it does not.
inline constexpr size_t kAutoWorkers = static_cast<size_t>(-1);

struct LinksOptions {
  bool unsharded = false;  // cluster-sharding no; both ends of a link must agree
  // A member has up to two links in each direction, and each has two connections while it is renewed.
  uint32_t max_inbound = 16384;
  uint32_t max_outbound = 16384;
  // Inbound connections that have not proven themselves (with neither TLS nor a secret: said a valid Hello): in all,
  // from one address, and for how long.
  uint32_t max_unproven = 512;
  uint32_t max_unproven_per_address = 256;
  int64_t hello_timeout_ms = 2000;
  int64_t connect_timeout_ms = 2000;  // until a dialled link is up
  int64_t dead_after_ms = 15000;      // see SetLinkOptions
  // When a TLS handshake begins, the two timeouts above start again and are at least this long.
  int64_t tls_timeout_ms = 0;
  // Links with a withdrawn secret or older certificates are renewed at random times within this period.
  int64_t renew_within_ms = 10000;
  size_t buffer_limit = 64u << 20;  // bytes a link may hold, sending and receiving
  bool loopback_only = false;
  std::vector<std::string> bind;  // as of Listen: where dialled links come from
  JobBudget budget;
  size_t workers = 0;  // threads for the links' I/O; 0: all on the bus thread; kAutoWorkers: as many as pay
  int64_t worker_patience_ms = 10'000;  // how long those that pay no more are kept, at least
  size_t max_jobs = 1024;
  SecretsPtr secrets;  // null: none
  TlsContextPtr tls;   // null: none
  // These two are used while there is no secret. Either may be null.
  MemberKeyPtr member_key;
  Admission::PasswordSource passwords;
};

struct LinkCounters {
  std::array<uint64_t, 256> sent{}, received{};  // messages by kind
  uint64_t unknown_received = 0;
  uint64_t handshakes_abandoned = 0;  // TLS handshakes that timed out, or whose dialler left before their turn
  uint64_t bytes_sent = 0, bytes_received = 0;
  uint64_t reads_inline = 0, writes_inline = 0, accepts_inline = 0;
  uint64_t reads_offloaded = 0, writes_offloaded = 0, accepts_offloaded = 0;
  std::array<uint64_t, static_cast<size_t>(CloseReason::kLast) + 1> closed{};  // and refused
  std::map<std::string, uint64_t, std::less<>> closed_by_engine;               // by its reason; bounded

  uint64_t of(CloseReason reason) const { return closed[static_cast<size_t>(reason)]; }
};

struct LinkView {
  LinkId id;
  LinkClass link_class;
  bool outbound, up, closing;  // closing: borrowed by a job, and to be destroyed after it
  std::string peer_id;         // empty before the Hello
  SocketAddress remote;
  int64_t create_unix_ms;
  bool waits_for_write;
  uint32_t jobs;  // that borrow it
  size_t send_bytes, receive_bytes;
};

class Links {  // NOLINT(clang-analyzer-optin.performance.Padding): the rings' cache lines
 public:
  // `loop` and `handler` must outlive this.
  Links(uv_loop_t* loop, const LinksOptions& options, LinkHandler* handler);
  // The loop must have run after Stop until nothing was left on it.
  ~Links();
  Links(const Links&) = delete;

  // The id this node says it has, from now on.
  void SetNodeId(const std::string& id) { node_id_ = id; }
  void SetTimeouts(const LinksOptions& from);
  void SetBufferLimit(size_t bytes) { options_.buffer_limit = bytes; }
  // Of connections made and accepted from now on.
  void SetLoopbackOnly(bool only) { options_.loopback_only = only; }
  // Null: none. Links not proven by one of these are closed within renew_within_ms, those on their way at once.
  void SetSecrets(SecretsPtr secrets);
  // Null: none. Links of another context begin to move to new connections within renew_within_ms.
  void SetTls(TlsContextPtr tls);
  // Links whose peer it no longer admits are closed within renew_within_ms.
  Admission& admission() { return admission_; }
  void AddListener(Fd listener);
  // Changes the number of workers; kAutoWorkers goes on with those there are. Loses and delays nothing.
  void SetWorkers(size_t workers);
  // How many there are now.
  size_t workers() const { return pool_.workers(); }

  // Takes an inbound connection: what listeners do with what they accept.
  void Admit(Fd fd, SocketAddress remote);
  // `link`: odd, greater than all before. With TLS, it waits for its turn; links that publish rank as kMember.
  void Dial(LinkId link, const std::string& ip, uint16_t port, DialPriority priority = DialPriority::kUrgent);
  // Dial, with a connection that exists already.
  void DialOver(LinkId link, Fd connected, SocketAddress remote);
  // The id says the class: kPublishLinks + an odd number for publishing.
  static LinkClass ClassOf(LinkId dialled) {
    return (dialled & kPublishLinks) != 0 ? LinkClass::kPublish : LinkClass::kControl;
  }
  // Bytes queued on a link and not written; 0 if it is gone.
  size_t Unsent(LinkId link) const;
  // Whose link it is, once it is up; empty if it is gone.
  std::string PeerOf(LinkId link) const;
  // Queues. For a link that is gone: nothing.
  void Send(LinkId link, const MessagePtr& message);
  // `reason`: static. The handler is not told.
  void Close(LinkId link, const char* reason);
  // Ends what is past its deadline, listens again after a shortage of descriptors. Every 100 ms.
  void Tick();

  // Writes what can be written at once, closes every link and listener.
  void Stop();

  const LinkCounters& counters() const { return counters_; }
  const HandshakeTurns& turns() const { return turns_; }
  const Alarms& alarms() const { return alarms_; }
  std::vector<LinkView> View() const;
  size_t size() const { return links_.size(); }
  size_t closing() const { return closing_.size(); }
  // The number of links that are up, and the bytes in their buffers.
  std::pair<uint64_t, uint64_t> UpAndBuffered() const;
  uint64_t inbound() const { return inbound_.value(); }
  uint64_t outbound() const { return outbound_.value(); }
  uint64_t unproven() const { return unproven_.value(); }
  size_t unproven_addresses() const { return unproven_by_address_.keys(); }

 private:
  struct Handles;  // libuv's
  struct Listener;
  friend struct LinkWatch;

  static void OnPoll(uv_poll_t* poll, int status, int events);
  static void OnAcceptable(uv_poll_t* poll, int status, int events);

  Link* Find(LinkId id);
  // Finds a link by Link::name.
  Link* Named(LinkId name) const;
  size_t BufferLimit(const Link& link) const;
  void AcceptSome(Listener* listener);
  Link* AddOutbound(LinkId id, SocketAddress remote);
  void BeginConnect(Link* link);
  void Attach(Link* link, Fd fd);
  void FinishConnect(Link* link);
  void QueueHello(Link* link);
  void QueueHandshake(Link* link, std::string frame);
  void HandleHandshake(Link* link, const HandshakeFrame& frame);
  void HandleHello(Link* link, const Hello& hello);
  void HandleOwnId(Link* link);
  void HandleChallenge(Link* link, const Challenge& challenge);
  void HandleProof(Link* link, const Proof& proof, const std::vector<Proof>& password_proofs);
  void HandleAccept(Link* link, const Acceptance& accept);
  // These two return false if they have ended the link.
  bool ChallengeKey(Link* link, const Hello& hello, Challenge* challenge);
  bool AnswerKeyChallenge(Link* link, const Challenge& challenge, std::vector<Proof>* password_proofs);
  // Returns an acceptor's own proofs of the passwords that the dialler has proven.
  std::vector<Proof> TakePasswordProofs(Link* link, const std::vector<Proof>& proofs);
  void SetTags(Link* link, size_t secret);
  // The peer is who it says; false if that ended the link.
  bool Proven(Link* link);
  void FinishTls(Link* link, int result, bool wants_write);
  void RenewAll();
  // Whether the peer has proven a current secret, or is admitted without one.
  bool IsTrusted(const Link& link);
  void SendOn(Link* link, const MessagePtr& message);
  void Queue(Link* link, Outgoing out);

  void SetDeadline(Link* link, int64_t after_ms);
  void AwaitInboundTurn(Link* link);
  void BeginTls(Link* link);
  void GrantTurns();
  void ScheduleTurns();
  void UpdateListeners();

  void Renew(Link* link);
  void BeginRenewal(Link* link);
  void DialSuccessor(Link* old);
  void OnSuccessorUp(Link* next);
  void HandleRenewal(Link* link, const proto::LinkRenewal& message);
  void SwitchToSuccessor(Link* old);
  void OnPartnerEnded(Link* link);

  // Jobs. At most one a link at a time; what comes meanwhile is remembered.
  void WantRead(Link* link);
  void WantWrite(Link* link);
  void Start(Link* link, LinkJob::Kind kind);
  bool Offload(LinkJob* job);
  void RunHere(LinkJob* job);
  void TendWorkers(int64_t now);
  LinkJob* NewJob();
  void Complete(LinkJob* job);
  void TakeCompletions(size_t most);
  void CompleteRead(Link* link, ReadResult* result);
  void CompleteWrite(Link* link, WriteResult* result);
  void MakeReady(Link* link);
  void RunReady();
  void Serve(LinkId id);
  void ServePublishLinks();

  void Watch(Link* link);
  void Unwatch(Link* link);
  void CloseWatch(Link* link);
  void End(Link* link, CloseReason reason, int error = 0, const char* engine_reason = nullptr,
           const std::string& detail = {});
  void Refuse(CloseReason reason, const SocketAddress& remote);
  // Who is meant when a connection is complained of.
  static std::string PlaceOf(const Link& link);
  bool MayLog();

  uv_loop_t* loop_;
  LinksOptions options_;
  LinkHandler* handler_;
  Admission admission_{options_.passwords};
  std::string node_id_;
  std::unique_ptr<Handles> handles_;
  std::vector<std::unique_ptr<Listener>> listeners_;
  bool accept_paused_ = false;  // until the next tick, for lack of descriptors
  bool listening_ = true;
  bool stopping_ = false;

  // Declared before the links, whose tokens they must outlive.
  TokenCount inbound_, outbound_, unproven_;
  KeyedCount unproven_by_address_;

  absl::flat_hash_map<LinkId, std::unique_ptr<Link>> links_;
  absl::flat_hash_map<LinkId, std::unique_ptr<Link>> closing_;  // borrowed; their last completion destroys them
  absl::flat_hash_map<LinkId, LinkId> renamed_;                 // from Link::name to Link::id, where they differ
  std::set<std::pair<int64_t, LinkId>> deadlines_;
  std::set<std::pair<int64_t, LinkId>> renewals_;
  std::mt19937_64 jitter_{std::random_device{}()};
  HandshakeTurns turns_{static_cast<uint32_t>(jitter_())};
  std::vector<LinkId> dirty_;
  std::vector<LinkId> ready_;
  // Links of the class for publishing that want to read or write. They wait behind all others, and a turn has a budget
  // for them, which bounds the delay of a heartbeat.
  std::deque<LinkId> publish_ready_;
  LinkId next_inbound_ = 2;               // also numbers the successors that this node dials
  std::array<LinkId, 2> last_dialled_{};  // by class

  std::vector<std::unique_ptr<LinkJob>> idle_jobs_;
  IoPool pool_;
  std::optional<WorkerDemand> demand_;  // while their number is ours to choose
  bool long_turn_ = false;              // it has been told of one since the last tick
  int64_t turn_ns_ = 0;                 // what I/O has taken of this turn of the thread
  int64_t here_ns_ = 0, there_ns_ = 0;  // since the last tick: of this thread, of workers
  int64_t thread_ns_ = 0;               // this thread's CPU time at the last tick
  LinkCounters counters_;
  Alarms alarms_;
  int64_t log_second_ = 0;
  int logs_left_ = 0;
};

// CLOCK_MONOTONIC and Unix time, milliseconds.
int64_t MonotonicMs();
int64_t UnixMs();

}  // namespace skein::bus

#endif  // SKEIN_BUS_LINK_LINKS_H_
