// skein-admin import.
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/data/cutover.h"
#include "ops/admin/data/import_checks.h"

namespace skein::admin {
namespace {

using Phase = SlotPasses::Phase;

constexpr std::chrono::milliseconds kIdleInterval(20);
constexpr std::chrono::seconds kLongestBufferedOutage(5);
constexpr std::chrono::seconds kStatusInterval(10);
constexpr std::chrono::seconds kCutoverInterval(2);
constexpr int kCutoverAttempts = 5;

std::atomic<bool> cutover_signalled = false;

// Shows the phase and the lag: as a progress line on a terminal, and as lines on standard error.
class ImportDisplay {
 public:
  ImportDisplay(const Mirror* mirror, Output* output) : mirror_(mirror), output_(output) {}

  void Update(bool cutover_wanted) {
    const SlotPasses& passes = mirror_->passes();
    const Clock::time_point now = Clock::now();
    const Phase phase = passes.phase();
    const bool changed = std::exchange(phase_, phase) != phase;
    if (!changed && now < next_progress_) return;
    next_progress_ = now + std::chrono::milliseconds(100);
    const std::string lag = "lag " + DurationText(Seconds(mirror_->lag()));
    const uint64_t total = passes.keys_total();
    const uint64_t seen = std::min(passes.keys_seen(), total);
    if (changed || (!output_->shows_progress() && now >= next_line_)) {
      next_line_ = now + kStatusInterval;
      std::string line = Label(phase);
      if (!changed && total > 0) line += fmt::format(", {} %", seen * 100 / total);
      line += ", " + lag;
      if (changed && phase == Phase::kDone && !cutover_wanted) {
        line += fmt::format("; to cut over, run: kill -USR1 {}", getpid());
      }
      output_->json() ? output_->Warn(line) : output_->Say(line);
    }
    if (total > 0) {
      output_->Progress(Label(phase), seen, total, lag);
    } else {
      output_->Progress(Label(phase) + ", " + lag);
    }
  }

 private:
  std::string Label(Phase phase) const {
    if (phase == Phase::kWaiting)
      return "Waiting for the migration of slots " + RangesText(mirror_->passes().uncopied());
    return phase == Phase::kCopying ? "Copying" : phase == Phase::kVerifying ? "Verifying" : "In sync";
  }

  const Mirror* const mirror_;
  Output* const output_;
  Phase phase_ = Phase::kDone;  // an import begins in another
  Clock::time_point next_progress_;
  Clock::time_point next_line_;
};

struct ImportRun {
  // Follows the source until a cutover succeeds. Returns how long that took.
  absl::StatusOr<Clock::duration> Follow() {
    ImportDisplay display(&mirror, &output);
    while (true) {
      const absl::Status step = mirror.Step();
      RETURN_IF_ERROR(patience.Endure(step));
      if (patience.outage() > kLongestBufferedOutage) mirror.Disconnect();
      if (!step.ok()) continue;
      const bool wanted = cut_over_at_once || cutover_signalled;
      display.Update(wanted);
      if (wanted && mirror.complete() && Clock::now() >= next_attempt) {
        absl::StatusOr<Clock::duration> took = CutOver(mirror, source, target, limits);
        if (!absl::IsUnavailable(took.status())) return took;
        RETURN_IF_ERROR(NoteFailedCutover(took.status()));
      }
      const Phase phase = mirror.passes().phase();
      if (phase == Phase::kDone || phase == Phase::kWaiting) RETURN_IF_ERROR(Sleep(kIdleInterval));
    }
  }

  absl::Status NoteFailedCutover(const absl::Status& failure) {
    output.Warn(fmt::format("the cutover was abandoned, and the source remains in use: {}", Message(failure)));
    next_attempt = Clock::now() + limits.timeout + kCutoverInterval;
    if (++failed_attempts % kCutoverAttempts != 0) return absl::OkStatus();
    const std::string text =
        fmt::format("{} cutovers have failed; reduce the writes, or raise --cutover-timeout", kCutoverAttempts);
    if (cut_over_at_once) return absl::UnavailableError(text);
    cutover_signalled = false;
    output.Warn(text + "; following until the next SIGUSR1");
    return absl::OkStatus();
  }

  Primaries& source;
  Target& target;
  Mirror& mirror;
  Patience& patience;
  Output& output;
  CutoverLimits limits;
  bool cut_over_at_once;
  int failed_attempts = 0;
  Clock::time_point next_attempt = {};
};

Json TextArray(const std::vector<std::string>& texts) {
  Json array = Json::Array();
  for (const std::string& text : texts) array.Add(text);
  return array;
}

// Fails if there are problems.
absl::Status ReportFindings(const ImportFindings& findings, const Primaries& source, bool dry_run, Output& output) {
  const uint64_t bytes = findings.demand.BytesIn(~Slots());
  const size_t primaries = source.all().size();
  output.Say(fmt::format("The source has {} ({}) on {} {}.", Count(findings.demand.keys, "key"), SizeText(bytes),
                         primaries, primaries == 1 ? "primary" : "primaries"));
  for (const std::string& warning : findings.warnings) output.Warn("warning: " + warning);
  for (const std::string& problem : findings.problems) output.Warn(problem);
  if (dry_run || !findings.problems.empty()) {
    output.Result(Json::Object()
                      .Set("dry_run", dry_run)
                      .Set("keys", findings.demand.keys)
                      .Set("bytes", bytes)
                      .Set("problems", TextArray(findings.problems))
                      .Set("warnings", TextArray(findings.warnings)));
  }
  if (!findings.problems.empty()) {
    return absl::FailedPreconditionError(
        fmt::format("the checks found {}; nothing was written", Count(findings.problems.size(), "problem")));
  }
  output.Say("The checks have passed.");
  return absl::OkStatus();
}

void ReportCutover(const ImportRun& run, Clock::duration took, Output& output) {
  const Mirror& mirror = run.mirror;
  std::vector<std::string> paused;
  for (const Primary& primary : run.source.all()) paused.push_back(primary.address.Text());
  output.Say(fmt::format("Verified {}; repaired {}, skipped {}.", Count(mirror.verifier().equal(), "key"),
                         mirror.verifier().repaired(), mirror.copier().skipped()));
  output.Say(fmt::format("Cut over in {}. The target has every write that the source has acknowledged.",
                         DurationText(Seconds(took))));
  output.Say(
      fmt::format("Switch the clients to the target and shut down the source, which accepts writes again in {} s.",
                  run.limits.hold.count()));
  output.Say(fmt::format("To stay on the source instead, run CLIENT UNPAUSE on {}.", fmt::join(paused, ", ")));
  output.Result(Json::Object()
                    .Set("cutover_ms", Json::Decimal(Seconds(took) * 1000))
                    .Set("failed_cutovers", run.failed_attempts)
                    .Set("hold_seconds", run.limits.hold.count())
                    .Set("paused", TextArray(paused))
                    .Set("keys_copied", mirror.copier().keys_copied())
                    .Set("commands_repeated", mirror.copier().commands_sent())
                    .Set("keys_verified", mirror.verifier().equal())
                    .Set("keys_repaired", mirror.verifier().repaired())
                    .Set("keys_skipped", mirror.copier().skipped()));
}

absl::StatusOr<CutoverLimits> ReadCutoverLimits(const Arguments& arguments) {
  ASSIGN_OR_RETURN(const int64_t timeout, arguments.Integer("--cutover-timeout", 1000, 10, 20'000));
  ASSIGN_OR_RETURN(const int64_t hold, arguments.Integer("--hold", 3600, 1, int64_t{30} * 86400));
  return CutoverLimits{std::chrono::milliseconds(timeout), std::chrono::seconds(hold)};
}

}  // namespace

absl::Status RunImport(const Arguments& arguments, Output& output) {
  if (std::signal(SIGUSR1, [](int /*signal*/) { cutover_signalled = true; }) == SIG_ERR) {
    return absl::InternalError("cannot handle SIGUSR1");
  }
  ASSIGN_OR_RETURN(const CutoverLimits limits, ReadCutoverLimits(arguments));
  ASSIGN_OR_RETURN(const std::chrono::seconds retry_limit, RetryLimit(arguments));
  ASSIGN_OR_RETURN(Target target, Target::Open(arguments.operands()[1], arguments));
  ASSIGN_OR_RETURN(Primaries source, OpenPrimaries(arguments.operands()[0], arguments, Side::kSource));
  if (source.is_skein()) {
    return absl::FailedPreconditionError(
        fmt::format("the source {} is a Skein node; use backup and restore to copy its data", arguments.operands()[0]));
  }
  RETURN_IF_ERROR(target.Lock("import", arguments.dry_run(), &output));
  ASSIGN_OR_RETURN(const Reply command_list, source.links().Call(source.all()[0].address, {"COMMAND"}));
  const CommandTable commands(command_list);
  Patience patience(retry_limit, &output);
  ASSIGN_OR_RETURN(const ImportFindings findings, CheckImport(source, target, commands, arguments, patience, output));
  RETURN_IF_ERROR(ReportFindings(findings, source, arguments.dry_run(), output));
  if (arguments.dry_run()) return absl::OkStatus();

  DeferInterrupts();
  Mirror mirror(&source, &target, &commands, arguments.Has("--skip-unsupported"), &output);
  ImportRun run{source, target, mirror, patience, output, limits, arguments.Has("--cutover")};
  const absl::StatusOr<Clock::duration> took = run.Follow();
  if (took.ok()) {
    ReportCutover(run, *took, output);
  } else if (!source.wiped().ok()) {
    output.Warn("the import has stopped without a cutover; back up the target before you repeat it");
  } else {
    output.Warn("the import has stopped without a cutover; to repeat it, add --replace");
  }
  return took.status();
}

}  // namespace skein::admin
