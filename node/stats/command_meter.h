// What is recorded about the commands of one loop: INFO commandstats and errorstats, the slow log, LATENCY and MONITOR.
// The loop's thread.
#ifndef SKEIN_NODE_STATS_COMMAND_METER_H_
#define SKEIN_NODE_STATS_COMMAND_METER_H_

#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>

#include "node/api/call.h"
#include "node/api/diagnostics.h"
#include "node/api/session.h"
#include "node/runtime/event_loop.h"
#include "node/runtime/loops.h"
#include "node/runtime/message_outbox.h"
#include "node/stats/command_infos.h"

namespace skein::node {

class CommandMeter {
 public:
  // Null if the client is gone, or is another loop's.
  using FindClient = std::function<const ClientState*(uint64_t id)>;

  CommandMeter(EventLoop* loop, MessageOutbox* outbox, CommandLookup lookup, FindClient find_client)
      : loop_(loop),
        outbox_(outbox),
        broker_(outbox->broker()),
        find_client_(std::move(find_client)),
        commands_(lookup, &loop->loops().acl().renames()) {}
  // After the configuration has changed, or the rate of cycles has been refined.
  void Configure();
  void ResetStats();

  CommandInfos& commands() { return commands_; }
  SlowLog& slowlog() { return slowlog_; }
  const ErrorStats& errors() const { return errors_; }
  void ForEach(const std::function<void(const CommandStats&)>& fn) const;

  void CountCall(CommandInfo* info) {
    ++info->stats.calls;
    ++loop_->stats().commands;
  }
  void CountError(std::string_view reply);
  // AddTime, and LogSlow if it is slow.
  void CountTime(CommandInfo& info, Args argv, uint64_t client, uint64_t cycles) {
    AddTime(info, cycles);
    if (IsSlow(cycles)) [[unlikely]]
      LogSlow(*info.stats.spec, argv, client, cycles);
  }
  void AddTime(CommandInfo& info, uint64_t cycles) const {
    info.cycles += cycles;
    if (tracks_latency_) info.latencies.Add(cycles);
  }
  // For the slow log, for the latency monitor, or for both.
  bool IsSlow(uint64_t cycles) const { return cycles >= slow_cycles_; }
  void LogSlow(const CommandSpec& spec, Args argv, uint64_t client, uint64_t cycles);

  // Shows a command to the monitors, together with the messages that it publishes.
  void Show(const CommandSpec& spec, const Caller& caller, Args argv) {
    if (broker_.monitors() != 0) [[unlikely]]
      AddMonitorLine(spec, caller, argv);
  }

 private:
  void AddMonitorLine(const CommandSpec& spec, const Caller& caller, Args argv);

  EventLoop* const loop_;
  MessageOutbox* const outbox_;
  const Broker& broker_;
  const FindClient find_client_;
  uint64_t slow_cycles_ = UINT64_MAX;    // a command that takes as long is looked at
  uint64_t logged_cycles_ = UINT64_MAX;  // likewise, and logged as slow
  bool tracks_latency_ = true;
  CommandInfos commands_;
  SlowLog slowlog_;
  ErrorStats errors_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_STATS_COMMAND_METER_H_
