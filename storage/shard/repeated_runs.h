// The longest operations of a benchmark that does the same thing in several runs.
//
// Interrupts and machine stalls delay different operations in each run, while a slow operation is slow in all of them.
// Each operation is therefore rated by its minimum time.
#ifndef SKEIN_STORAGE_SHARD_REPEATED_RUNS_H_
#define SKEIN_STORAGE_SHARD_REPEATED_RUNS_H_

#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <unordered_map>
#include <vector>

#include "storage/shard/bench_measure.h"

namespace skein::storage {

// What one run found, in memory that it shares with the process that compares them.
class RunRecord {
 public:
  struct Operation {
    uint64_t number, nanoseconds;
  };
  struct Part {
    static constexpr uint32_t kMost = 1 << 18;
    char what[48];
    char note[160];
    bool varies;  // operations cannot be matched between runs
    uint64_t operations, nanoseconds;
    uint32_t kept;
    Operation longest[kMost];
  };
  static constexpr uint32_t kMostParts = 24;

  uint32_t count = 0;
  Part parts[kMostParts];

  static RunRecord* Map(int fd) {
    void* const memory = mmap(nullptr, sizeof(RunRecord), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (memory == MAP_FAILED) std::abort();
    return static_cast<RunRecord*>(memory);
  }
};

// Times the operations of one part of a run.
class Longest {
 public:
  enum class Runs { kAlike, kVary };
  Longest(RunRecord* run, const std::string& what, Runs runs = Runs::kAlike) : part_(run->parts[run->count++]) {
    if (run->count > RunRecord::kMostParts) std::abort();
    std::snprintf(part_.what, sizeof(part_.what), "%s", what.c_str());
    part_.varies = runs == Runs::kVary;
  }
  Longest(const Longest&) = delete;
  Longest& operator=(const Longest&) = delete;

  template <typename F>
  void Time(F&& operation) {
    const uint64_t start = CpuNanoseconds();
    operation();
    const uint64_t spent = CpuNanoseconds() - start;
    const uint64_t number = part_.operations++;
    part_.nanoseconds += spent;
    if ((spent >= kLong || number < kFirst) && part_.kept < RunRecord::Part::kMost) {
      part_.longest[part_.kept++] = {number, spent};
    }
  }
  template <typename... Values>
  void Note(const char* format, Values... values) {
    std::snprintf(part_.note, sizeof(part_.note), format, values...);
  }

 private:
  // Times below kLong are kept only for the first kFirst operations, so that short parts have results too.
  static constexpr uint64_t kLong = 20'000, kFirst = 16;
  RunRecord::Part& part_;
};

// Runs this program `kRuns` times with these arguments and the number of an open file for its RunRecord, and prints the
// comparison.
class RepeatedRuns {
 public:
  static constexpr int kRuns = 3;

  explicit RepeatedRuns(const std::vector<std::string>& arguments) {
    std::fflush(stdout);
    for (int i = 0; i < kRuns; ++i) runs_.push_back(Run(arguments));
  }
  void Print() const {
    for (uint32_t i = 0; i < runs_[0]->count; ++i) PrintPart(i);
  }

 private:
  static constexpr size_t kShown = 5;
  static constexpr uint64_t kGoal = 500'000;

  static const RunRecord* Run(const std::vector<std::string>& arguments) {
    const int fd = memfd_create("run", 0);
    if (fd < 0 || ftruncate(fd, sizeof(RunRecord)) != 0) std::abort();
    std::vector<std::string> all = arguments;
    all.push_back(std::to_string(fd));
    std::vector<char*> words;
    words.reserve(all.size() + 1);
    for (std::string& each : all) words.push_back(each.data());
    words.push_back(nullptr);
    const pid_t pid = fork();
    if (pid == 0) {
      execv("/proc/self/exe", words.data());
      _exit(127);
    }
    int status = 0;
    waitpid(pid, &status, 0);
    if (status != 0) std::exit(1);
    const RunRecord* const run = RunRecord::Map(fd);
    close(fd);
    return run;
  }

  // The minimum time of each operation. If the runs differ, operations are matched by their rank in duration.
  std::vector<uint64_t> Least(uint32_t part) const {
    std::unordered_map<uint64_t, std::pair<int, uint64_t>> least;  // runs that have it, and the time
    for (const RunRecord* run : runs_) {
      const RunRecord::Part& each = run->parts[part];
      std::vector<RunRecord::Operation> longest(each.longest, each.longest + each.kept);
      if (each.varies) {
        std::sort(longest.begin(), longest.end(),
                  [](const auto& a, const auto& b) { return a.nanoseconds > b.nanoseconds; });
        for (size_t i = 0; i < longest.size(); ++i) longest[i].number = i;
      }
      for (const RunRecord::Operation& operation : longest) {
        auto& [runs, time] = least.try_emplace(operation.number, 0, operation.nanoseconds).first->second;
        ++runs;
        time = std::min(time, operation.nanoseconds);
      }
    }
    std::vector<uint64_t> times;
    for (const auto& [number, found] : least) {
      if (found.first == kRuns) times.push_back(found.second);
    }
    std::sort(times.rbegin(), times.rend());
    return times;
  }

  void PrintPart(uint32_t i) const {
    const RunRecord::Part& first = runs_[0]->parts[i];
    std::vector<uint64_t> means, once;
    for (const RunRecord* run : runs_) {
      const RunRecord::Part& part = run->parts[i];
      means.push_back(part.nanoseconds / std::max<uint64_t>(part.operations, 1));
      once.push_back(static_cast<uint64_t>(std::count_if(part.longest, part.longest + part.kept,
                                                         [](const auto& each) { return each.nanoseconds > kGoal; })));
    }
    std::sort(means.begin(), means.end());
    std::sort(once.begin(), once.end());
    const std::vector<uint64_t> least = Least(i);
    const auto above = std::count_if(least.begin(), least.end(), [](uint64_t time) { return time > kGoal; });
    std::printf(
        "%-28s %9lu operations: mean %lu ns of CPU time; %ld above 500 us in each run, %lu in a single one; "
        "longest, in us:",
        first.what, first.operations, means[kRuns / 2], above, once[kRuns / 2]);
    for (size_t k = 0; k < std::min(kShown, least.size()); ++k) {
      std::printf(" %.1f", static_cast<double>(least[k]) / 1000);
    }
    std::printf("\n");
    if (first.note[0] != 0) std::printf("%-28s %s\n", "", first.note);
    std::fflush(stdout);
  }

  std::vector<const RunRecord*> runs_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_REPEATED_RUNS_H_
