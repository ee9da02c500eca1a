#include "ops/admin/data/mirror.h"

#include <algorithm>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "storage/rdb/decoder.h"

namespace skein::admin {
namespace {

// How often a copy may start over, beyond once for each primary.
constexpr size_t kSetbacks = 20;

// Whether a command of the stream leaves the keys of the primary's slots as they are. TRIMSLOTS and CLUSTER SYNCSLOTS
// belong to atomic slot migrations, which are noticed by the change of owner.
bool ChangesNothing(const std::string& name, const Words& words) {
  for (const std::string_view harmless :
       {"select", "multi", "exec", "ping", "replconf", "publish", "spublish", "script", "trimslots"}) {
    if (name == harmless) return true;
  }
  return name == "cluster" && words.size() > 1 && Lowercase(words[1]) == "syncslots";
}

// The database to which MOVE or COPY writes, if it names one.
std::optional<uint64_t> OtherDatabase(const std::string& name, const Words& words) {
  if (name == "move" && words.size() > 2) return ops::ParseNumber(words[2], UINT32_MAX);
  std::optional<uint64_t> db;
  for (size_t i = 3; name == "copy" && i + 1 < words.size(); ++i) {
    if (Lowercase(words[i]) == "db") db = ops::ParseNumber(words[i + 1], UINT32_MAX);
  }
  return db;
}

}  // namespace

absl::StatusOr<storage::Libraries> ReadLibraries(Primaries& source, std::string* conflict) {
  ASSIGN_OR_RETURN(const std::vector<Reply> dumps, source.CallAll({"FUNCTION", "DUMP"}));
  storage::Libraries libraries;
  for (const Reply& dump : dumps) {
    ASSIGN_OR_RETURN(const std::vector<std::string> codes, storage::DecodeLibrariesPayload(dump.text));
    for (const std::string& code : codes) {
      if (!AddLibrary(code, &libraries)) *conflict = storage::LibraryName(code);
    }
  }
  return libraries;
}

Mirror::Mirror(Primaries* source, Target* target, const CommandTable* commands, bool skip_unsupported, Output* output)
    : source_(source),
      target_(target),
      commands_(commands),
      copier_(source, target, skip_unsupported, output),
      verifier_(source, target, &copier_, output),
      passes_(source, &target->primaries(), &copier_, &verifier_) {}

Clock::duration Mirror::lag() const {
  return Clock::now() - std::min(caught_up_, copier_.deferred_since().value_or(caught_up_));
}

void Mirror::Invalidate(const Slots& slots) {
  if (slots.none()) return;
  copier_.Distrust(slots);
  verifier_.Drop(slots);
  passes_.Invalidate(slots);
  libraries_changed_ = true;
}

absl::Status Mirror::NoteChanges() {
  ASSIGN_OR_RETURN(const SlotChanges of_target, target_->TakeChanges());
  if (!source_->wiped().ok()) {
    return absl::AbortedError(Message(source_->wiped()) + "; the target keeps them, and may now be their only copy");
  }
  const SlotChanges of_source = source_->TakeChanges();
  const Slots lost = of_source.lost | of_target.lost;
  if (complete()) setbacks_ = 0;
  if (lost.any() && ++setbacks_ > kSetbacks + source_->all().size() + target_->primaries().all().size()) {
    return absl::AbortedError(
        "connections keep breaking before the copy completes; check the network, and that client-output-buffer-limit "
        "normal and maxmemory-clients exceed the largest value on both sides");
  }
  Invalidate(lost | of_source.moved | of_target.moved | of_target.flushed);
  return absl::OkStatus();
}

absl::Status Mirror::Survey() {
  RETURN_IF_ERROR(source_->Refresh());
  RETURN_IF_ERROR(target_->primaries().Refresh());
  return NoteChanges();
}

void Mirror::Disconnect() {
  for (auto& [address, feed] : feeds_) feed.Disconnect();
}

absl::Status Mirror::ConnectFeeds() {
  std::erase_if(feeds_, [this](const auto& entry) {
    return std::ranges::count(source_->all(), entry.first, &Primary::address) == 0;
  });
  absl::Status status;
  std::vector<std::pair<const Primary*, WriteFeed*>> requested;
  for (const Primary& primary : source_->all()) {
    WriteFeed& feed = feeds_.try_emplace(primary.address, primary.address, source_->links().access()).first->second;
    if (feed.connected()) continue;
    status.Update(feed.Request());
    if (feed.connected()) requested.emplace_back(&primary, &feed);
  }
  for (const auto& [primary, feed] : requested) {
    const absl::StatusOr<bool> continued = feed->Await();
    status.Update(continued.status());
    if (continued.ok() && !*continued) Invalidate(primary->claim.owned);
  }
  // A primary takes a new replication ID for its first replica. Noticing that now spares copying its slots twice.
  return status.ok() && !requested.empty() ? Survey() : status;
}

bool Mirror::NoteCommand(const Words& words, const WriteFeed& feed) {
  const std::string name = Lowercase(words[0]);
  if (ChangesNothing(name, words)) return true;
  if (name == "function") {
    libraries_changed_ = true;
    return true;
  }
  const std::vector<std::string_view> names = commands_->ChangedKeys(name, words);
  const std::optional<uint64_t> other_db = OtherDatabase(name, words);
  for (const std::string_view key_name : names) {
    Key key{feed.db(), std::string(key_name)};
    verifier_.OnChanged(key);
    if (other_db) {
      Key other{static_cast<uint32_t>(*other_db), key.name};
      verifier_.OnChanged(other);
      copier_.MarkChanged(std::move(other));
    }
    if (names.size() == 1) {
      copier_.MarkChanged(std::move(key), name, words, feed);
    } else {
      copier_.MarkChanged(std::move(key));
    }
  }
  return !names.empty();
}

absl::Status Mirror::ReadFeeds() {
  ASSIGN_OR_RETURN(const std::vector<Reply> infos, source_->CallAll({"INFO", "replication"}));
  Words words;
  for (size_t i = 0; i < infos.size(); ++i) {
    const Primary& primary = source_->all()[i];
    const auto found = feeds_.find(primary.address);
    const std::string& info = infos[i].text;
    if (found == feeds_.end() || InfoField(info, "role") != "master" ||
        InfoField(info, "master_replid") != found->second.replication_id()) {
      if (found != feeds_.end()) found->second.Disconnect();
      return absl::UnavailableError(primary.address.Text() + " has restarted or changed its role");
    }
    WriteFeed& feed = found->second;
    RETURN_IF_ERROR(feed.KeepAlive());
    for (const int64_t end = InfoNumber(info, "master_repl_offset"); feed.offset() < end;) {
      if (copier_.full()) {
        RETURN_IF_ERROR(CheckInterrupt());
        RETURN_IF_ERROR(copier_.Flush(/*everything=*/false));
      }
      RETURN_IF_ERROR(feed.Next(&words));
      // Such as FLUSHALL and SWAPDB.
      if (!NoteCommand(words, feed)) Invalidate(primary.claim.owned);
    }
  }
  return absl::OkStatus();
}

absl::Status Mirror::CopyLibraries() {
  std::string conflict;  // normal while a library is being replaced node by node
  ASSIGN_OR_RETURN(const storage::Libraries libraries, ReadLibraries(*source_, &conflict));
  RETURN_IF_ERROR(target_->LoadLibraries(libraries, "FLUSH"));
  libraries_changed_ = false;
  return absl::OkStatus();
}

absl::Status Mirror::CatchUp(bool everything) {
  const auto attempt = [&] {
    RETURN_IF_ERROR(source_->RefreshIfDue());
    RETURN_IF_ERROR(target_->primaries().RefreshIfDue());
    RETURN_IF_ERROR(NoteChanges());
    RETURN_IF_ERROR(ConnectFeeds());
    const Clock::time_point start = Clock::now();
    RETURN_IF_ERROR(ReadFeeds());
    RETURN_IF_ERROR(copier_.Flush(everything));
    if (libraries_changed_) RETURN_IF_ERROR(CopyLibraries());
    caught_up_ = start;
    return absl::OkStatus();
  };
  absl::Status status = attempt();
  if (!status.ok()) copier_.OnOutage();
  return status;
}

absl::Status Mirror::Step() {
  RETURN_IF_ERROR(CatchUp(/*everything=*/false));
  // A difference may be due to a failover that has not been noticed yet.
  if (verifier_.has_suspects()) RETURN_IF_ERROR(Survey());
  if (!verifier_.idle()) RETURN_IF_ERROR(verifier_.Resolve());
  return passes_.Step();
}

}  // namespace skein::admin
