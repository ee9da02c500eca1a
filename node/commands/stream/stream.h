// The stream commands, and what they share. Source of the replies: Redis 7.2.
#ifndef SKEIN_NODE_COMMANDS_STREAM_STREAM_H_
#define SKEIN_NODE_COMMANDS_STREAM_STREAM_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "node/api/call.h"
#include "storage/keyspace/stream.h"

namespace skein::node {

// stream_write.cc
void RunXadd(Call& call);
void RunXdel(Call& call);
void RunXsetid(Call& call);
void RunXtrim(Call& call);

// stream_read.cc
void RunXinfoHelp(Call& call);
void RunXinfoStream(Call& call);
void RunXlen(Call& call);
void RunXrange(Call& call);
void RunXread(Call& call);
void RunXrevrange(Call& call);

// stream.cc. Where these return false, the error is in the reply.
namespace streams {

// The stream of an entry that a command has found. Nothing if there is none (`entry` null), or if it holds something
// else: then *refused is set, and the reply is WRONGTYPE.
std::optional<storage::Stream> AsStream(Call& call, const storage::Entry* entry, bool* refused);
// Always false.
bool Refuse(Call& call, std::string_view error);
bool ParseNumber(Call& call, std::string_view word, int64_t* number);
// "milliseconds-sequence", or the milliseconds alone, which get `default_sequence`.
bool ParseId(Call& call, std::string_view word, storage::StreamId* id, uint64_t default_sequence = 0);
void ReplyId(Call& call, storage::StreamId id);
// How many entries of this stream's average size make a node by the stream-node-max-* directives; at least 1.
// Approximate trimming removes whole nodes, and XINFO counts them.
uint64_t EntriesPerNode(const Config& config, const storage::Stream& stream);

}  // namespace streams
}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_STREAM_STREAM_H_
