#include "node/forward/spanning_request.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "node/api/refusals.h"
#include "node/forward/agenda.h"
#include "node/forward/index_drop.h"
#include "node/forward/peers.h"
#include "node/net/reply_mode.h"

namespace skein::node {
namespace {

// A transaction cannot be divided once its replies turn out to be large, so it takes only a few reads.
std::span<const ListedCommand> WithFewReadsAmongWrites(std::span<const ListedCommand> commands) {
  constexpr size_t kMostReads = 8;
  size_t reads = 0, count = 0;
  for (bool writes = false; count < commands.size(); ++count) {
    writes = writes || commands[count].write;
    reads += commands[count].write ? 0 : 1;
    if (writes && reads > kMostReads) break;
  }
  return commands.first(count);
}

}  // namespace

SpanningRequest::SpanningRequest(const ForwardContext* context, ClientSession* session, RequestQueue* queue, Kind kind,
                                 CommandList commands)
    : context_(*context), s_(*session), queue_(*queue), kind_(kind), list_(std::move(commands)), muted_(s_.muted()) {
  ApplyReplyMode(s_, s_.st.reply_mode, s_.out.size());
  queue_.set_coordinated(true);
  context_.agenda->Schedule(s_);
}

SpanningRequest::~SpanningRequest() { queue_.set_coordinated(false); }

bool SpanningRequest::HasRoom(size_t bytes) const {
  return kind_ == Kind::kBatch && !begun_ && !muted_ && list_.commands().size() < kMostBatched &&
         list_.memory() + bytes < RequestTexts::kLarge;
}

size_t SpanningRequest::memory() const {
  return list_.memory() + (coordinator_.has_value() ? coordinator_->memory() : 0);
}

bool SpanningRequest::Advance() {
  while (!s_.dropped && !s_.closing && !s_.st.close_now) {
    if (!coordinator_.has_value()) {
      if (next_ == list_.commands().size() && kind_ == Kind::kBatch) return true;
      if (!queue_.empty()) return false;
      begun_ = true;
      const bool refused = kind_ == Kind::kBatch && queue_.refuses_writes() && list_.commands()[next_].write;
      refused ? RefuseNext() : BeginRange();
      continue;
    }
    const Coordinator::Result result = index_drop_.valid() ? Coordinator::Result::kDone : coordinator_->Advance();
    if (result == Coordinator::Result::kWaiting || (result == Coordinator::Result::kDone && AwaitsIndexDrop()))
      return false;
    Finish(result);
    if (kind_ != Kind::kBatch) return true;
  }
  return false;
}

void SpanningRequest::RefuseNext() {
  queue_.Answer("-" + queue_.WriteRefusal() + "\r\n");
  ++context_.loop->stats().proxy_failures;
  ++next_;
}

void SpanningRequest::BeginRange() {
  std::span<const ListedCommand> commands = list_.commands().subspan(next_);
  if (kind_ == Kind::kBatch && commands.front().spec->scope == Scope::kAllShards) {
    commands = commands.first(1);
  } else if (kind_ == Kind::kBatch) {
    commands = WithFewReadsAmongWrites(commands.first(std::min(commands.size(), most_)));
    if (queue_.refuses_writes()) commands = {commands.begin(), std::ranges::find_if(commands, &ListedCommand::write)};
    const auto& owner = context_.peers->topology().owner;
    const auto differ = [&](const ListedCommand& a, const ListedCommand& b) {
      return a.split || b.split || owner[a.slot] != owner[b.slot];
    };
    size_t changes = 0, first_run = commands.size();
    for (size_t i = 1; i < commands.size(); ++i) {
      if (differ(commands[i - 1], commands[i]) && changes++ == 0) first_run = i;
    }
    // A transaction takes three round trips, and a read takes one.
    const bool writes = std::ranges::any_of(commands, &ListedCommand::write);
    if (changes <= (writes && !commands.front().split ? 2 : 0)) commands = commands.first(first_run);
    if (commands.size() == first_run && !commands.front().split) return Stream(commands);
  }
  operation_.emplace(list_, commands, /*pipelined=*/kind_ == Kind::kBatch);
  coordinator_.emplace(&context_, &s_, &queue_, &*operation_,
                       Coordinator::Options{.watched = kind_ == Kind::kWatchedTransaction,
                                            .divisible = kind_ == Kind::kBatch && commands.size() > 1});
}

void SpanningRequest::Stream(std::span<const ListedCommand> commands) {
  // The queue stops accepting if it cannot send a command at once.
  for (size_t i = 0; i < commands.size() && queue_.accepts(); ++i, ++next_) {
    RequestPart& part = queue_.AddPart(list_.TextOf(commands[i]));
    part.slot = commands[i].slot;
    part.write = commands[i].write;
    queue_.Submit();
  }
  most_ = std::min(2 * most_, kMostBatched);
}

bool SpanningRequest::AwaitsIndexDrop() {
  constexpr int64_t kPollMs = 2;
  const auto succeeded = [](const Operation::Piece& piece) { return piece.reply.starts_with('+'); };
  if (!index_drop_.valid() && operation_->covers_shards() && range().front().write &&
      std::ranges::all_of(operation_->pieces(), succeeded)) {
    index_drop_ = DropFlushedIndexes(context_, s_, *range().front().spec);
  }
  if (!index_drop_.valid() || index_drop_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) return false;
  context_.agenda->Sleep(s_, kPollMs);
  return true;
}

void SpanningRequest::Finish(Coordinator::Result result) {
  const absl::Status dropped = index_drop_.valid() ? index_drop_.get() : absl::OkStatus();
  const size_t count = operation_->size();
  const bool done = result == Coordinator::Result::kDone;
  if (result == Coordinator::Result::kDivide) {
    most_ = count / 2;
  } else {
    const size_t start = s_.out.size();
    s_.Write(&s_.out, [&](ReplyWriter& writer) {
      if (!done) return WriteFailure(result, writer);
      if (!dropped.ok()) return writer.Error(IndexesMayRemain(dropped));
      if (kind_ != Kind::kBatch) writer.Array(count);
      operation_->WriteReplies(&writer);
    });
    if (muted_) s_.out.Truncate(start);
    const uint64_t requests = kind_ == Kind::kBatch ? count : 1;
    context_.loop->stats().proxy_commands += requests;
    s_.st.total_commands += requests;
    next_ += count;
    most_ = std::min(2 * most_, kMostBatched);
    if (s_.unsent_bytes() > ReplyLimit::kStep) context_.connections->limits().Check(s_);
    context_.connections->io().Touch(s_);
  }
  if (result == Coordinator::Result::kInDoubt && coordinator_->error().substr(1).starts_with(kInDoubt))
    queue_.BeginDoubt();
  if (kind_ == Kind::kWatchedTransaction) queue_.EndWatch(/*used=*/done);
  queue_.EndWait();
  coordinator_.reset();
  operation_.reset();
}

void SpanningRequest::WriteFailure(Coordinator::Result result, ReplyWriter& writer) {
  if (result == Coordinator::Result::kChanged) return writer.NullArray();
  std::string_view error = coordinator_->error().substr(1, coordinator_->error().size() - 3);
  if (result == Coordinator::Result::kRefused && kind_ != Kind::kBatch) {
    error.remove_prefix(error.starts_with("ERR ") ? 4 : 0);
    return writer.Error(std::string("EXECABORT Transaction discarded because of: ").append(error));
  }
  const size_t count = kind_ == Kind::kBatch ? operation_->size() : 1;
  for (const ListedCommand& command : range().first(count)) {
    const bool lost_read = count > 1 && !command.write;
    lost_read ? writer.Error(std::string(kPipelineInDoubt) + " a primary has failed") : writer.Error(error);
  }
  if (result == Coordinator::Result::kRefused) return;
  context_.loop->stats().proxy_failures += count;
  context_.meter->replies().CountUndelivered(error, count);
}

}  // namespace skein::node
