// What large values do to the loop, and to memory while they are saved.
//
//   large_value_bench [elements [MiB of the string [hash|set|list|zset|string]]]     10,000,000 and 500 by default
//
// One value of each type, in three runs, each a process of its own. Every line gives the CPU time of the shard's thread
// for single operations on one element, or on a few bytes: their mean, and the five longest, of each operation the run
// in which it was least. A snapshot is encoded on a thread of its own, as a saver does, while the shard writes at a
// steady rate; what memory has grown by then stands behind it.
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "storage/base/background_free.h"
#include "storage/base/memory.h"
#include "storage/base/mutex.h"
#include "storage/keyspace/hash.h"
#include "storage/keyspace/list.h"
#include "storage/keyspace/sorted_set.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/bench_measure.h"
#include "storage/shard/hash_effects.h"
#include "storage/shard/key_effects.h"
#include "storage/shard/list_effects.h"
#include "storage/shard/repeated_runs.h"
#include "storage/shard/set_effects.h"
#include "storage/shard/shard.h"
#include "storage/shard/snapshot.h"
#include "storage/shard/sorted_set_effects.h"
#include "storage/shard/string_effects.h"

namespace skein::storage {
namespace {

constexpr UnixMillis kNow = 1'700'000'000'000;
constexpr std::string_view kKey = "large", kCopy = "copy";
constexpr uint64_t kOperations = 100'000;  // of each kind, where a part does not say otherwise

// Encodes a snapshot as a saver does, and writes it nowhere.
class Encoding final : public SnapshotSink {
 public:
  Encoding() : thread_([this] { Run(); }) {}
  ~Encoding() override { thread_.join(); }
  void Take(uint32_t, std::unique_ptr<SnapshotChunk> chunk) override { Push(std::move(chunk)); }
  void End(uint32_t, absl::Status status) override {
    if (!status.ok()) std::abort();
    Push(nullptr);
  }
  bool done() {
    const MutexLock lock(&mutex_);
    return done_;
  }
  uint64_t bytes() const { return bytes_; }  // once done

 private:
  void Push(std::unique_ptr<SnapshotChunk> chunk) {
    {
      const MutexLock lock(&mutex_);
      chunks_.push_back(std::move(chunk));
    }
    wake_.Signal();
  }
  std::unique_ptr<SnapshotChunk> Pop() {
    const MutexLock lock(&mutex_);
    while (chunks_.empty()) wake_.Wait(&mutex_);
    std::unique_ptr<SnapshotChunk> chunk = std::move(chunks_.front());
    chunks_.pop_front();
    return chunk;
  }
  void Run() {
    std::string out;
    RdbEncoder encoder({}, &out);
    const auto drain = [&] {
      bytes_ += out.size();
      out.clear();
      return true;
    };
    encoder.set_drain(drain);
    encoder.Begin();
    while (true) {
      const std::unique_ptr<SnapshotChunk> chunk = Pop();
      if (chunk == nullptr) break;
      chunk->ForEachOnce([&](const RdbItem& item) {
        encoder.Add(item);
        drain();
      });
    }
    const MutexLock lock(&mutex_);
    done_ = true;
  }
  Mutex mutex_;
  CondVar wake_;
  std::deque<std::unique_ptr<SnapshotChunk>> chunks_ ABSL_GUARDED_BY(mutex_);
  bool done_ ABSL_GUARDED_BY(mutex_) = false;
  uint64_t bytes_ = 0;
  std::thread thread_;
};

class Bench {
 public:
  explicit Bench(RunRecord* run)
      : run_(run), shard_({.index = 0, .count = 1, .databases = 16, .background_free = &background_}, nullptr) {
    AllocateFromReserve(0);
  }

  template <typename F>
  void Do(Longest* longest, F&& effect) {
    longest->Time([&] {
      shard_.Begin(kNow);
      effect();
      shard_.End();
    });
  }
  uint64_t Random(uint64_t below) {
    random_ ^= random_ << 13, random_ ^= random_ >> 7, random_ ^= random_ << 17;
    return random_ % below;
  }
  // Saves everything while `write` is called `kRate` times a second.
  template <typename F>
  void SaveUnderWrites(const std::string& what, F&& write) {
    constexpr uint64_t kRate = 50'000, kGroup = 100;
    const auto budget = std::make_shared<SnapshotBudget>(8u << 20, nullptr);
    const uint64_t before = ResidentBytes(), start = Nanoseconds(CLOCK_MONOTONIC);
    uint64_t most = before, writes = 0;
    const auto sink = std::make_shared<Encoding>();
    Longest longest(run_, what, Longest::Runs::kVary);
    if (!shard_.snapshots().Begin({budget, sink}).ok()) std::abort();
    while (!sink->done()) {
      longest.Time([&] { shard_.snapshots().Step(256); });
      for (uint64_t i = 0; i < kGroup; ++i, ++writes) Do(&longest, write);
      most = std::max(most, ResidentBytes());
      usleep(kGroup * 1'000'000 / kRate);
    }
    longest.Note("%9lu writes in %.1f s: %.1f MB more resident, of %.1f MB", writes,
                 static_cast<double>(Nanoseconds(CLOCK_MONOTONIC) - start) / 1e9,
                 static_cast<double>(most - before) / 1e6, static_cast<double>(before) / 1e6);
  }

 protected:
  RunRecord* const run_;
  BackgroundFree background_;
  Shard shard_;

 private:
  uint64_t random_ = 88172645463325252;
};

// 16-byte fields.
class Field {
 public:
  explicit Field(uint64_t number) {
    std::memcpy(bytes_, "fld:000000000000", 16);
    for (int i = 15; number != 0; --i, number /= 10) bytes_[i] = static_cast<char>('0' + number % 10);
  }
  std::string_view text() const { return {bytes_, 16}; }

 private:
  char bytes_[16];
};

// A hash, or a set of as many members.
class HashBench : public Bench {
 public:
  HashBench(RunRecord* run, uint64_t fields, bool is_set) : Bench(run), fields_(fields), is_set_(is_set) {}

  void Run() {
    {
      Longest longest(run_, Named("growing"));
      for (uint64_t i = 0; i < fields_; ++i) Set(&longest, kKey, i, "value-of-16bytes");
    }
    Sets(Named("changing"), kKey);
    SaveUnderWrites(Named("saved under writes"), [&] { SetNow(kKey, Random(fields_), "value_of_16bytes"); });
    {
      Longest longest(run_, Named("COPY"));
      Do(&longest, [&] { CopyKey(shard_.context(), 0, Key(kKey), 0, Key(kCopy)); });
    }
    Sets(Named("changing after COPY"), kKey);
    Sets(Named("changing the copy"), kCopy);
    {
      Longest longest(run_, Named("DEL"));
      Do(&longest, [&] { shard_.Delete(0, Key(kCopy), "del", /*lazy=*/false); });
    }
    Sets(Named("changing after DEL"), kKey);
    shard_.Begin(kNow);
    CopyKey(shard_.context(), 0, Key(kKey), 0, Key(kCopy));
    SetKeyExpiry(shard_.context(), 0, Key(kCopy), kNow + 1);
    shard_.End();
    Sets(Named("changing the copy"), kCopy);
    {
      Longest longest(run_, Named("expiring"));
      longest.Time([&] {
        shard_.Begin(kNow + 2);
        if (shard_.expiration().ExpireSome(100).expired != 1) std::abort();
        shard_.End();
      });
    }
    Sets(Named("changing after expiry"), kKey);
    {
      Longest longest(run_, Named("shrinking"));
      // A fixed disorder of them all: 999,983 is a prime that divides no round number.
      for (uint64_t i = 0, at = 0; i < fields_; ++i, at = (at + 999'983) % fields_) {
        Do(&longest, [&] { RemoveNow(kKey, at); });
      }
    }
    if (shard_.KeyCount(0) != 0) std::abort();
  }

 private:
  std::string Named(const char* what) const { return std::string(is_set_ ? "set: " : "hash: ") + what; }
  void RemoveNow(std::string_view key, uint64_t i) {
    const Field field(i);
    const std::string_view text = field.text();
    is_set_ ? SetRemove(shard_.context(), 0, Key(key), {&text, 1}, "srem")
            : HashDelete(shard_.context(), 0, Key(key), {&text, 1}, "hdel");
  }
  void SetNow(std::string_view key, uint64_t i, std::string_view value) {
    const Field field(i);
    if (is_set_) {
      // One that is there goes and comes again.
      const std::string_view text = field.text();
      if (SetAdd(shard_.context(), 0, Key(key), {&text, 1}, "sadd") != 0) return;
      RemoveNow(key, i);
      SetAdd(shard_.context(), 0, Key(key), {&text, 1}, "sadd");
      return;
    }
    const std::string_view pair[] = {field.text(), value};
    HashSet(shard_.context(), 0, Key(key), pair, "hset");
  }
  void Set(Longest* longest, std::string_view key, uint64_t i, std::string_view value) {
    Do(longest, [&] { SetNow(key, i, value); });
  }
  void Sets(const std::string& what, std::string_view key) {
    Longest longest(run_, what);
    for (uint64_t i = 0; i < kOperations; ++i) Set(&longest, key, Random(fields_), "VALUE-of-16bytes");
  }

  const uint64_t fields_;
  const bool is_set_;
};

class ListBench : public Bench {
 public:
  ListBench(RunRecord* run, uint64_t elements) : Bench(run), elements_(elements) {}

  void Run() {
    {
      Longest longest(run_, "list: growing");
      for (uint64_t i = 0; i < elements_; ++i) Do(&longest, [&] { Push(kKey, ListEnd::kRight); });
    }
    Changes("list: changing", kKey);
    SaveUnderWrites("list: saved under writes", [&] { ChangeNow(kKey); });
    {
      Longest longest(run_, "list: COPY");
      Do(&longest, [&] { CopyKey(shard_.context(), 0, Key(kKey), 0, Key(kCopy)); });
    }
    Changes("list: changing after COPY", kKey);
    Changes("list: changing the copy", kCopy);
    {
      Longest longest(run_, "list: LTRIM");
      Do(&longest, [&] { ListTrim(shard_.context(), 0, Key(kKey), elements_ / 3, elements_ / 3 * 2); });
    }
    Changes("list: changing after LTRIM", kKey);
    {
      Longest longest(run_, "list: DEL");
      Do(&longest, [&] { shard_.Delete(0, Key(kCopy), "del", /*lazy=*/false); });
    }
    Changes("list: changing after DEL", kKey);
    {
      Longest longest(run_, "list: shrinking");
      while (shard_.KeyCount(0) != 0) Do(&longest, [&] { ListPop(shard_.context(), 0, Key(kKey), AnyEnd(), 1); });
    }
  }

 private:
  static constexpr std::string_view kElement = "element-16-bytes";

  ListEnd AnyEnd() { return Random(2) == 0 ? ListEnd::kLeft : ListEnd::kRight; }
  void Push(std::string_view key, ListEnd end) { ListPush(shard_.context(), 0, Key(key), end, {&kElement, 1}); }
  // One element at an end or in the middle: as many come as go.
  void ChangeNow(std::string_view key) {
    const uint64_t size = List(*shard_.Find(0, Key(key))).size();
    switch (Random(6)) {
      case 0:
      case 1:
        return Push(key, AnyEnd());
      case 2:
        return ListInsert(shard_.context(), 0, Key(key), Random(size), kElement);
      case 3:
        return ListSet(shard_.context(), 0, Key(key), Random(size), "ELEMENT-16-BYTES");
      default:
        return ListPop(shard_.context(), 0, Key(key), AnyEnd(), 1);
    }
  }
  void Changes(const char* what, std::string_view key) {
    Longest longest(run_, what);
    for (uint64_t i = 0; i < kOperations; ++i) Do(&longest, [&] { ChangeNow(key); });
  }

  const uint64_t elements_;
};

class SortedSetBench : public Bench {
 public:
  SortedSetBench(RunRecord* run, uint64_t members) : Bench(run), members_(members) {}

  void Run() {
    {
      Longest longest(run_, "zset: growing");
      for (uint64_t i = 0; i < members_; ++i) Set(&longest, kKey, i);
    }
    Sets("zset: changing", kKey);
    {
      Longest longest(run_, "zset: rank");
      for (uint64_t i = 0; i < kOperations; ++i) {
        const Field member(Random(members_));
        longest.Time([&] {
          const SortedSet set(*shard_.Find(0, Key(kKey)));
          double score = 0;
          if (!set.Find(member.text(), &score)) std::abort();
          ranks_ += set.CountBefore(SortedBound::Before({member.text(), score}));
        });
      }
    }
    SaveUnderWrites("zset: saved under writes", [&] { SetNow(kKey, Random(members_)); });
    {
      Longest longest(run_, "zset: COPY");
      Do(&longest, [&] { CopyKey(shard_.context(), 0, Key(kKey), 0, Key(kCopy)); });
    }
    Sets("zset: changing after COPY", kKey);
    Sets("zset: changing the copy", kCopy);
    {
      Longest longest(run_, "zset: DEL");
      Do(&longest, [&] { shard_.Delete(0, Key(kCopy), "del", /*lazy=*/false); });
    }
    Sets("zset: changing after DEL", kKey);
    {
      Longest longest(run_, "zset: taking the least");
      for (uint64_t i = 0; i < members_ / 4; ++i) {
        Do(&longest, [&] { SortedSetRemoveRange(shard_.context(), 0, Key(kKey), 0, 1, "zpopmin"); });
      }
    }
    {
      Longest longest(run_, "zset: shrinking");
      for (uint64_t i = 0, at = 0; i < members_; ++i, at = (at + 999'983) % members_) {
        const Field member(at);
        const std::string_view text = member.text();
        Do(&longest, [&] { SortedSetRemove(shard_.context(), 0, Key(kKey), {&text, 1}, "zrem"); });
      }
    }
    if (shard_.KeyCount(0) != 0 || ranks_ == 0) std::abort();
  }

 private:
  void SetNow(std::string_view key, uint64_t i) {
    const Field member(i);
    const ScoredMember scored{member.text(), static_cast<double>(Random(uint64_t{1} << 50)) / 1024};
    SortedSetAdd(shard_.context(), 0, Key(key), {&scored, 1}, "zadd");
  }
  void Set(Longest* longest, std::string_view key, uint64_t i) {
    Do(longest, [&] { SetNow(key, i); });
  }
  void Sets(const char* what, std::string_view key) {
    Longest longest(run_, what);
    for (uint64_t i = 0; i < kOperations; ++i) Set(&longest, key, Random(members_));
  }

  const uint64_t members_;
  uint64_t ranks_ = 0;
};

class StringBench : public Bench {
 public:
  StringBench(RunRecord* run, uint64_t bytes) : Bench(run), bytes_(bytes) {}

  void Run() {
    const std::string piece(kPiece, 'v');
    {
      Longest longest(run_, "string: growing");
      for (uint64_t size = 0; size < bytes_; size += kPiece) Append(&longest, piece);
    }
    Appends("string: APPEND");
    Overwrites("string: SETRANGE");
    SaveUnderWrites("string: saved under writes", [&] {
      if (Random(2) == 0) {
        AppendString(shard_.context(), 0, Key(kKey), "0123456789");
      } else {
        SetRange(shard_.context(), 0, Key(kKey), Random(bytes_), "0123456789");
      }
    });
    {
      Longest longest(run_, "string: COPY");
      Do(&longest, [&] { CopyKey(shard_.context(), 0, Key(kKey), 0, Key(kCopy)); });
    }
    Overwrites("string: SETRANGE after COPY");
    {
      Longest longest(run_, "string: DEL");
      Do(&longest, [&] { shard_.Delete(0, Key(kCopy), "del", /*lazy=*/false); });
    }
    Appends("string: APPEND after DEL");
  }

 private:
  static constexpr size_t kPiece = 16 << 10;

  void Append(Longest* longest, std::string_view bytes) {
    Do(longest, [&] { AppendString(shard_.context(), 0, Key(kKey), bytes); });
  }
  void Appends(const char* what) {
    Longest longest(run_, what);
    for (uint64_t i = 0; i < kOperations; ++i) Append(&longest, "0123456789");
  }
  void Overwrites(const char* what) {
    Longest longest(run_, what);
    for (uint64_t i = 0; i < kOperations; ++i) {
      Do(&longest, [&] { SetRange(shard_.context(), 0, Key(kKey), Random(bytes_), "0123456789"); });
    }
  }

  const uint64_t bytes_;
};

// One run of one part.
void Run(RunRecord* run, const std::string& part, uint64_t count, uint64_t mebibytes) {
  if (part == "hash" || part == "set") {
    HashBench(run, count, part == "set").Run();
  } else if (part == "list") {
    ListBench(run, count).Run();
  } else if (part == "zset") {
    SortedSetBench(run, count).Run();
  } else {
    StringBench(run, mebibytes << 20).Run();
  }
}

int Main(int argc, char** argv) {
  std::vector<std::string> parts = {"hash", "set", "list", "zset", "string"};
  const std::string count = argc > 1 ? argv[1] : "10000000", mebibytes = argc > 2 ? argv[2] : "500";
  const uint64_t elements = std::strtoull(count.c_str(), nullptr, 10);
  const uint64_t size = std::strtoull(mebibytes.c_str(), nullptr, 10);
  const bool known = argc < 4 || std::find(parts.begin(), parts.end(), argv[3]) != parts.end();
  if (elements < 1000 || elements % 999'983 == 0 || size < 1 || !known || argc > 5) {
    std::fprintf(stderr, "usage: %s [elements, at least 1000 [MiB, at least 1 [hash|set|list|zset|string]]]\n",
                 argv[0]);
    return 2;
  }
  if (argc > 3) parts = {argv[3]};
  if (argc > 4) {  // one of the runs
    Run(RunRecord::Map(std::atoi(argv[4])), parts[0], elements, size);
    return 0;
  }
  for (const std::string& part : parts) RepeatedRuns({argv[0], count, mebibytes, part}).Print();
  return 0;
}

}  // namespace
}  // namespace skein::storage

int main(int argc, char** argv) { return skein::storage::Main(argc, argv); }
