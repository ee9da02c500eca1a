// The work that a command may spend on one document, in units of about one visited value. It allows several passes
// over a document of any size, but not quadratic work. In a large document those passes take seconds, so the work has a
// time limit as well.
#ifndef SKEIN_STORAGE_MODULES_JSON_WORK_BUDGET_H_
#define SKEIN_STORAGE_MODULES_JSON_WORK_BUDGET_H_

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

namespace skein::storage::json {

class WorkBudget {
 public:
  static constexpr std::string_view kExceeded =
      "the JSON path needs too much work; use fewer recursive steps, unions or conditions, or search the "
      "document in parts";
  // Of the thread's CPU, so that a busy machine does not shorten it.
  static constexpr std::chrono::milliseconds kTimeLimit{700};

  // While it exists, a part of the document gets no more work than if it were a document of its own. An expensive path
  // thus fails near the start of a large document, instead of using up the budget for all of it.
  class Part {
   public:
    explicit Part(WorkBudget* budget)
        : budget_(*budget), outer_limit_(budget->part_limit_), limit_(budget->spent_in_parts_ + kBaseUnits) {}
    Part(const Part&) = delete;
    Part& operator=(const Part&) = delete;
    ~Part() { budget_.part_limit_ = outer_limit_; }

    // Call before the work on these bytes.
    void Extend(size_t bytes) { budget_.part_limit_ = std::min(outer_limit_, limit_ += UnitsFor(bytes)); }

   private:
    WorkBudget& budget_;
    const int64_t outer_limit_;
    int64_t limit_;
  };

  // `bytes`: the size of the document and of the values in the command.
  explicit WorkBudget(size_t bytes, std::chrono::nanoseconds time_limit = kTimeLimit) : time_limit_(time_limit) {
    Allow(bytes);
  }
  void Allow(size_t bytes) { left_ += UnitsFor(bytes); }
  static WorkBudget Unlimited() { return WorkBudget(size_t{1} << 60); }
  bool limited() const { return left_ < int64_t{1} << 60; }
  // False once the budget is exceeded.
  bool Spend(size_t units) { return SpendUntimed(units) && ((timed_ += units) < next_clock_reading_ || HasTime()); }
  // For work that is charged in advance and then done at once, and for units that stand for memory.
  bool SpendUntimed(size_t units) {
    left_ -= static_cast<int64_t>(units);
    spent_in_parts_ += static_cast<int64_t>(units);
    return (left_ >= 0 && spent_in_parts_ <= part_limit_) || !limited();
  }

  // Runs `fetch` outside of the current parts, and extends them by the number of bytes that it returns.
  template <typename Fetch>
  void FetchIntoParts(const Fetch& fetch) {
    const int64_t limit = std::exchange(part_limit_, INT64_MAX), spent = spent_in_parts_;
    spent_in_parts_ = spent - UnitsFor(fetch());
    part_limit_ = limit;
  }

 private:
  static constexpr int64_t kBaseUnits = 2'000'000;
  static int64_t UnitsFor(size_t bytes) { return 4 * static_cast<int64_t>(bytes); }

  // Reading the clock is a system call, which most commands never make.
  static constexpr size_t kUnitsPerClockReading = 32'768;
  bool HasTime();

  std::chrono::nanoseconds time_limit_;
  std::optional<std::chrono::nanoseconds> start_;
  size_t timed_ = 0, next_clock_reading_ = kUnitsPerClockReading;
  int64_t left_ = kBaseUnits;
  int64_t spent_in_parts_ = 0, part_limit_ = INT64_MAX;
};

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_WORK_BUDGET_H_
