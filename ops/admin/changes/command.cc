#include "ops/admin/changes/command.h"

#include <unistd.h>

#include <optional>
#include <thread>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/changes/change_lines.h"
#include "ops/admin/changes/cursor_file.h"
#include "ops/admin/changes/live_reader.h"
#include "ops/admin/data/commands.h"

namespace skein::admin {
namespace {

// Prints the checkpoint lines, and keeps the cursor file.
class CheckpointPrinter {
 public:
  CheckpointPrinter(ChangeLines* lines, LineOutput* out, std::optional<CursorFile> file, bool is_new)
      : lines_(lines), out_(out), file_(std::move(file)), is_new_(is_new) {}

  absl::Status Print(const LiveReader& reader) {
    const std::string cursor = reader.Cursor().Text();
    complete_ = reader.Complete();
    // The start of a new stream is saved at once, because a second start would skip the changes in between.
    const bool at_start = is_new_ && !lines_->has_data();
    if (file_) file_->Add(cursor, at_start ? 0 : out_->written());
    if (file_) RETURN_IF_ERROR(file_->Update(*out_));
    RETURN_IF_ERROR(lines_->Checkpoint(cursor, complete_));
    RETURN_IF_ERROR(lines_->Flush());
    printed_ = Clock::now();
    return absl::OkStatus();
  }

  absl::Status PrintIfDue(const LiveReader& reader, std::chrono::milliseconds interval) {
    const Slots unsynced = reader.Unsynced();
    const bool has_synced = (std::exchange(unsynced_, unsynced) & ~unsynced).any();
    const bool due = has_synced || reader.Complete() != complete_ || Clock::now() - printed_ >= interval;
    return due ? Print(reader) : absl::OkStatus();
  }

  // Prints the last checkpoint, and repeats it until the consumer of a pipe has shown that it is past all changes.
  absl::Status Finish(const LiveReader& reader) {
    RETURN_IF_ERROR(Print(reader));
    for (Clock::time_point uninterrupted = Clock::now(); file_;) {
      RETURN_IF_ERROR(file_->Update(*out_));
      if (!Interrupted()) uninterrupted = Clock::now();
      if (file_->current() || Clock::now() - uninterrupted > std::chrono::seconds(2)) break;
      RETURN_IF_ERROR(out_->drained() ? Print(reader) : out_->CheckOpen());
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return absl::OkStatus();
  }

 private:
  ChangeLines* const lines_;
  LineOutput* const out_;
  std::optional<CursorFile> file_;
  const bool is_new_;
  bool complete_ = false;
  Slots unsynced_;
  Clock::time_point printed_ = Clock::now();
};

// Warns while the stream is incomplete for a reason that the tool cannot remove.
class ObstacleWatch {
 public:
  // Without a limit, it never gives up, because the changes of the other shards are still useful.
  ObstacleWatch(std::optional<std::chrono::seconds> limit, Output* output) : limit_(limit), output_(output) {}

  absl::Status Note(const absl::Status& obstacle) {
    constexpr std::chrono::seconds kGrace(5), kRepeat(60);
    const Clock::time_point now = Clock::now();
    if (obstacle.ok() || !std::exchange(blocked_, true)) since_ = now;
    blocked_ = !obstacle.ok();
    if (!blocked_ && std::exchange(warned_, false)) output_->Warn("The stream continues for all slots.");
    if (now - since_ < kGrace) return absl::OkStatus();
    if (limit_ && now - since_ >= *limit_) {
      return absl::UnavailableError(
          fmt::format("{}; gave up after {} s (--retry-for)", Message(obstacle), limit_->count()));
    }
    if (now >= next_warning_) {
      output_->Warn("warning: the stream is incomplete: " + Message(obstacle));
      next_warning_ = now + kRepeat;
      warned_ = true;
    }
    return absl::OkStatus();
  }

 private:
  const std::optional<std::chrono::seconds> limit_;
  Output* const output_;
  bool blocked_ = false, warned_ = false;
  Clock::time_point since_, next_warning_;
};

absl::StatusOr<std::vector<std::string>> ReadFeedSelection(const Arguments& arguments) {
  for (const std::string& db : arguments.Values("--db")) {
    if (!ops::ParseNumber(db, storage::kWholeDatabase - 1)) {
      return absl::InvalidArgumentError("--db takes a database number, not " + Quote(db));
    }
  }
  std::vector<std::string> words;
  for (const char* const name : {"match", "exclude", "db"}) {
    for (const std::string& value : arguments.Values(std::string("--") + name))
      words.insert(words.end(), {name, value});
  }
  return words;
}

// The cursor file takes precedence once it exists, so that a service can always use the same arguments.
absl::StatusOr<ChangeCursor> ReadStartCursor(const Arguments& arguments) {
  std::string origin = arguments.Value("--cursor-file");
  absl::StatusOr<std::string> text = absl::NotFoundError("");
  if (!origin.empty()) text = ReadCursorText(origin);
  if (absl::IsNotFound(text.status())) {
    if (!arguments.Has("--from")) return ChangeCursor{"", arguments.Has("--snapshot"), {}, {}, ""};
    origin = "--from";
    const std::string from = arguments.Value("--from");
    text = from.starts_with('@') ? ReadCursorText(from.substr(1)) : from;
  }
  if (!text.ok()) return absl::InvalidArgumentError("cannot read the cursor: " + Message(text.status()));
  absl::StatusOr<ChangeCursor> cursor = ChangeCursor::Parse(*text);
  if (!cursor.ok()) return absl::InvalidArgumentError(origin + ": " + Message(cursor.status()));
  if (cursor->copies || !arguments.Has("--snapshot")) return cursor;
  return absl::InvalidArgumentError(origin + ": this stream began without --snapshot; drop the option or the cursor");
}

absl::StatusOr<Cluster> OpenClusterOfCursor(const Arguments& arguments, const LiveReader::Options& options,
                                            Output& output) {
  Patience patience(options.retry_limit, &output);
  const std::string& id = options.from.cluster_id;
  absl::StatusOr<Cluster> cluster = OpenFollowed(arguments.operands()[0], arguments, id, patience);
  if (cluster.ok() ? id.empty() || cluster->id() == id : !absl::IsNotFound(cluster.status())) return cluster;
  return absl::FailedPreconditionError("the cursor belongs to another cluster, whose ID is " + id);
}

absl::Status PrintChanges(const Arguments& arguments, Output& output) {
  const bool once = arguments.Has("--once");
  ASSIGN_OR_RETURN(const int64_t interval_ms, arguments.Integer("--checkpoint-ms", 1000, 10, 3'600'000));
  LiveReader::Options options{};
  ASSIGN_OR_RETURN(options.retry_limit, RetryLimit(arguments));
  ASSIGN_OR_RETURN(options.selection, ReadFeedSelection(arguments));
  std::optional<CursorFile> file;
  if (arguments.Has("--cursor-file") && !arguments.dry_run()) {
    ASSIGN_OR_RETURN(file, CursorFile::Open(arguments.Value("--cursor-file")));
  }
  ASSIGN_OR_RETURN(options.from, ReadStartCursor(arguments));
  ASSIGN_OR_RETURN(Cluster cluster, OpenClusterOfCursor(arguments, options, output));
  if (arguments.dry_run()) {
    output.Warn("Would print the changes of " + cluster.entry().Text() + " and its cluster.");
    return absl::OkStatus();
  }

  DeferInterrupts();
  LineOutput out(STDOUT_FILENO);
  ChangeLines lines([&out](std::string_view bytes) { return out.Write(bytes); });
  ASSIGN_OR_RETURN(const std::unique_ptr<LiveReader> reader,
                   LiveReader::Open(std::move(cluster), options, &lines, &output));
  RETURN_IF_ERROR(out.EndTornLine());
  RETURN_IF_ERROR(lines.Start(reader->Cursor().cluster_id, options.from.copies, reader->Unsynced()));
  RETURN_IF_ERROR(lines.Flush());
  CheckpointPrinter checkpoints(&lines, &out, std::move(file), /*is_new=*/options.from.logs.empty());
  ObstacleWatch obstacles(once ? std::optional(options.retry_limit) : std::nullopt, &output);
  while (!Interrupted() && !(once && reader->Complete())) {
    RETURN_IF_ERROR(checkpoints.PrintIfDue(*reader, std::chrono::milliseconds(interval_ms)));
    absl::Status status = reader->Step();
    status.Update(lines.Flush());
    RETURN_IF_ERROR(status);
    RETURN_IF_ERROR(obstacles.Note(reader->Obstacle()));
  }
  RETURN_IF_ERROR(checkpoints.Finish(*reader));
  return CheckInterrupt();
}

absl::Status RunChanges(const Arguments& arguments, Output& output) {
  if (arguments.Has("--json"))
    return absl::InvalidArgumentError("--json does not apply; the output is always JSON lines");
  const absl::Status status = PrintChanges(arguments, output);
  // A signal or a closed pipe is the normal end of an endless stream.
  const bool unfinished = arguments.Has("--once") && Interrupted();
  return absl::IsCancelled(status) && !unfinished ? absl::OkStatus() : status;
}

}  // namespace

Command ChangesCommand() {
  return {.name = "changes",
          .operands = "HOST:PORT[,HOST:PORT...]",
          .min_operands = 1,
          .max_operands = 1,
          .summary = "print every committed change as a line of JSON",
          .about =
              "Follows all shards through failovers and resharding, until SIGINT or SIGTERM. The changes of a key\n"
              "are in order, and are delivered at least once. Only keys that the user may read are shown.\n"
              "Without a cursor or --snapshot, it starts with the next change.\n",
          .options = {{"--snapshot", "", "print the existing keys first, and again wherever history is lost"},
                      {"--from", "CURSOR", "continue after this checkpoint; @FILE reads the cursor from a file"},
                      {"--cursor-file", "FILE", "save the cursor in this file, and continue from it if it exists"},
                      {"--match", "PATTERN", "show only keys that match this glob-style pattern; repeatable"},
                      {"--exclude", "PATTERN", "leave out keys that match this pattern; repeatable"},
                      {"--db", "NUMBER", "show only this database; repeatable"},
                      {"--once", "", "exit when the changes from before the start have been printed"},
                      {"--checkpoint-ms", "MILLISECONDS", "the time between checkpoint lines (default 1000)"},
                      {"--retry-for", "SECONDS", "how long to keep retrying during an outage (default 120)"}},
          .examples = {"skein-admin changes 127.0.0.1:7000 --match 'order:*'",
                       "skein-admin changes 127.0.0.1:7000 --snapshot --cursor-file shop.cursor >> shop.jsonl"},
          .run = RunChanges};
}

}  // namespace skein::admin
