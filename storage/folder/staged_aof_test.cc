#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "storage/folder/log_testing.h"
#include "storage/log/record_log.h"
#include "storage/log/staged_log.h"

namespace skein::storage {
namespace {

// The records are so small that the end of a chunk would often divide a header, which the writer needs in one piece.
TEST(StagedAof, RecordsThatCrossChunksOfTheTailAreRecovered) {
  FaultFileSystem fs;
  std::vector<std::string> bodies;
  {
    const OpenedSet opened = OpenSet(TestOptions(&fs, 1));
    ASSERT_TRUE(opened.status.ok());
    RecordLog* const log = &opened.set->log(0);
    StagedLog staged;
    for (int i = 0; log->end() < (1100u << 10); ++i) {
      const std::string key = std::to_string(i);
      staged.AppendEffect(0, 5, {"DEL", key});
      staged.EndRecord(1);
      bodies.push_back(Body({"DEL", key}));
      if (i % 37 == 0) staged.MoveTo(log);
    }
    log->Kick();
    ASSERT_TRUE(Progress().Await([&] { return log->durable() == log->end(); }));
  }
  const OpenedSet reopened = OpenSet(TestOptions(&fs, 1));
  ASSERT_TRUE(reopened.status.ok()) << reopened.status;
  EXPECT_TRUE(reopened.sinks[0].bodies == bodies);
}

}  // namespace
}  // namespace skein::storage
