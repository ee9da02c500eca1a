#include "node/replies/monitors.h"

#include <utility>

#include "fmt/format.h"
#include "glog/logging.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"
#include "node/stats/secrets.h"
#include "node/util/quoted.h"

namespace skein::node {
namespace {

// Of lines that wait for a loop. Past it the loop's monitors are closed, rather than shown a part.
constexpr size_t kMaxWaitingBytes = 64u << 20;

}  // namespace

void Monitors::Set(ClientSession& s, bool monitors) {
  if (std::exchange(s.st.monitor, monitors) == monitors) return;
  if (monitors) Introduce(s);  // for the commands that follow in the same batch
  const std::lock_guard lock(mutex_);
  std::vector<uint64_t>& clients = audiences_[s.loop->index()].clients;
  if (monitors) {
    clients.push_back(s.st.id);
    ++count_;
  } else {
    count_ -= std::erase(clients, s.st.id);
  }
}

void Monitors::Introduce(ClientSession& s) {
  if (std::exchange(s.introduced, true)) return;
  const std::lock_guard lock(mutex_);
  addresses_[s.st.id] = s.st.addr;
}

void Monitors::Forget(ClientSession& s) {
  Set(s, false);
  if (!s.introduced) return;
  const std::lock_guard lock(mutex_);
  addresses_.erase(s.st.id);
}

void Monitors::Tell(const CommandSpec& spec, const Caller& caller, Args argv) {
  if ((spec.flags & kFlagAdmin) != 0) return;
  std::vector<std::string_view> redacted;
  std::string words;
  for (const std::string_view word : RedactSecrets(spec, argv, &redacted)) {
    if (words.size() > kMaxWaitingBytes) break;
    words.push_back(' ');
    AppendQuoted(word.substr(0, kMaxWaitingBytes), &words);
  }
  const std::lock_guard lock(mutex_);
  const auto address = addresses_.find(caller.client_id);
  const int64_t micros = ReadClockNanos(CLOCK_REALTIME) / 1000;
  const std::string line = fmt::format("+{}.{:06} [{} {}]{}\r\n", micros / 1'000'000, micros % 1'000'000, caller.db,
                                       caller.scripted               ? "lua"
                                       : address != addresses_.end() ? address->second
                                                                     : "?:0",
                                       words);
  for (auto& [loop, audience] : audiences_) {
    if (audience.clients.empty() || audience.overflowed) continue;
    if (audience.lines.empty()) node_->Post(loop, [this](LoopImpl& there) { Deliver(there); });
    audience.overflowed = audience.lines.size() + line.size() > kMaxWaitingBytes;
    if (!audience.overflowed) audience.lines += line;
  }
}

void Monitors::Deliver(LoopImpl& loop) {
  Audience taken;
  {
    const std::lock_guard lock(mutex_);
    Audience& audience = audiences_[loop.index()];
    std::swap(taken, audience);
    audience.clients = taken.clients;
  }
  for (const uint64_t id : taken.clients) {
    ClientSession& s = *loop.Find(id);
    loop.PushTo(s, taken.lines);
    if (!taken.overflowed) continue;
    LOG(WARNING) << "closing monitor " << s.st.addr << ": more than 64 MiB of commands were waiting for it";
    s.Close(/*after_replies=*/false);
  }
}

}  // namespace skein::node
