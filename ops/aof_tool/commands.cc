#include "ops/aof_tool/commands.h"

#include <algorithm>

#include "ops/aof_tool/arguments.h"

namespace skein::ops {

std::span<const Command> Commands() {
  static const std::vector<Command> commands = {
      {"inspect",
       "show the storage shards, files, LSNs, history and record counts",
       "Lists the files of each storage shard with their LSNs, sizes, times and record counts, its replication\n"
       "history (reigns), the last LSN known to be synced, and any torn tail. It is read-only and takes no lock.\n"
       "The exit code is 2 if a node would refuse to start on the data. Instead of a directory, you can name a\n"
       "single file, such as lost-records-*.aof.\n",
       {},
       {"skein-aof inspect /var/lib/skein", "skein-aof inspect /var/lib/skein --json"},
       Inspect},
      {"verify",
       "run the integrity checks that a node runs at startup",
       "Reads all files and checks every record, as a node does at startup. The exit code is 0 if a node would\n"
       "start, and 2 if it would refuse. A torn tail is reported but is not an error, because a node truncates it.\n"
       "To check the data against storage-shards and databases, use skein-node --check-config. It is read-only and\n"
       "takes no lock.\n",
       {},
       {"skein-aof verify /var/lib/skein", "skein-aof verify /var/lib/skein --json"},
       Verify},
      {"repair",
       "truncate a torn tail, or rebuild a missing or corrupt manifest",
       "Shows what truncating each torn tail would remove, and asks for confirmation. A node does the same\n"
       "truncation at startup, without asking. Corruption before the end of a log is not repaired; the error names\n"
       "a runbook. If the manifest is corrupt or missing and the files determine its contents, a separate prompt\n"
       "offers to rebuild it. The old manifest is kept as manifest.damaged.\n",
       {{"--yes", "", "truncate without asking"},
        {"--rebuild-manifest", "", "rebuild the manifest without asking"},
        {"--dry-run", "", "show the changes without making them"}},
       {"skein-aof repair /var/lib/skein --dry-run", "skein-aof repair /var/lib/skein --yes"},
       Repair},
      {"dump",
       "print the logged changes, one per line",
       "Prints the logged changes, one per line. Changes with the same LSN form one atomic record. A base file\n"
       "appears as the commands that recreate its keys, at its LSN and time; earlier records appear only if a\n"
       "filter excludes the base. A change must match all filters. FLUSHALL, FLUSHDB and SWAPDB match every slot\n"
       "and key filter. Times are RFC 3339, or Unix time in seconds or milliseconds. It is read-only and takes no\n"
       "lock. Instead of a directory, you can name a single file, such as lost-records-*.aof.\n"
       "The keys of a whole database have the slot of that database, whatever their names are.\n",
       {{"--shard", "I", "only this storage shard"},
        {"--slot", "N", "only keys in this slot"},
        {"--key", "PATTERN", "only keys that match this pattern, as in KEYS: * ? [a-z] \\x"},
        {"--from-time", "TIME", "only records at or after this time"},
        {"--to-time", "TIME", "only records at or before this time"},
        {"--from-lsn", "LSN", "only records that start at or after this LSN"},
        {"--to-lsn", "LSN", "only records that end at or before this LSN"},
        {"--format", "FORM", "readable (the default), or resp: RESP text of one shard, for redis-cli --pipe"}},
       {"skein-aof dump /var/lib/skein --key 'user:*'",
        "skein-aof dump /var/lib/skein --from-time 2026-11-22T01:00:00Z --to-time 2026-11-22T01:05:00Z",
        "skein-aof dump /var/lib/skein --shard 0 --from-lsn 0 --to-lsn 4096 --json",
        "skein-aof dump /var/lib/skein --slot 5061 --format resp"},
       Dump},
      {"reshard",
       "change the number of storage shards",
       "Converts the data to another number of storage shards. By default it replaces the AOF directory and keeps\n"
       "the old one next to it; with --into, the source is not changed. All data must fit in memory. An\n"
       "interruption leaves either the old or the new data. The new logs have no replication history. Afterwards,\n"
       "set storage-shards to the new number.\n",
       {{"--to", "N", "number of storage shards, 1 to 1024"},
        {"--into", "DIR", "directory for the new data; created if necessary"}},
       {"skein-aof reshard /var/lib/skein --to 4", "skein-aof reshard /var/lib/skein --to 1 --into /var/lib/skein-one"},
       Reshard},
      {"restore",
       "restore an earlier state into a new directory",
       "Copies the data as of a time, or as of given LSNs, into another directory. The earliest possible point is\n"
       "the oldest base file of each storage shard (see aof-retention-seconds). The source is not changed.\n",
       {{"--to-time", "TIME", "include the records logged at or before this time"},
        {"--to-lsn", "SHARD:LSN",
         "include this storage shard's records before the LSN; other shards are copied in full"},
        {"--into", "DIR", "directory for the new data; created if necessary"}},
       {"skein-aof restore /var/lib/skein --to-time 2026-11-22T01:02:03Z --into /var/lib/skein-restored",
        "skein-aof restore /var/lib/skein --to-lsn 0:4096 --to-lsn 1:4096 --into /var/lib/skein-by-lsn"},
       Restore},
      {"export",
       "write all data to one RDB file",
       "Writes all keys to a standard RDB file, which Redis, Valkey and Skein can load. All data must fit in\n"
       "memory. With --salvage, each storage shard is read up to its first corrupt record, and the skipped data is\n"
       "reported.\n",
       {{"--rdb", "FILE", "the file to write; must not exist"},
        {"--no-compression", "", "do not compress strings"},
        {"--valkey", "", "write hash field TTLs in the format of Valkey 9 instead of Redis 7.4"},
        {"--short-backlen", "", "write streams for Redis 8.8, Valkey 9.1 and later"},
        {"--long-backlen", "", "write streams for servers before Redis 8.8 and Valkey 9.1"},
        {"--salvage", "", "export the data that precedes any corruption"}},
       {"skein-aof export /var/lib/skein --rdb /var/lib/dump.rdb",
        "skein-aof export /var/lib/skein --rdb /var/lib/salvaged.rdb --salvage"},
       Export},
  };
  return commands;
}

namespace {

absl::Status Unknown(const std::string& name) {
  return absl::InvalidArgumentError("unknown command '" + name + "'; see skein-aof --help");
}

}  // namespace

int RunTool(const Tool& tool, const std::vector<std::string>& words) {
  if (words.empty()) {
    tool.console->Err(Help());
    return kRefused;
  }
  if (words[0] == "--help" || words[0] == "-h" || words[0] == "help") {
    tool.console->Out(Help());
    return kOk;
  }
  const std::span<const Command> commands = Commands();
  const auto command =
      std::find_if(commands.begin(), commands.end(), [&](const Command& known) { return known.name == words[0]; });
  if (command == commands.end()) return Fail(tool, Unknown(words[0]));
  const absl::StatusOr<Arguments> arguments = Arguments::Parse(*command, {words.begin() + 1, words.end()});
  if (!arguments.ok()) return Fail(tool, arguments.status());
  if (arguments->help()) {
    tool.console->Out(HelpOf(*command));
    return kOk;
  }
  return command->run(tool, *arguments);
}

}  // namespace skein::ops
