#include "storage/folder/newest.h"

#include <algorithm>

namespace skein::storage {
namespace {

enum class Where : uint8_t {
  kInLog,      // the log has been there
  kPastLog,    // the log has not come so far
  kElsewhere,  // the log has gone another way
  kUnknown,    // its files say
};

Where Compare(const LogPlace& place, const FoundLog::PerShard& log, bool read) {
  const auto reign = std::find_if(log.history.rbegin(), log.history.rend(),
                                  [&place](const Reign& candidate) { return candidate.id == place.reign; });
  if (reign == log.history.rend()) return read ? Where::kElsewhere : Where::kUnknown;
  const bool last = reign == log.history.rbegin();
  if (place.ended) return last && place.lsn >= log.end ? Where::kPastLog : Where::kElsewhere;
  if (place.lsn <= (last ? log.end : std::prev(reign)->first_lsn)) return Where::kInLog;
  if (!last) return Where::kElsewhere;
  return read ? Where::kPastLog : Where::kUnknown;
}

// The time when an RDB file was saved is told in seconds, and is that of its beginning.
bool LaterByTime(const FoundLog& log, const DumpHead& dump) {
  const UnixMillis saved = dump.saved / 1000;
  return log.off != 0 ? saved >= log.off / 1000 : saved > log.latest / 1000;
}

}  // namespace

Verdict Judge(const FoundLog& log, const DumpHead& dump) {
  if (log.off == 0 && !log.read) return {.newest = Newest::kReadFirst};
  if (log.untouched) return {.newest = Newest::kDump};
  const size_t count = log.shards.size();
  std::vector<bool> past(count);
  bool comparable = dump.places.size() == count;
  for (size_t i = 0; i < count && comparable; ++i) {
    const Where where = Compare(dump.places[i], log.shards[i], log.read);
    if (where == Where::kUnknown) return {.newest = Newest::kReadFirst};
    comparable = where != Where::kElsewhere;
    past[i] = where == Where::kPastLog;
  }
  if (!comparable && log.knows_dump && log.off == 0) return {.newest = Newest::kLog, .dump_in_log = true};
  if (!comparable) return {.newest = LaterByTime(log, dump) ? Newest::kDump : Newest::kLog};
  const auto newer = static_cast<size_t>(std::count(past.begin(), past.end(), true));
  if (newer == 0) return {.newest = Newest::kLog, .dump_in_log = true};
  if (newer == count) return {.newest = Newest::kDump};
  return {.newest = Newest::kEach, .from_dump = std::move(past)};
}

bool NewerThanRedisLog(UnixMillis modified, const DumpHead& dump) {
  return modified != 0 && dump.saved / 1000 > modified / 1000;
}

}  // namespace skein::storage
