// LATENCY. Each loop remembers what took long on it (node/api/latency_monitor.h); an answer joins them.
// Source: the Redis 7.2 documentation; replies as redis-server gives them.
#include <algorithm>
#include <ctime>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/commands/help.h"
#include "node/commands/rows.h"
#include "node/commands/server/latency_figures.h"
#include "node/commands/server/latency_report.h"
#include "node/commands/server/server.h"
#include "node/config/text.h"

namespace skein::node {
namespace {

void GatherHistories(Call& call, std::function<void(ReplyWriter&, const LatencyHistories&)> whole) {
  // Each loop fills the element of its own.
  auto parts = std::make_shared<std::vector<LatencyHistories>>(call.node->loop_count());
  call.loop->GatherLoops(
      call,
      [parts](Loop& loop) {
        (*parts)[loop.index()] = loop.latency_monitor().histories();
        return std::string();
      },
      [parts, whole = std::move(whole)](ReplyWriter& reply, const std::vector<std::string>&) {
        LatencyHistories all;
        for (const LatencyHistories& part : *parts) {
          for (size_t event = 0; event < all.size(); ++event) all[event].Join(part[event]);
        }
        whole(reply, all);
      });
}

// Of the event with this name, or none.
const LatencyHistory& HistoryOf(const LatencyHistories& all, std::string_view name) {
  static const LatencyHistory* const kNone = new LatencyHistory();
  const auto* const found = std::find(kLatencyEventNames.begin(), kLatencyEventNames.end(), name);
  return found == kLatencyEventNames.end() ? *kNone : all[static_cast<size_t>(found - kLatencyEventNames.begin())];
}

void LatencyLatest(Call& call) {
  GatherHistories(call, [](ReplyWriter& reply, const LatencyHistories& all) {
    reply.Array(static_cast<size_t>(std::count_if(all.begin(), all.end(), [](const auto& h) { return !h.empty(); })));
    for (size_t event = 0; event < all.size(); ++event) {
      if (all[event].empty()) continue;
      const LatencySample& last = all[event].samples().back();
      reply.Array(4);
      reply.Bulk(kLatencyEventNames[event]);
      reply.Integer(last.unix_seconds);
      reply.Integer(last.millis);
      reply.Integer(all[event].longest());
    }
  });
}

void LatencyHistoryOf(Call& call) {
  GatherHistories(call, [name = std::string(call.argv[2])](ReplyWriter& reply, const LatencyHistories& all) {
    const std::vector<LatencySample>& samples = HistoryOf(all, name).samples();
    reply.Array(samples.size());
    for (const LatencySample& sample : samples) {
      reply.Array(2);
      reply.Integer(sample.unix_seconds);
      reply.Integer(sample.millis);
    }
  });
}

void LatencyReset(Call& call) {
  std::vector<size_t> events;
  for (size_t event = 0; event < kLatencyEventNames.size(); ++event) {
    const Args names = call.argv.subspan(2);
    const auto named = [event](std::string_view name) { return SameName(name, kLatencyEventNames[event]); };
    if (names.empty() || std::any_of(names.begin(), names.end(), named)) events.push_back(event);
  }
  call.loop->GatherLoops(
      call,
      [events](Loop& loop) {
        std::string had(kLatencyEventNames.size(), '0');
        for (const size_t event : events) {
          if (loop.latency_monitor().histories()[event].empty()) continue;
          had[event] = '1';
          loop.latency_monitor().Reset(static_cast<LatencyEvent>(event));
        }
        return had;
      },
      [](ReplyWriter& reply, const std::vector<std::string>& parts) {
        int64_t reset = 0;
        for (size_t event = 0; event < kLatencyEventNames.size(); ++event) {
          reset += std::any_of(parts.begin(), parts.end(), [event](const auto& part) { return part[event] == '1'; });
        }
        reply.Integer(reset);
      });
}

void LatencyGraph(Call& call) {
  GatherHistories(call, [name = std::string(call.argv[2])](ReplyWriter& reply, const LatencyHistories& all) {
    const LatencyHistory& history = HistoryOf(all, name);
    if (history.empty()) return reply.Error("ERR No samples available for event '" + name + "'");
    reply.Verbatim("txt", DrawLatencies(name, history, std::time(nullptr)));
  });
}

void LatencyDoctor(Call& call) {
  GatherHistories(call, [config = call.node->config()](ReplyWriter& reply, const LatencyHistories& all) {
    reply.Verbatim("txt", ReportLatencies(all, *config, std::time(nullptr)));
  });
}

void LatencyHelp(Call& call) {
  constexpr std::string_view kLines[] = {
      "DOCTOR",
      "    Explain the recorded delays and suggest remedies.",
      "GRAPH <event>",
      "    Draw one event's recorded delays as a text chart.",
      "HISTORY <event>",
      "    List when one event caused delays, and how long each was.",
      "LATEST",
      "    Show each event's most recent and longest delay.",
      "RESET [<event> ...]",
      "    Discard the recorded delays of the named events, or of all.",
      "HISTOGRAM [COMMAND ...]",
      "    Count the calls of each command by duration, in cumulative buckets.",
  };
  ReplyHelp(call, "LATENCY", kLines);
}

constexpr uint32_t kAlways = kFlagLoading | kFlagStale;
constexpr uint32_t kOperator = kFlagAdmin | kFlagNoscript | kAlways;

constexpr CommandSpec kLatencyRows[] = {
    OnSession("doctor", 2, kOperator, 0, LatencyDoctor),     OnSession("graph", 3, kOperator, 0, LatencyGraph),
    OnSession("help", 2, kAlways, 0, LatencyHelp),           OnSession("histogram", -2, kOperator, 0, LatencyHistogram),
    OnSession("history", 3, kOperator, 0, LatencyHistoryOf), OnSession("latest", 2, kOperator, 0, LatencyLatest),
    OnSession("reset", -2, kOperator, 0, LatencyReset),
};
constexpr auto kLatencySubcommands = SubcommandsOf("latency", kLatencyRows);

}  // namespace

std::span<const CommandSpec> LatencySubcommands() { return kLatencySubcommands; }

}  // namespace skein::node
