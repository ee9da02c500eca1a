// HyperLogLog commands. A HyperLogLog is a string in the format of storage/algebra/hll_format.h. The rows are
// in hyperloglog.cc.
#ifndef SKEIN_NODE_COMMANDS_HYPERLOGLOG_HYPERLOGLOG_H_
#define SKEIN_NODE_COMMANDS_HYPERLOGLOG_HYPERLOGLOG_H_

#include <optional>
#include <string>
#include <string_view>

#include "node/api/call.h"
#include "storage/algebra/hll_format.h"
#include "storage/base/simd.h"
#include "storage/keyspace/entry.h"

namespace skein::node {

namespace hll = storage::hll;

// hyperloglog.cc
void RunPfadd(Call& call);
void RunPfcount(Call& call);
void RunPfmerge(Call& call);
// hyperloglog_debug.cc
void RunPfdebug(Call& call);
void RunPfselftest(Call& call);

// The instructions that the commands use; PFDEBUG SIMD OFF selects the portable code for the whole process.
storage::Simd HllSimd();

// The entry's string if it has a valid header; otherwise writes the error. The view may point into `scratch`.
std::optional<std::string_view> AsHyperLogLog(Call& call, const storage::Entry& entry, storage::IntText* scratch);

// The dense form of a sparse value; nullopt if it is corrupt.
std::optional<std::string> HllToDense(std::string_view sparse);

void ReplyCorruptHll(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_HYPERLOGLOG_HYPERLOGLOG_H_
