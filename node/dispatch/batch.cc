#include "node/dispatch/batch.h"

namespace skein::node {

void CommandBatch::CountTime(CommandMeter* meter, uint64_t client, size_t begin, size_t end, uint64_t cycles) const {
  const uint64_t each = cycles / (end - begin);
  for (const Prepared& p : range(begin, end)) {
    if (p.info != nullptr) meter->AddTime(*p.info, each);
  }
  if (!meter->IsSlow(cycles)) [[likely]]
    return;
  // A slow group is attributed to its last command, unless every command is logged.
  const bool all = meter->IsSlow(0);
  for (size_t i = all ? begin : end - 1; i < end; ++i) {
    if (commands[i].info != nullptr) meter->LogSlow(commands[i].spec(), argv(i), client, all ? each : cycles);
  }
}

}  // namespace skein::node
