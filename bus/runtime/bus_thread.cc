#include "bus/runtime/bus_thread.h"

#include <uv.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bus/link/links.h"
#include "bus/pubsub/relay.h"
#include "bus/runtime/bus_options.h"
#include "bus/runtime/cluster_events.h"
#include "bus/runtime/own_view.h"
#include "bus/runtime/persister.h"
#include "bus/runtime/port_checker.h"
#include "bus/runtime/report_pace.h"
#include "bus/runtime/shared_stats.h"
#include "bus/runtime/state_file.h"
#include "bus/timeline/service.h"
#include "bus/util/mailbox.h"
#include "bus/util/resolver.h"
#include "glog/logging.h"
#include "proto/node_state.pb.h"
#include "storage/base/thread.h"

namespace skein::bus {
namespace {

constexpr uint64_t kTickMs = 100;
constexpr size_t kMailboxLimit = 65536;
constexpr size_t kMaxRequests = 65536;  // commands the engine has not answered
constexpr size_t kTasksPerTurn = 64;
constexpr int64_t kFlushMs = 1000;

OperatorReply ErrorReply(std::string text) { return {OperatorReply::Kind::kError, std::move(text), 0}; }
Now ReadClocks() { return {MonotonicMs(), UnixMs()}; }

class BusThread : public Bus, private LinkHandler {
 public:
  BusThread(const BusOptions& options, BusTrust trust, MemberKeyPtr member_key, BusCallbacks callbacks, StateLock lock,
            std::vector<Fd> listeners, uint16_t bus_port, std::unique_ptr<Engine> engine)
      : options_(options),
        trust_(std::move(trust)),
        member_key_(std::move(member_key)),
        callbacks_(std::move(callbacks)),
        lock_(std::move(lock)),
        listeners_(std::move(listeners)),
        bus_port_(bus_port),
        engine_(std::move(engine)),
        mailbox_(kMailboxLimit, [this] { uv_async_send(&wake_); }),
        timeline_(ReadClocks) {}

  ~BusThread() override { BusThread::Stop().IgnoreError(); }

  // Starts the threads; returns when the first topology was published and the identity is durable.
  absl::Status Run() {
    const std::string path = StatePath(options_.dir, options_.config_file);
    storage::Thread bus_thread, persist_thread;
    if (absl::Status status = bus_thread.Reserve("bus"); !status.ok()) return status;
    if (absl::Status status = persist_thread.Reserve("bus-persist"); !status.ok()) return status;
    const auto send = [this](std::vector<std::string> ids, std::string message) {
      SendTimeline({std::move(ids), std::move(message)});
    };
    if (absl::Status status = timeline_.Start(path + ".timeline", send); !status.ok()) return status;
    CHECK_EQ(uv_loop_init(&loop_), 0);
    CHECK_EQ(uv_async_init(&loop_, &wake_, [](uv_async_t* wake) { static_cast<BusThread*>(wake->data)->OnWake(); }), 0);
    wake_.data = this;
    persister_ = std::make_unique<Persister>(
        path, std::move(persist_thread), [this](std::vector<uint64_t> ids, const absl::Status& status) {
          mailbox_.PostAlways([this, ids = std::move(ids), status] { OnPersisted(ids, status); });
        });
    ResolveFunction resolve = SystemResolve;
    if (options_.resolve)
      resolve = [ips = options_.resolve](const std::string& host) { return Resolved{ips(host), ""}; };
    resolver_ = std::make_unique<Resolver>(std::move(resolve), [this](uint64_t id, Resolved found) {
      mailbox_.PostAlways([this, id, ips = std::move(found.ips)]() mutable {
        Feed(ResolvedEvent{id, std::move(ips)});
      });
    });
    std::future<absl::Status> started = started_.get_future();
    thread_ = std::move(bus_thread);
    thread_.Run([this] { Main(); });
    return started.get();
  }

  // ---- Any thread

  void Submit(OperatorCommand command, std::function<void(OperatorReply)> done) override {
    // Shared, so that it survives a refused Post.
    auto shared = std::make_shared<std::function<void(OperatorReply)>>(std::move(done));
    if (!mailbox_.Post([this, command = std::move(command), shared]() mutable {
          // The data may have become complete since the last tick.
          if (!closing_ && std::holds_alternative<FailoverCommand>(command)) FeedDataPlane();
          Command(std::move(command), std::move(*shared));
        })) {
      (*shared)(ErrorReply("ERR the cluster bus is stopping or overloaded"));
    }
  }

  void TopologyApplied(uint64_t version) override {
    uint64_t seen = applied_topology_.load(std::memory_order_relaxed);
    while (seen < version && !applied_topology_.compare_exchange_weak(seen, version, std::memory_order_release)) {
    }
    if (seen < version) mailbox_.PostAlways([this] { FeedAppliedTopology(); });
  }

  void Promoted(uint64_t epoch) override {
    mailbox_.PostAlways([this, epoch] { Feed(PromotedEvent{epoch}); });
  }

  void Frozen(std::vector<uint64_t> positions) override {
    mailbox_.PostAlways([this, positions = std::move(positions)]() mutable {
      DataPlane now;
      if (callbacks_.data_plane) callbacks_.data_plane(&now);
      Feed(DataPlaneEvent{std::move(positions), now.healthy, now.data_age_ms, true, now.loading, std::move(now.copies),
                          now.disk, now.traits, now.unserved_keys});
    });
  }

  int64_t writable_until_ms() const override { return writable_until_.load(std::memory_order_acquire); }
  uint16_t bus_port() const override { return bus_port_; }
  timeline::Service* timeline() override { return &timeline_; }
  MemberKeyPtr member_key() const override { return member_key_; }

  BusStats stats() const override {
    BusStats stats = stats_.Get();
    stats.publishes_dropped += exchange_.dropped();
    return stats;
  }
  void GetLinks(std::function<void(std::vector<LinkInfo>)> done) override {
    if (!mailbox_.Post([this, done] { done(LinkInfos(*links_)); })) done({});
  }

  void GetEvents(std::function<void(std::vector<ClusterEvent>)> done) override {
    if (!mailbox_.Post([this, done] { done({events_.events().begin(), events_.events().end()}); })) done({});
  }
  void ResetEvents() override {
    mailbox_.PostAlways([this] { events_.Clear(); });
  }

  void SetIoThreads(uint32_t threads) override {
    mailbox_.PostAlways([this, threads] {
      if (!closing_) links_->SetWorkers(WorkersFor(threads));
    });
  }

  void SetSecrets(SecretsPtr secrets) override {
    mailbox_.PostAlways([this, secrets = std::move(secrets)] {
      if (closing_) return;
      trust_.secrets = secrets;
      links_->SetSecrets(secrets);
      links_->SetLoopbackOnly(LoopbackOnly());
      LOG(INFO) << "cluster bus: " << (secrets == nullptr ? 0 : secrets->size()) << " cluster secrets";
    });
  }
  void SetTls(TlsContextPtr tls) override {
    mailbox_.PostAlways([this, tls = std::move(tls)] {
      if (closing_) return;
      trust_.tls = tls;
      links_->SetTls(tls);
      links_->SetLoopbackOnly(LoopbackOnly());
      LOG(INFO) << "cluster bus: " << (tls == nullptr ? "TLS is off" : "new TLS certificates and settings");
    });
  }
  void SetLinkBufferLimit(uint64_t bytes) override {
    mailbox_.PostAlways([this, bytes] {
      options_.link_buffer_limit = bytes;
      if (closing_) return;
      links_->SetBufferLimit(LinkBufferLimit(bytes));
      relay_->SetPeerLimit(PublishLimit(bytes));
    });
  }
  void SetProtectedMode(bool on) override {
    mailbox_.PostAlways([this, on] {
      options_.protected_mode = on;
      if (!closing_) links_->SetLoopbackOnly(LoopbackOnly());
    });
  }

  absl::Status Stop() override {
    timeline_.Stop();  // first, so that its last entry is still sent
    if (thread_.joinable()) mailbox_.PostAlways([this] { stopping_ = true; });
    thread_.Join();
    return stopped_;
  }

 private:
  void SendTimeline(TimelineCommand send) {
    mailbox_.Post([this, send = std::move(send)]() mutable {
      // It must not overflow a link that carries heartbeats.
      if (send.message.size() > LinkBufferLimit(options_.link_buffer_limit) / 4) return;
      Command(std::move(send), [](const OperatorReply&) {});
    });
  }

  // ---- The bus thread

  void Main() {
    CHECK_EQ(uv_timer_init(&loop_, &tick_), 0);
    CHECK_EQ(uv_timer_init(&loop_, &report_), 0);
    tick_.data = report_.data = this;
    LinksOptions links = MakeLinksOptions(options_);
    links.secrets = trust_.secrets;
    links.tls = trust_.tls;
    links.member_key = member_key_;
    links.passwords = callbacks_.passwords;
    links.loopback_only = LoopbackOnly();
    links_ = std::make_unique<Links>(&loop_, links, static_cast<LinkHandler*>(this));
    relay_ = std::make_unique<Relay>(links_.get(), &exchange_,
                                     RelayOptions{.peer_limit = PublishLimit(options_.link_buffer_limit)});
    exchange_.SetWake([this] { uv_async_send(&wake_); });
    uv_timer_start(
        &tick_, [](uv_timer_t* tick) { static_cast<BusThread*>(tick->data)->OnTick(); }, kTickMs, kTickMs);

    // A replica's first connection names its copy.
    if (options_.quorum) FeedDataPlane();
    Feed(TickEvent{});
    if (!published_) Publish(engine_->topology());
    // Nobody is told of an identity that could still be lost.
    if (persists_wanted_ == 0) Open(absl::OkStatus());
    while (!stopping_) {
      uv_run(&loop_, UV_RUN_ONCE);
      UpdateStats();
    }
    for (const int64_t end_ms = MonotonicMs() + kFlushMs; !relay_->Flush(MonotonicMs()) && MonotonicMs() < end_ms;) {
      uv_run(&loop_, UV_RUN_ONCE);
    }
    Close();
  }

  bool LoopbackOnly() const { return options_.protected_mode && trust_.secrets == nullptr && trust_.tls == nullptr; }

  // The identity is durable, or cannot be made so.
  void Open(const absl::Status& status) {
    if (std::exchange(opened_, true)) return;
    if (status.ok() && !closing_) {
      for (Fd& listener : listeners_) links_->AddListener(std::move(listener));
    }
    listeners_.clear();
    started_.set_value(status);
  }

  void Close() {
    mailbox_.Drain();
    // What the engine learnt last and was not in a hurry to keep becomes durable, too.
    if (opened_) Command(SaveConfigCommand{}, [](const OperatorReply&) {});
    closing_ = true;
    resolver_->Stop();
    stopped_ = persister_->Stop();
    mailbox_.Close();
    mailbox_.Drain();
    links_->Stop();
    exchange_.SetWake(nullptr);
    for (auto& [request, done] : std::exchange(requests_, {})) done(ErrorReply("ERR the node is shutting down"));
    Open(absl::CancelledError("the bus was stopped"));
    uv_close(reinterpret_cast<uv_handle_t*>(&tick_), nullptr);
    uv_close(reinterpret_cast<uv_handle_t*>(&report_), nullptr);
    uv_close(reinterpret_cast<uv_handle_t*>(&wake_), nullptr);
    uv_run(&loop_, UV_RUN_DEFAULT);
    CHECK_EQ(uv_loop_close(&loop_), 0);
    relay_.reset();
    links_.reset();
  }

  void OnWake() {
    mailbox_.Drain(kTasksPerTurn);
    for (Event& event : std::exchange(deferred_, {})) Feed(std::move(event));
    relay_->Work(MonotonicMs());
  }

  void OnTick() {
    links_->Tick();
    stats_.SampleLinks(*links_, MonotonicMs());
    for (const PortCheckedEvent& checked : ports_.Poll(MonotonicMs())) Feed(checked);
    FeedDataPlane();
    Feed(TickEvent{});
    relay_->Tick(MonotonicMs());
  }

  void FeedDataPlane() {
    if (callbacks_.data_plane) {
      DataPlane now;
      callbacks_.data_plane(&now);
      pace_.OnReport(now.copies, MonotonicMs());
      ScheduleReport();
      Feed(DataPlaneEvent{std::move(now.positions), now.healthy, now.data_age_ms, false, now.loading,
                          std::move(now.copies), now.disk, now.traits, now.unserved_keys});
    }
  }

  void ScheduleReport() {
    if (closing_ || !pace_.fast(MonotonicMs())) return;
    uv_timer_start(
        &report_, [](uv_timer_t* timer) { static_cast<BusThread*>(timer->data)->FeedDataPlane(); }, ReportPace::kFastMs,
        0);
  }

  void OnMessage(LinkId link, MessagePtr message, const std::string& remote_ip) override {
    Feed(MessageEvent{link, std::move(message), remote_ip});
  }
  void OnLinkUp(LinkId link) override { Feed(LinkUpEvent{link}); }
  void OnLinkDown(LinkId link, const char* reason) override {
    const auto is = [name = std::string_view(reason)](CloseReason other) { return name == CloseReasonName(other); };
    Feed(LinkDownEvent{link, is(CloseReason::kSelf), is(CloseReason::kConnectFailed)});
  }
  void OnPublished(LinkId link, MessagePtr message) override { relay_->OnFrame(link, message, MonotonicMs()); }
  void OnPublishLinkWritten(LinkId link) override { relay_->OnWritten(link); }
  void OnPublishLinkUp(LinkId link) override { relay_->OnLinkUp(link, MonotonicMs()); }
  void OnPublishLinkDown(LinkId link) override { relay_->OnLinkDown(link, MonotonicMs()); }
  void OnRemarkableClose(std::string text) override { events_.Add(EventKind::kClose, std::move(text), UnixMs()); }

  void OnPersisted(const std::vector<uint64_t>& ids, const absl::Status& status) {
    if (!status.ok()) {
      ++persist_failures_;
      LOG(ERROR) << "cluster bus: " << status.message();
      for (uint64_t id : ids) Feed(PersistFailedEvent{id, std::string(status.message())});
    } else {
      for (uint64_t id : ids) Feed(PersistedEvent{id});
    }
    Open(status);
  }

  void FeedAppliedTopology() {
    uint64_t version = applied_topology_.load(std::memory_order_acquire);
    if (version <= applied_topology_fed_) return;
    applied_topology_fed_ = version;
    Feed(TopologyAppliedEvent{version});
  }

  void Command(OperatorCommand command, std::function<void(OperatorReply)> done) {
    if (closing_) return done(ErrorReply("ERR the node is shutting down"));
    if (requests_.size() >= kMaxRequests) return done(ErrorReply("ERR the cluster bus is overloaded"));
    if (const auto* settings = std::get_if<SettingsCommand>(&command)) {
      options_.node_timeout_ms = settings->node_timeout_ms;
      links_->SetTimeouts(MakeLinksOptions(options_));
    }
    if (const auto* meet = std::get_if<MeetCommand>(&command); meet != nullptr && meet->invites) {
      done = [this, address = SocketAddress{meet->ip, meet->bus_port}, done = std::move(done)](OperatorReply reply) {
        if (reply.kind != OperatorReply::Kind::kError) links_->admission().Invite(address, MonotonicMs());
        done(std::move(reply));
      };
    }
    uint64_t request = ++last_request_;
    requests_.emplace(request, std::move(done));
    Feed(OperatorEvent{request, std::move(command)});
  }

  // One event into the engine, and its effects carried out. What effects themselves bring about (a dial that fails at
  // once) waits for the next turn of the loop, so that no chain of them can keep it from others.
  void Feed(Event event) {
    if (stepping_) {
      deferred_.push_back(std::move(event));
      uv_async_send(&wake_);
      return;
    }
    stepping_ = true;
    effects_.clear();
    engine_->Step(event, ReadClocks(), &effects_);
    for (Effect& effect : effects_) std::visit([this](auto& e) { Do(e); }, effect);
    effects_.clear();
    stepping_ = false;
  }

  void Do(SendEffect& effect) { links_->Send(effect.link, effect.message); }
  void Do(DialEffect& effect) {
    links_->SetNodeId(engine_->topology()->me().id());
    links_->Dial(effect.link, effect.ip, effect.bus_port, effect.priority);
  }
  void Do(CloseEffect& effect) { links_->Close(effect.link, effect.reason); }
  void Do(PersistEffect& effect) {
    ++persists_wanted_;
    persister_->Persist(effect.id, std::move(effect.state));
  }
  void Do(PublishEffect& effect) { Publish(std::move(effect.topology)); }
  void Do(ReplyEffect& effect) {
    auto found = requests_.find(effect.request);
    if (found == requests_.end()) return;
    auto done = std::move(found->second);
    requests_.erase(found);
    done(std::move(effect.reply));
  }
  void Do(WritableUntilEffect& effect) { writable_until_.store(effect.mono_ms, std::memory_order_release); }
  void Do(NoteEffect& effect) {
    LOG(INFO) << "cluster: " << effect.text;
    events_.Add(effect.kind, std::move(effect.text), UnixMs());
  }
  void Do(CheckPortEffect& effect) { ports_.Begin(effect, SourceFor(options_.bind, effect.ip), MonotonicMs()); }
  void Do(ProbeAnsweredEffect& effect) {
    if (callbacks_.probe_answered) callbacks_.probe_answered(effect.term, effect.copy, effect.probe, effect.promise);
  }
  void Do(LeasePromiseEffect&) {
    if (callbacks_.lease_promise) callbacks_.lease_promise();
  }
  void Do(CatalogEffect& effect) {
    if (callbacks_.catalog) callbacks_.catalog(std::move(effect.from), std::move(effect.message));
  }
  void Do(TimelineEffect& effect) { timeline_.OnMessage(std::move(effect.from), std::move(effect.message)); }
  void Do(StopEffect& effect) {
    if (callbacks_.stop) callbacks_.stop(effect.reason);
  }
  void Do(Fact& fact) { timeline_.OnFact(std::move(fact)); }
  void Do(PromoteEffect& effect) {
    pace_.ExpectCommands(MonotonicMs());
    ScheduleReport();
    if (callbacks_.promote) return callbacks_.promote(effect.epoch, effect.in_sync);
    Feed(PromotedEvent{effect.epoch});
  }
  void Do(FreezeWritesEffect& effect) {
    if (callbacks_.freeze) return callbacks_.freeze(effect.until_mono_ms);
    if (effect.until_mono_ms != 0) Frozen({});
  }
  void Do(ResolveEffect& effect) {
    const absl::Status queued = resolver_->Resolve(effect.id, effect.host);
    if (queued.ok()) return;
    LOG_EVERY_T(WARNING, 60) << "cluster bus: " << effect.host << " is not resolved for now: " << queued.message();
    Feed(ResolvedEvent{effect.id, {}});
  }
  void Do(DescribeEffect& effect) {
    const bool details = effect.details;
    const auto done = [this, details](std::string account) {
      mailbox_.PostAlways([this, details, account = std::move(account)]() mutable {
        if (closing_) return;
        // Serialized messages, one behind the other, are one message with the fields of both.
        account += HandshakeStatus(*links_);
        Feed(DescribedEvent{details, account + OwnView(*engine_->topology(), events_, details)});
      });
    };
    callbacks_.describe ? callbacks_.describe(details, done) : done("");
  }

  void Publish(TopologyPtr topology) {
    published_ = true;
    links_->SetNodeId(topology->me().id());
    links_->admission().SetTopology(topology);
    relay_->SetTopology(topology, MonotonicMs());
    timeline_.OnTopology(topology);
    UpdateStats();  // whoever sees the result of an election also sees it counted
    if (callbacks_.publish) callbacks_.publish(std::move(topology));
  }

  void UpdateStats() { stats_.Update(*links_, relay_->counters(), engine_->stats(), persist_failures_); }

  // ---- Set before the thread starts
  BusOptions options_;
  BusTrust trust_;  // then the bus thread's
  const MemberKeyPtr member_key_;
  const BusCallbacks callbacks_;
  StateLock lock_;
  std::vector<Fd> listeners_;
  const uint16_t bus_port_;
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<Persister> persister_;
  std::unique_ptr<Resolver> resolver_;
  std::promise<absl::Status> started_;
  storage::Thread thread_;

  // ---- Any thread
  Mailbox mailbox_;
  timeline::Service timeline_;
  uv_async_t wake_{};
  std::atomic<uint64_t> applied_topology_{0};
  std::atomic<int64_t> writable_until_{0};
  Exchange unused_exchange_;
  Exchange& exchange_ = callbacks_.pubsub != nullptr ? *callbacks_.pubsub : unused_exchange_;

  // ---- The bus thread's own
  uv_loop_t loop_{};
  uv_timer_t tick_{}, report_{};
  ReportPace pace_;
  PortChecker ports_;
  std::unique_ptr<Links> links_;
  std::unique_ptr<Relay> relay_;
  Effects effects_;
  bool stepping_ = false;
  std::vector<Event> deferred_;
  std::map<uint64_t, std::function<void(OperatorReply)>> requests_;
  uint64_t last_request_ = 0;
  uint64_t applied_topology_fed_ = 0;
  uint64_t persists_wanted_ = 0;
  uint64_t persist_failures_ = 0;
  SharedStats stats_;
  ClusterEvents events_;
  bool published_ = false;
  bool opened_ = false;
  bool stopping_ = false;  // asked to
  bool closing_ = false;   // about to
  absl::Status stopped_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Bus>> StartBus(const BusOptions& options, BusCallbacks callbacks,
                                              const EngineFactory& factory) {
  if (absl::Status checked = CheckBusOptions(options); !checked.ok()) return checked;
  std::string path = StatePath(options.dir, options.config_file);
  absl::StatusOr<StateLock> lock = StateLock::Take(path);
  if (!lock.ok()) return lock.status();
  absl::StatusOr<StatePtr> state = LoadState(path);  // again, now that nobody else can change it
  if (!state.ok()) return state.status();
  if (options.restored && *state != nullptr) *state = AsRestored(**state);
  uint16_t bus_port = options.bus_port;
  absl::StatusOr<std::vector<Fd>> listeners = Listen(options.bind, &bus_port);
  if (!listeners.ok()) return listeners.status();
  absl::StatusOr<BusTrust> trust = LoadTrust(options);
  if (!trust.ok()) return trust.status();
  EngineOptions engine = MakeEngineOptions(options, bus_port);
  MemberKeyPtr key = MemberKey::LoadOrGenerate(*state != nullptr ? (*state)->private_member_key() : "");
  if (key != nullptr) {
    engine.member_key = key->public_key();
    engine.private_member_key = key->private_key();
  }
  LOG_IF(WARNING, key == nullptr && trust->secrets == nullptr)
      << "OpenSSL does not provide X25519, so nodes can recognize each other only by cluster-secret: set one";
  auto bus =
      std::make_unique<BusThread>(options, *std::move(trust), std::move(key), std::move(callbacks), *std::move(lock),
                                  *std::move(listeners), bus_port, factory(engine, *std::move(state)));
  if (absl::Status started = bus->Run(); !started.ok()) return started;
  return bus;
}

}  // namespace skein::bus
