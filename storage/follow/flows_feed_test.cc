// Records out of the files of a log that goes on.
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"
#include "storage/follow/flows.h"
#include "storage/follow/flows_testing.h"

namespace skein::storage {
namespace {

TEST(Feed, OutlivesRewritesThatRemoveItsFiles) {
  FaultFileSystem disk;
  ServedData a(Primary(&disk));
  const Lsn from = PlaceOf(a).end;
  for (int i = 0; i < 200; ++i) a.Set(0, Name(i), "1");
  const Lsn middle = PlaceOf(a).end;
  absl::StatusOr<std::unique_ptr<LogCursor>> cursor = a.data().flows()->OpenCursor(0, from);
  ASSERT_TRUE(cursor.ok());
  std::string bytes(*(*cursor)->Next(middle, 1));
  ASSERT_TRUE(a.Rewrite().ok());
  for (int i = 0; i < 200; ++i) a.Set(0, Name(i), "2");
  const Lsn end = PlaceOf(a).end;
  EXPECT_NE(disk.Tree().find("incr.1.aof"), std::string::npos) << "held";
  while (true) {
    const absl::StatusOr<std::string_view> more = (*cursor)->Next(end, 4096);
    ASSERT_TRUE(more.ok()) << more.status();
    if (more->empty()) break;
    bytes += *more;
  }
  EXPECT_EQ(bytes.size(), end - from);
  std::vector<RecordView> records;
  EXPECT_TRUE(TakeRecords(bytes, from, &records, nullptr).ok());
  cursor->reset();
  EXPECT_EQ(disk.Tree().find("incr.1.aof"), std::string::npos) << "removed once nobody reads it";
  EXPECT_EQ(a.data().flows()->OpenCursor(0, from).status().code(), absl::StatusCode::kNotFound);
}

TEST(Feed, UnverifiedRecordsAreTheSameAcrossMarksAndFiles) {
  for (const size_t max_bytes : {150, 1 << 20}) {
    FaultFileSystem disk;
    ServedData a(Primary(&disk));
    a.Set(0, "skipped", "1");
    const auto verified = a.data().flows()->OpenCursor(0, PlaceOf(a).end);
    const auto unverified = a.data().flows()->OpenCursor(0, PlaceOf(a).end);
    ASSERT_TRUE(verified.ok() && unverified.ok());
    for (int round = 0; round < 3; ++round) {
      for (int i = 0; i < 20; ++i) {
        a.Set(0, Name(i), std::string(static_cast<size_t>(i) * 10, 'v'));
        if (i % 3 == 0) a.AwaitDurable();
      }
      const Lsn end = PlaceOf(a).end;
      a.Set(0, "beyond the end", "1");
      a.AwaitDurable();
      ASSERT_TRUE(round != 1 || a.Rewrite().ok());
      std::string bytes;
      int calls = 0;
      for (; (*unverified)->lsn() < end; ++calls) {
        const absl::StatusOr<std::string_view> more = (*unverified)->NextUnverified(end, max_bytes);
        ASSERT_TRUE(more.ok()) << more.status();
        bytes += *more;
      }
      EXPECT_EQ(bytes, *(*verified)->Next(end, 1 << 20));
      EXPECT_EQ(calls<12, max_bytes> bytes.size()) << calls;
    }
  }
}

TEST(Feed, StartsAtRecordsOnly) {
  FaultFileSystem disk;
  ServedData a(Primary(&disk));
  for (int i = 0; i < 10; ++i) a.Set(0, Name(i), "1");
  const Lsn end = PlaceOf(a).end;
  absl::StatusOr<std::unique_ptr<LogCursor>> cursor = a.data().flows()->OpenCursor(0, end - 1);
  ASSERT_TRUE(cursor.ok());
  EXPECT_EQ((*cursor)->Next(end, 100).status().code(), absl::StatusCode::kInvalidArgument);
  cursor = a.data().flows()->OpenCursor(0, end);
  ASSERT_TRUE(cursor.ok());
  EXPECT_EQ(*(*cursor)->Next(end, 100), "");
  a.Set(0, "more", "x");
  EXPECT_FALSE((*cursor)->Next(PlaceOf(a).end, 100)->empty());
}

TEST(Feed, ADamagedFileIsNotSent) {
  FaultFileSystem disk;
  ServedData a(Primary(&disk));
  for (int i = 0; i < 100; ++i) a.Set(0, Name(i), "value");
  a.AwaitDurable();
  std::string bytes = disk.Bytes("/data/appendonlydir/shard-0/incr.1.aof");
  bytes[bytes.size() / 2] ^= 1;
  disk.SetBytes("/data/appendonlydir/shard-0/incr.1.aof", bytes);
  EXPECT_TRUE(absl::IsDataLoss(FromFiles(a, 0, PlaceOf(a).end).status()));
}

// What is asked for stands at the end of a file of some size.
TEST(Feed, StartsNearWhatIsAskedFor) {
  FaultFileSystem disk;
  ServedData a(Primary(&disk));
  const std::string value(8000, 'v');
  std::vector<Lsn> ends;
  for (int i = 0; i < 600; ++i) {
    a.Set(0, Name(i), value);
    ends.push_back(PlaceOf(a).end);
    // In groups, so that there is more than one place to start at.
    if (i % 20 == 0) a.AwaitDurable();
  }
  const auto opened_at = [&](Lsn from) {
    const auto cursor = a.data().flows()->OpenCursor(0, from);
    EXPECT_TRUE(cursor.ok()) << cursor.status();
    return cursor.ok() ? (*cursor)->opened_at() : 0;
  };
  const std::string all = *FromFiles(a, 0, ends.back());
  for (const size_t i : {0, 150, 299, 450, 598}) {
    const Lsn from = ends[i];
    EXPECT_GT(opened_at(from) + (uint64_t{2} << 20), from) << i;
    const absl::StatusOr<std::string> bytes = FromFiles(a, from, ends.back());
    ASSERT_TRUE(bytes.ok()) << bytes.status();
    EXPECT_TRUE(*bytes == all.substr(from)) << i;
  }
  const auto between = a.data().flows()->OpenCursor(0, ends[598] - 1);
  ASSERT_TRUE(between.ok());
  EXPECT_EQ((*between)->Next(ends.back(), 100).status().code(), absl::StatusCode::kInvalidArgument);
  // Across a rotation, and after a start, which knows of no places.
  const Lsn from = ends[598];
  absl::StatusOr<std::unique_ptr<LogCursor>> held = a.data().flows()->OpenCursor(0, from);
  ASSERT_TRUE(held.ok());
  ASSERT_TRUE(a.Rewrite().ok());
  EXPECT_EQ(std::string(*(*held)->Next(ends.back(), 1 << 20)), all.substr(from));
  held->reset();
  a.Set(0, "later", value);
  EXPECT_EQ(opened_at(ends.back()), opened_at(PlaceOf(a).end)) << "a file that has just begun";
  EXPECT_TRUE(FromFiles(a, ends.back(), PlaceOf(a).end).ok());
}

TEST(Feed, IsCancelledWhileItWaitsForTheDisk) {
  FaultFileSystem disk;
  ServedData a(Primary(&disk));
  a.Set(0, "one", "1");
  const Lsn end = PlaceOf(a).end;
  // Before the reader waits, while it begins to, and after.
  for (int round = 0; round < 50; ++round) {
    absl::StatusOr<std::unique_ptr<LogCursor>> cursor = a.data().flows()->OpenCursor(0, 0);
    ASSERT_TRUE(cursor.ok());
    ASSERT_FALSE((*cursor)->Next(end, 1 << 20)->empty());
    // Nothing is appended there: it would wait for ever.
    std::promise<void> begun;
    std::promise<absl::Status> ended;
    std::thread reader([&] {
      begun.set_value();
      ended.set_value((*cursor)->Next(end + 1000, 1 << 20).status());
    });
    begun.get_future().wait();
    for (int i = 0; i < round * 10; ++i) std::this_thread::yield();
    (*cursor)->Cancel();
    EXPECT_TRUE(absl::IsCancelled(ended.get_future().get()));
    reader.join();
    EXPECT_TRUE(absl::IsCancelled((*cursor)->Next(end, 1).status())) << "for good";
  }
}

}  // namespace
}  // namespace skein::storage
