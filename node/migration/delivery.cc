#include "node/migration/delivery.h"

#include <algorithm>

#include "node/api/allocation_check.h"
#include "node/util/clock.h"
#include "node/util/numbers.h"
#include "storage/base/resp_array.h"
#include "storage/base/wall_clock.h"

namespace skein::node {
namespace {

constexpr size_t kFlushBytes = size_t{64} << 10;
// Replies are read after so many commands: a target may stop reading from a client that does not.
constexpr size_t kMaxOutstanding = 1024;

}  // namespace

absl::Status Delivery::Run(bool select) {
  std::vector<std::string_view> auth{"AUTH"};
  auth.insert(auth.end(), parcel_.credentials.begin(), parcel_.credentials.end());
  // No key leaves before both are answered, or it could land in the wrong database.
  if ((parcel_.credentials.empty() || Ask(auth)) && (!select || Ask({"SELECT", std::to_string(parcel_.db)}))) {
    receipt_->sent = true;
    parcel_.values->ForEach([this](const storage::RdbItem& item) { Restore(item); });
    ReadOutstanding();
    std::vector<bool>& taken = receipt_->taken;
    if (std::count(taken.begin(), taken.end(), true) != 0 && !AwaitReplicas()) taken.assign(taken.size(), false);
  }
  if (!writing_.ok()) Note(kMigrateWriteError);
  if (!reading_.ok()) Note(kMigrateReadError);
  return writing_.ok() ? reading_ : writing_;
}

bool Delivery::Ask(const std::vector<std::string_view>& words) {
  storage::AppendResp(words, &out_);
  Flush();
  return ReadOk();
}

void Delivery::Restore(const storage::RdbItem& item) {
  if (!writing_.ok() || !reading_.ok()) return;
  if (const size_t bytes = item.entry == nullptr ? 0 : MemoryToSerialize(*item.entry); !FitsAddressSpace(bytes)) {
    ReadOutstanding();  // the receipt lists the keys in order
    if (reading_.ok()) receipt_->taken.push_back(false);
    return Note(AllocationError(bytes));
  }
  const std::string payload = storage::EncodeDumpPayload(item, parcel_.encoding);
  // The time is relative, as the target's clock may differ. 0 means that the key stays for ever.
  const std::string ttl = std::to_string(
      item.expire_at == storage::kNoExpiry ? 0 : std::max<int64_t>(1, item.expire_at - storage::WallClock()));
  const std::string_view command = parcel_.asking ? "RESTORE-ASKING" : "RESTORE";
  const bool has_use = item.use.kind != storage::KeyUse::Kind::kUnknown;
  storage::AppendRespArrayHeader(4 + (parcel_.replace ? 1 : 0) + (has_use ? 2 : 0) + (attempt_.fence != 0 ? 3 : 0),
                                 &out_);
  for (const std::string_view word : {command, item.key, std::string_view(ttl), std::string_view(payload)})
    AddWord(word);
  if (parcel_.replace) AddWord("REPLACE");
  if (has_use) {
    AddWord(item.use.kind == storage::KeyUse::Kind::kFrequency ? "FREQ" : "IDLETIME");
    AddWord(std::to_string(item.use.value));
  }
  if (attempt_.fence != 0) {
    AddWord("ATTEMPT");
    AddWord(std::to_string(attempt_.fence));
    AddWord(std::to_string(attempt_.number));
  }
  if (out_.size() >= kFlushBytes) Flush();
  if (++outstanding_ == kMaxOutstanding) ReadOutstanding();
}

void Delivery::AddWord(std::string_view word) {
  storage::AppendRespBulkHeader(word.size(), &out_);
  if (word.size() < kFlushBytes) {
    out_ += word;
  } else {
    Flush();
    if (writing_.ok()) writing_ = link_->Write(word, patience_);
  }
  out_ += "\r\n";
}

void Delivery::Flush() {
  if (writing_.ok()) writing_ = link_->Write(out_, patience_);
  out_.clear();
}

bool Delivery::ReadOk() {
  // After a failed write, the replies that have arrived still count, but no more are waited for.
  const absl::StatusOr<std::string> reply = link_->ReadReply(writing_.ok() ? patience_ : Patience{0, patience_.cancel});
  reading_ = reply.status();
  if (!reply.ok()) return false;
  if (*reply == "+OK") return true;
  Note("ERR Target instance replied with error: " + reply->substr(1));
  return false;
}

void Delivery::ReadOutstanding() {
  Flush();
  for (; outstanding_ != 0 && reading_.ok(); --outstanding_) {
    const bool taken = ReadOk();
    if (reading_.ok()) receipt_->taken.push_back(taken);
  }
}

// The source deletes the keys from all its copies, so a failover of the target must not lose them.
bool Delivery::AwaitReplicas() {
  // Its replies have waited for the in-sync copies, but not for their disks.
  if (attempt_.fence != 0) {
    return writing_.ok() && reading_.ok() && Ask({"CLUSTER", "SETSLOT", std::to_string(parcel_.slot), "SYNC"});
  }
  // The replicas are counted again after each WAIT, because one may have failed.
  constexpr int64_t kWaitMs = 100;
  const int64_t began_ms = ReadMonoMs();
  do {
    const int64_t wanted = parcel_.count_replicas ? parcel_.count_replicas() : 0;
    if (wanted == 0) return true;
    if (!writing_.ok() || !reading_.ok()) return false;
    const std::string count = std::to_string(wanted), timeout = std::to_string(kWaitMs);
    storage::AppendResp(std::vector<std::string_view>{"WAIT", count, timeout}, &out_);
    Flush();
    if (!writing_.ok()) return false;
    const Patience patience{std::max(patience_.timeout_ms, 10 * kWaitMs), patience_.cancel};
    const absl::StatusOr<std::string> reply = link_->ReadReply(patience, ':');
    if (reading_ = reply.status(); !reply.ok()) return false;
    // MIGRATE has never needed this permission.
    if (reply->starts_with("-NOPERM") || reply->starts_with("-ERR unknown command")) return true;
    int64_t confirmed = 0;
    if (!reply->starts_with(':') || !ParseInt64(std::string_view(*reply).substr(1), &confirmed)) {
      Note("ERR Target instance replied with error: " + reply->substr(1));
      return false;
    }
    if (confirmed >= wanted) return true;
  } while (ReadMonoMs() - began_ms < patience_.timeout_ms);
  Note(
      "IOERR timeout waiting for the target's replicas: no key was deleted, and the target has copies. Repeat the "
      "command with REPLACE once they have caught up");
  return false;
}

void Delivery::Note(std::string_view error) {
  if (receipt_->error.empty()) receipt_->error = error;
}

}  // namespace skein::node
