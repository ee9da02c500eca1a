// One request that reads an index. It passes between a worker, which evaluates it, and the client's loop, which reads
// the documents and replies. Only the thread whose turn it is may use it, apart from the methods under "Any thread".
#ifndef SKEIN_NODE_SEARCH_SEARCH_JOB_H_
#define SKEIN_NODE_SEARCH_SEARCH_JOB_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "node/resp/reply.h"
#include "node/search/change_queue.h"
#include "node/search/memory_pool.h"
#include "node/util/buffer.h"
#include "storage/search/aggregate/content.h"
#include "storage/search/index/index.h"
#include "storage/search/query/explanation.h"
#include "storage/search/query/query_budget.h"
#include "storage/search/reply/sink.h"

namespace skein::node {

using SearchClock = std::chrono::steady_clock;

// The stored documents, as they were when the job read the index.
class DocumentSource {
 public:
  // Returns null if there is no such key. The entry is valid until the next call.
  virtual const storage::Entry* Find(std::string_view key, uint16_t slot) = 0;
  // Whether the job may continue reading, or must first yield to other clients.
  virtual bool HasTime() = 0;

 protected:
  ~DocumentSource() = default;
};

class SearchJob {
 public:
  struct Options {
    storage::UnixMillis now = 0;  // Keys and fields that have expired by then are left out.
    size_t memory = 0;
    int resp = 2;
    search::reply::Form form = search::reply::Form::kArrays;
    MemoryPool::Terms share = {};                             // Without a pool, only `memory` limits the job.
    std::shared_ptr<const search::Definition> profiled = {};  // For FT.PROFILE, this is the definition of the index.
  };
  enum class Step : uint8_t {
    kRead,     // on a worker, with shared access to the index
    kLoad,     // on the loop, with the locks of all storage shards
    kCompute,  // on a worker
    kReply,    // on the loop
  };
  enum class Interruption : uint8_t {
    kNone,
    kRestart,  // The command must start again with a new job.
    kTimeout,
    kDelaysWrites,
    kAbandoned,
  };

  explicit SearchJob(Options options, Step first = Step::kRead);
  virtual ~SearchJob() = default;

  // The request's own timeout, if it has one. Zero means none.
  virtual std::optional<uint64_t> timeout_ms() const { return std::nullopt; }
  virtual bool loads_documents() const { return false; }
  // Whether the job must not see any change that follows its submission.
  virtual bool pinned() const { return false; }
  // Whether the job has to start again instead of replying. The caller holds the locks of all storage shards.
  virtual bool IsOutdated() const { return false; }
  // Whether the command may start again, after it has waited for memory.
  virtual bool repeatable() const { return true; }
  // Call it before the job is shared. `wake` makes the client's command run again.
  void Schedule(SearchClock::time_point deadline, std::function<void()> wake);
  void set_began(SearchClock::time_point began) { began_ = began; }

  // Counts the parsed query, which can take a hundred times the size of its text. Call it before the job is shared.
  void ChargeQuery() { parsed_.Set(query_memory()); }

  Step next() const { return budget_.ok() ? next_ : Step::kReply; }
  void Read(const search::Index& index) { Advance(OnRead(index)); }
  void Load(DocumentSource& documents) { Advance(OnLoad(documents)); }
  void Compute();
  void Reply(ReplyWriter* reply);
  bool failed() const { return !budget_.ok(); }
  bool needs_turn() const { return share_.needs_turn() && repeatable(); }
  // For a job that cannot wait. It must run to its end under the locks of all storage shards, so there is only one.
  void LeavePool() { budget_.DrawFrom(nullptr, SIZE_MAX); }
  bool delivered() const { return delivered_; }
  // Only a few large jobs may run at once, and a loop does not free them.
  bool large() const { return budget_.memory() > (size_t{1} << 20); }
  // Copies the content of a document, and charges it to `memory`. Returns nothing if it is gone or has expired.
  std::optional<search::aggregate::Content> LoadContent(const search::aggregate::ContentRequest& request,
                                                        const storage::Entry* entry, search::QueryMemory& memory);
  // Like LoadContent, for a document that the job has matched. The job fails if the document is missing.
  search::aggregate::Content LoadMatch(const search::aggregate::ContentRequest& request, const storage::Entry* entry,
                                       search::QueryMemory& memory);

  // ---- Any thread
  SearchClock::time_point deadline() const { return deadline_; }
  bool with_loop() const { return with_loop_.load(std::memory_order_acquire); }
  void PassToWorkers() { with_loop_.store(false, std::memory_order_release); }
  void PassToLoop();
  // Only the first interruption takes effect. The loop must not continue the job afterwards, because a worker may still
  // be using it.
  void Interrupt(Interruption why);
  Interruption interruption() const { return interruption_.load(); }

 protected:
  // These return the next step. They report an error by failing the budget.
  virtual Step OnRead(const search::Index& /*index*/) { return Step::kReply; }
  virtual Step OnLoad(DocumentSource& /*documents*/) { return Step::kReply; }
  virtual Step OnCompute() { return Step::kReply; }
  virtual size_t reply_rows() const = 0;
  virtual void Write(search::reply::Sink& out) = 0;

  // The query of a job that FT.PROFILE can run.
  virtual const search::Query* query() const { return nullptr; }
  virtual size_t query_memory() const { return query() != nullptr ? query()->memory() : 0; }
  void Advance(Step next);
  bool profiles() const { return options_.profiled != nullptr; }
  // Does nothing unless the job profiles.
  void MeasureProfile(const search::QueryContext& context);
  // Writes the whole reply. For FT.PROFILE, that is more than Write does.
  virtual void WriteReply(search::reply::Sink& out);

  MemoryPool::Share share_;
  const Options options_;
  search::QueryBudget budget_;
  search::QueryMemory held_{budget_};  // what the job keeps from one step to the next
  search::QueryProfile profile_;

 private:
  absl::Status CheckInterruption();

  search::QueryMemory parsed_{budget_};
  Step next_;
  bool renders_ = false;  // The reply is long, so a worker writes it into `rendered_`.
  Buffer rendered_;
  bool delivered_ = false;
  SearchClock::time_point began_ = SearchClock::now();
  SearchClock::time_point deadline_ = SearchClock::time_point::max();
  std::function<void()> wake_ = [] {};
  std::atomic<bool> with_loop_{false};
  std::atomic<Interruption> interruption_{Interruption::kNone};
};

using SearchJobPtr = std::shared_ptr<SearchJob>;

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_SEARCH_JOB_H_
