#include <gtest/gtest.h>

#include <algorithm>

#include "ops/admin/archive/last_segment.h"
#include "ops/admin/archive/pruner.h"
#include "ops/admin/archive/segment_pace.h"

namespace skein::admin {
namespace {

// Searches a chain with a snapshot and `count` further segments, and returns the number of requests.
int RequestsForLastSegment(int64_t count, int64_t interval, size_t page_size) {
  constexpr UnixMillis kStart = 1'772'424'000'517;
  int requests = 0;
  const auto list_from = [&](const std::string& first) -> absl::StatusOr<NamePage> {
    ++requests;
    NamePage page;
    const int64_t from = std::stoll(first);
    if (from == 0) page.names.push_back(SegmentName(0));
    int64_t next = std::clamp<int64_t>((from - kStart + interval - 1) / interval, 0, count);
    for (; next <= count && page.names.size() < page_size; ++next) {
      page.names.push_back(next == count ? "notes" : SegmentName(kStart + next * interval));
    }
    page.more = next <= count;
    return page;
  };
  EXPECT_EQ(FindLastSegment(list_from).value(), SegmentName(count == 0 ? 0 : kStart + (count - 1) * interval));
  return requests;
}

TEST(LastSegment, IsFoundWithPagesOfAnySize) {
  for (const size_t page_size : {1, 2, 7}) {
    for (const int64_t interval : {1, 4000, 900'000'000}) {
      for (int64_t count = 0; count < 30; ++count) EXPECT_LE(RequestsForLastSegment(count, interval, page_size), 60);
    }
  }
  EXPECT_EQ(FindLastSegment([](const std::string&) { return absl::StatusOr<NamePage>(NamePage()); }).value(), "");
}

TEST(LastSegment, TakesFewRequests) {
  EXPECT_EQ(RequestsForLastSegment(900, 4000, 1000), 1);
  EXPECT_LE(RequestsForLastSegment(21'600, 4000, 1000), 3);
  EXPECT_LE(RequestsForLastSegment(365 * 21'600, 4000, 1000), 25);
}

TEST(CautiousClock, IgnoresAStepForwardUntilItHasLasted) {
  CautiousClock clock(100);
  EXPECT_EQ(clock.Read(5000, 0), 5000);
  EXPECT_EQ(clock.Read(9010, 10), 5010);
  EXPECT_EQ(clock.Read(5090, 90), 5090);
  EXPECT_EQ(clock.Read(9100, 100), 5100);
  EXPECT_EQ(clock.Read(9199, 199), 5199);
  EXPECT_EQ(clock.Read(9200, 200), 9200);
  EXPECT_EQ(clock.Read(1210, 210), 1210);
}

TEST(SegmentPace, SlowsOnlyWhileNothingChanges) {
  using std::chrono::seconds;
  const Clock::time_point start;
  SegmentPace pace(start);
  EXPECT_EQ(pace.Interval(start + seconds(60)), seconds(4));
  EXPECT_EQ(pace.Interval(start + seconds(3600)), seconds(23));
  pace.NoteChange(start + seconds(3600));
  EXPECT_EQ(pace.Interval(start + seconds(3600)), seconds(4));
}

}  // namespace
}  // namespace skein::admin
