// What a start serves out of a folder that holds logs and an RDB file: every way that they come to be there, with both
// settings, one shard and several, after a clean end, a SIGKILL and at any step of the start before.
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "storage/base/fault_file.h"
#include "storage/base/wall_clock.h"
#include "storage/data_set.h"
#include "storage/folder/aof_reader.h"
#include "storage/folder/known_snapshots.h"
#include "storage/rdb/encoder.h"
#include "storage/saver_testing.h"

namespace skein::storage {
namespace {

constexpr char kDump[] = "/data/dump.rdb";
using Disk = std::unique_ptr<FaultFileSystem>;

DataSetOptions With(FileSystem* fs, bool append_only, uint32_t shards) {
  return ServedData::OptionsOn(fs, append_only, shards);
}

void Fill(ServedData* data, const std::string& tag) {
  for (int i = 0; i < 20; ++i) data->Set(0, tag + ":" + std::to_string(i), tag);
}

void TurnOff(ServedData* data) {
  std::promise<absl::Status> ended;
  data->data().TurnOff([&ended](const absl::Status& status) { ended.set_value(status); });
  ASSERT_TRUE(ended.get_future().get().ok());
}

// Runs a node on the folder to its clean end, or to a SIGKILL; what it held then.
Contents Life(Disk* disk, bool append_only, uint32_t shards, bool killed, const std::function<void(ServedData*)>& fn) {
  Contents held;
  Disk after;
  {
    ServedData data(With(disk->get(), append_only, shards));
    fn(&data);
    held = data.Read();
    if (killed && append_only && data.data().logged()) data.AwaitDurable();
    if (killed) after = (*disk)->AfterKill();
    EXPECT_TRUE(data.Close().ok());
  }
  if (killed) *disk = std::move(after);
  return held;
}

void Save(ServedData* data) { ASSERT_TRUE(data->SaveRdb().ok()); }

void Put(FaultFileSystem* fs, const std::string& dump) { ASSERT_TRUE(fs->ReplaceFile(kDump, dump).ok()); }

// Makes the log look like one of release 0.5.0, which did not list the RDB files that it knew.
void Unlist(FaultFileSystem* fs) { ASSERT_TRUE(fs->RemoveFile("/data/appendonlydir/dump.rdb.checksums").ok()); }

// The same keys as Redis would have saved them, or a version of ours that knew no places, at that time.
void Forget(FaultFileSystem* fs, UnixMillis saved) {
  const absl::StatusOr<RdbContents> held = ReadRdbFile(fs, kDump);
  ASSERT_TRUE(held.ok());
  std::string bytes;
  RdbEncoder encoder({}, &bytes);
  encoder.Begin();
  encoder.Aux("redis-ver", "7.2.4");
  encoder.Aux("ctime", std::to_string(saved / 1000));
  for (const auto& [key, value] : held->keys) {
    RdbItem item;
    item.key = std::string_view(key).substr(2);
    item.string = value;
    encoder.Add(item);
  }
  encoder.End();
  Put(fs, bytes);
}

// Everything that files of this folder hold, by the name that each stands under.
std::vector<std::string> Names(FaultFileSystem* fs, const std::string& start) {
  std::vector<std::string> found;
  const std::vector<std::string> names = *fs->List("/data");
  for (const std::string& name : names) {
    if (name.starts_with(start)) found.push_back(name);
  }
  return found;
}

constexpr UnixMillis kHour = 3'600'000;

// What has to be kept under another name.
enum class Kept : uint8_t { kNothing, kLog, kDump };

struct Case {
  std::string name;
  // Fills the folder; what is to be served.
  std::function<Contents(Disk*, uint32_t shards, bool killed)> make;
  Kept kept = Kept::kNothing;
};

const Case kCases[] = {
    {"nothing", [](Disk*, uint32_t, bool) { return Contents(); }},
    {"a log",
     [](Disk* disk, uint32_t shards, bool killed) {
       return Life(disk, true, shards, killed, [](ServedData* data) { Fill(data, "logged"); });
     }},
    {"an RDB file",
     [](Disk* disk, uint32_t shards, bool killed) {
       return Life(disk, false, shards, killed, [](ServedData* data) {
         Fill(data, "saved");
         Save(data);
       });
     }},
    {"an RDB file, and then more in the log",
     [](Disk* disk, uint32_t shards, bool killed) {
       return Life(disk, true, shards, killed, [](ServedData* data) {
         Fill(data, "saved");
         Save(data);
         Fill(data, "logged");
       });
     }},
    {"a log that was switched off, and nothing saved since",
     [](Disk* disk, uint32_t shards, bool killed) {
       Contents logged;
       Life(disk, true, shards, killed, [&logged](ServedData* data) {
         Fill(data, "saved");
         Save(data);
         Fill(data, "logged");
         logged = data->Read();
         TurnOff(data);
         Fill(data, "nowhere");
       });
       return logged;
     }},
    {"a log that was switched off, and an RDB file saved since",
     [](Disk* disk, uint32_t shards, bool killed) {
       return Life(disk, true, shards, killed, [](ServedData* data) {
         Fill(data, "logged");
         TurnOff(data);
         Fill(data, "saved");
         Save(data);
       });
     },
     Kept::kLog},
    {"a log that a restart switched off, and an RDB file saved since",
     [](Disk* disk, uint32_t shards, bool killed) {
       Life(disk, true, shards, killed, [](ServedData* data) { Fill(data, "logged"); });
       return Life(disk, false, shards, killed, [](ServedData* data) {
         data->FlushAll();
         Save(data);
       });
     },
     Kept::kLog},
    {"a log, and an RDB file that a version before this one saved without it",
     [](Disk* disk, uint32_t shards, bool killed) {
       Disk other = std::make_unique<FaultFileSystem>();
       Contents saved = Life(&other, false, shards, false, [](ServedData* data) {
         Fill(data, "saved");
         Save(data);
       });
       Life(disk, true, shards, killed, [](ServedData* data) { Fill(data, "logged"); });
       Unlist(disk->get());
       Forget(other.get(), WallClock() + kHour);
       Put(disk->get(), other->Bytes(kDump));
       return saved;
     },
     Kept::kLog},
    {"a log, and an older RDB file of Redis",
     [](Disk* disk, uint32_t shards, bool killed) {
       Life(disk, false, shards, killed, [](ServedData* data) {
         Fill(data, "saved");
         Save(data);
       });
       const std::string dump = (*disk)->Bytes(kDump);
       *disk = std::make_unique<FaultFileSystem>();
       Contents logged = Life(disk, true, shards, killed, [](ServedData* data) { Fill(data, "logged"); });
       Unlist(disk->get());
       Put(disk->get(), dump);
       Forget(disk->get(), WallClock() - kHour);
       return logged;
     },
     Kept::kDump},
    {"a log, and the RDB file that a version before this one saved at its end",
     [](Disk* disk, uint32_t shards, bool killed) {
       Contents logged = Life(disk, true, shards, killed, [](ServedData* data) {
         Fill(data, "logged");
         Save(data);
       });
       Forget(disk->get(), WallClock() + kHour);
       return logged;
     }},
    {"a log that was never written to, and an older RDB file",
     [](Disk* disk, uint32_t shards, bool killed) {
       Disk other = std::make_unique<FaultFileSystem>();
       Contents saved = Life(&other, false, shards, false, [](ServedData* data) {
         Fill(data, "saved");
         Save(data);
       });
       Life(disk, true, shards, killed, [](ServedData*) {});
       Forget(other.get(), WallClock() - kHour);
       Put(disk->get(), other->Bytes(kDump));
       return saved;
     },
     Kept::kLog},
    {"a log that was emptied, and what it held before in an RDB file",
     [](Disk* disk, uint32_t shards, bool killed) {
       return Life(disk, true, shards, killed, [](ServedData* data) {
         Fill(data, "saved");
         Save(data);
         data->FlushAll();
       });
     }},
};

class Settle : public testing::TestWithParam<std::tuple<size_t, bool, uint32_t, bool>> {
 protected:
  const Case& the_case() const { return kCases[std::get<0>(GetParam())]; }
  bool append_only() const { return std::get<1>(GetParam()); }
  uint32_t shards() const { return std::get<2>(GetParam()); }
  bool killed() const { return std::get<3>(GetParam()); }
};

TEST_P(Settle, TheNewestIsServedAndNothingIsLost) {
  SCOPED_TRACE(the_case().name);
  Disk disk = std::make_unique<FaultFileSystem>();
  ASSERT_TRUE(disk->CreateDir("/data").ok());
  const Contents want = the_case().make(&disk, shards(), killed());
  const std::string before = disk->Tree();
  EXPECT_EQ(DataSet::Check(With(disk.get(), append_only(), shards())), absl::OkStatus());
  EXPECT_EQ(disk->Tree(), before) << "checking changes nothing";
  {
    ServedData data(With(disk.get(), append_only(), shards()));
    EXPECT_EQ(data.Read(), want);
    EXPECT_EQ(data.data().stats().enabled, append_only());
  }
  EXPECT_EQ(!Names(disk.get(), "dump.rdb.replaced-").empty(), the_case().kept == Kept::kDump);
  EXPECT_EQ(!Names(disk.get(), "appendonlydir.replaced-").empty(), the_case().kept == Kept::kLog);
  // From there on it is the same with either setting, as often as it changes.
  for (const bool next : {append_only(), !append_only(), !append_only(), append_only()}) {
    EXPECT_EQ(DataSet::Check(With(disk.get(), next, shards())), absl::OkStatus());
    EXPECT_EQ(Life(&disk, next, shards(), killed(), [](ServedData*) {}), want) << next;
  }
  Contents more;
  for (const bool next : {false, true, false, true}) {
    more = Life(&disk, next, shards(), killed(), [&](ServedData* data) {
      EXPECT_EQ(data->Read(), more.empty() ? want : more) << next;
      Fill(data, next ? "with" : "without");
      data->Set(0, "last", next ? "with" : "without");
      if (!next) Save(data);
    });
  }
}

TEST_P(Settle, L12_PowerLossAtAnyStepOfTheStartChangesNothingOfThat) {
  if (killed()) return;  // Nothing else would be seen.
  SCOPED_TRACE(the_case().name);
  Disk disk = std::make_unique<FaultFileSystem>();
  ASSERT_TRUE(disk->CreateDir("/data").ok());
  ASSERT_TRUE(disk->SyncDir("/").ok());
  const Contents want = the_case().make(&disk, shards(), false);
  disk = disk->AfterKill();  // all of it is on disk
  PowerCuts cuts(disk.get());
  { ServedData data(With(disk.get(), append_only(), shards())); }
  std::vector<Disk> disks = cuts.End();
  // Each third of them with each setting.
  for (size_t i = 0; i < disks.size(); ++i) {
    const bool next = i % 2 == 0;
    ASSERT_EQ(DataSet::Check(With(disks[i].get(), next, shards())), absl::OkStatus()) << i;
    ASSERT_EQ(Life(&disks[i], next, shards(), false, [](ServedData*) {}), want)
        << "cut " << i << " of " << disks.size();
  }
}

// ---- Within a second -----------------------------------------------------------------------------------------------

// Knows when its files were changed.
class DatedFileSystem final : public FaultFileSystem {
 public:
  int64_t ModifiedAt(const std::string& /*path*/) override { return changed; }
  UnixMillis changed = 0;
};

TEST(SettleTime, InTheSecondInWhichTheLogEndedTheFileSystemKnowsMore) {
  for (const bool later : {false, true}) {
    DatedFileSystem fs;
    std::string dump;
    {
      ServedData data(With(&fs, false, 1));
      Fill(&data, "saved");
      Save(&data);
    }
    dump = fs.Bytes(kDump);
    ASSERT_TRUE(fs.RemoveFile(kDump).ok());
    {
      ServedData data(With(&fs, true, 1));
      Fill(&data, "logged");
    }
    Unlist(&fs);
    // Its last record is the one that began its reign.
    Put(&fs, dump);
    const auto reader =
        AofReader::Open(*fs.Open("/data/appendonlydir/shard-0/incr.1.aof", FileSystem::Mode::kRead), "");
    ASSERT_TRUE(reader.ok());
    UnixMillis latest = 0;
    while (*(*reader)->Next() == AofReader::Found::kRecord) latest = std::max(latest, (*reader)->record().time);
    Forget(&fs, latest);
    fs.changed = std::clamp(latest + (later ? 1 : -1), latest / 1000 * 1000, latest / 1000 * 1000 + 1999);
    if (fs.changed == latest) continue;  // at the second's very beginning
    const Contents found = ServedData(With(&fs, later, 1)).Read();
    EXPECT_EQ(found.contains("0/saved:0"), later);
    EXPECT_EQ(found.contains("0/logged:0"), !later);
  }
}

// ---- An implied AOF ------------------------------------------------------------------------------------------------

DataSetOptions Implied(FileSystem* fs) {
  DataSetOptions options = With(fs, true, 2);
  options.aof_implied = true;
  return options;
}

void ExpectAfterEveryCut(std::vector<Disk> disks, const Contents& want) {
  ASSERT_FALSE(disks.empty());
  for (size_t i = 0; i < disks.size(); ++i) {
    ASSERT_EQ(DataSet::Check(Implied(disks[i].get())), absl::OkStatus()) << i;
    ASSERT_EQ(ServedData(Implied(disks[i].get())).Read(), want) << "cut " << i << " of " << disks.size();
  }
}

TEST(ImpliedAof, L12_AnInterruptedSaveIsNeverTakenForARestore) {
  FaultFileSystem fs;
  ServedData data(Implied(&fs));
  Fill(&data, "saved");
  Save(&data);
  Fill(&data, "logged");
  data.AwaitDurable();
  PowerCuts cuts(&fs);
  Save(&data);
  std::vector<Disk> disks = cuts.End();
  for (const Disk& disk : disks) EXPECT_TRUE(KnownSnapshots(Implied(disk.get())).Find()->listed);
  ExpectAfterEveryCut(std::move(disks), data.Read());
}

TEST(ImpliedAof, L12_AnInterruptedRestoreIsCompleted) {
  FaultFileSystem fs;
  Contents want;
  std::string backup;
  {
    ServedData data(Implied(&fs));
    Fill(&data, "wanted");
    Save(&data);
    want = data.Read();
    backup = fs.Bytes(kDump);
    Fill(&data, "mistake");
    Save(&data);
  }
  ASSERT_TRUE((*DataSet::Open(Implied(&fs)))->CloseForShutdown().ok());
  Put(&fs, backup);
  PowerCuts cuts(&fs);
  { const ServedData data(Implied(&fs)); }
  ExpectAfterEveryCut(cuts.End(), want);
}

// ---- Damage --------------------------------------------------------------------------------------------------------

void FlipABit(FaultFileSystem* fs, const std::string& path) {
  std::string bytes = fs->Bytes(path);
  const size_t at = bytes.size() / 2;
  bytes[at] = static_cast<char>(bytes[at] ^ 1);
  fs->SetBytes(path, bytes);
}

// Refused in the same words by both settings and by a check, and nothing has changed.
void ExpectRefusal(FaultFileSystem* fs, const std::string& words) {
  const std::string before = fs->Tree();
  for (const bool append_only : {true, false}) {
    const absl::Status checked = DataSet::Check(With(fs, append_only, 1));
    EXPECT_EQ(fs->Tree(), before);
    EXPECT_NE(checked.message().find(words), std::string::npos) << checked;
    EXPECT_EQ(DataSet::Open(With(fs, append_only, 1)).status(), checked);
  }
}

TEST(SettleDamage, ALogThatMayBeTheNewestIsNotPassedOver) {
  for (const std::string& file : {std::string("manifest"), std::string("shard-0/incr.1.aof")}) {
    Disk disk = std::make_unique<FaultFileSystem>();
    Life(&disk, true, 1, false, [](ServedData* data) {
      Save(data);
      Fill(data, "logged");
    });
    FlipABit(disk.get(), "/data/appendonlydir/" + file);
    ExpectRefusal(disk.get(), "/data/appendonlydir/" + file);
  }
}

TEST(SettleDamage, ALogThatEndedBeforeTheFileWasSavedIsNotRead) {
  for (const bool append_only : {true, false}) {
    Disk disk = std::make_unique<FaultFileSystem>();
    const Contents want = Life(&disk, true, 1, false, [](ServedData* data) {
      Fill(data, "logged");
      TurnOff(data);
      Fill(data, "saved");
      Save(data);
    });
    FlipABit(disk.get(), "/data/appendonlydir/shard-0/incr.1.aof");
    EXPECT_EQ(DataSet::Check(With(disk.get(), append_only, 1)), absl::OkStatus());
    EXPECT_EQ(Life(&disk, append_only, 1, false, [](ServedData*) {}), want);
  }
}

TEST(SettleDamage, ADamagedFileIsRefusedIfItIsTheNewest) {
  Disk disk = std::make_unique<FaultFileSystem>();
  Life(&disk, true, 1, false, [](ServedData* data) {
    Fill(data, "logged");
    TurnOff(data);
    Fill(data, "saved");
    Save(data);
  });
  FlipABit(disk.get(), kDump);
  ExpectRefusal(disk.get(), kDump);
}

TEST(SettleDamage, ADamagedFileThatTheLogHasAllOfIsNotRead) {
  Disk disk = std::make_unique<FaultFileSystem>();
  const Contents want = Life(&disk, true, 1, false, [](ServedData* data) {
    Fill(data, "saved");
    Save(data);
    Fill(data, "logged");
  });
  FlipABit(disk.get(), kDump);
  // A user who turns the AOF off may have changed the file on purpose, to restore it.
  const absl::Status without_log = DataSet::Check(With(disk.get(), /*append_only=*/false, 1));
  EXPECT_NE(without_log.message().find("either may have been restored"), std::string::npos) << without_log;
  EXPECT_EQ(DataSet::Check(With(disk.get(), /*append_only=*/true, 1)), absl::OkStatus());
  EXPECT_EQ(Life(&disk, /*append_only=*/true, 1, false, [](ServedData*) {}), want);
}

std::string NameOf(const testing::TestParamInfo<std::tuple<size_t, bool, uint32_t, bool>>& info) {
  const auto [index, append_only, shards, killed] = info.param;
  std::string name = kCases[index].name;
  for (char& c : name) c = std::isalnum(static_cast<unsigned char>(c)) != 0 ? c : '_';
  return name + (append_only ? "_yes_" : "_no_") + std::to_string(shards) + (killed ? "_killed" : "_ended");
}

INSTANTIATE_TEST_SUITE_P(Folder, Settle,
                         testing::Combine(testing::Range(size_t{0}, std::size(kCases)), testing::Bool(),
                                          testing::Values(1u, 3u), testing::Bool()),
                         NameOf);

}  // namespace
}  // namespace skein::storage
