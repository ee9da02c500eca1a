#include "ops/admin/data/write_watch.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string_view>
#include <vector>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {

absl::StatusOr<WriteWatch> WriteWatch::Begin(Primaries* source, const CommandTable* commands) {
  WriteWatch watch(source, commands);
  ASSIGN_OR_RETURN(watch.first_, watch.Read());
  return watch;
}

absl::StatusOr<WriteWatch::Counters> WriteWatch::Read() const {
  constexpr std::string_view kPrefix = "cmdstat_";
  RETURN_IF_ERROR(source_->Refresh());
  Counters counters;
  for (const Primary& primary : source_->all()) {
    counters[{primary.address, "run_id"}] = InfoField(primary.info, "run_id");
    for (const std::string_view line : Split(primary.info, "\r\n")) {
      if (!line.starts_with(kPrefix) || line.find(":calls=0,") != std::string_view::npos) continue;
      const std::string name = Lowercase(line.substr(kPrefix.size(), line.find(':') - kPrefix.size()));
      const CommandTable::Entry* entry = commands_->Find(name);
      // Before 7.0, subcommands are counted together.
      if ((entry != nullptr && entry->writes) || name == "xgroup")
        counters[{primary.address, name}] = line.substr(0, line.find(','));
    }
    if (primary.info.find(kPrefix) != std::string::npos) continue;
    for (const char* field : {"rdb_changes_since_last_save", "rdb_last_save_time"}) {
      const std::string value = InfoField(primary.info, field);
      if (value.empty()) {
        return absl::FailedPreconditionError(fmt::format(
            "{} reports neither commandstats nor {}, so its writes cannot be detected; restore its RDB files instead",
            primary.address.Text(), field));
      }
      counters[{primary.address, field}] = value;
    }
  }
  return counters;
}

absl::Status WriteWatch::Check() const {
  ASSIGN_OR_RETURN(const Counters now, Read());
  Counters different;
  std::ranges::set_symmetric_difference(first_, now, std::inserter(different, different.end()));
  std::set<std::string> names;
  for (const auto& [counter, value] : different) names.insert(counter.second);
  if (names.empty()) return absl::OkStatus();
  if (names.contains("run_id")) return absl::UnavailableError("a primary of the source has restarted or been replaced");
  return absl::UnavailableError(fmt::format(
      "the source is still being written to ({}); stop its writers, including idle workers", fmt::join(names, ", ")));
}

}  // namespace skein::admin
