#include "bus/catalog/state.h"

#include <algorithm>
#include <utility>

#include "bus/state/limits.h"

namespace skein::bus::catalog {
namespace {

using VoterList = google::protobuf::RepeatedPtrField<proto::CatalogUpdate::Voter>;
constexpr size_t kMaxIdBytes = 40;

size_t SizeOf(const std::string& key, const std::string& value) {
  constexpr size_t kOverhead = 16;  // at least that of the serialized form
  return key.size() + value.size() + kOverhead;
}

bool AreValid(const VoterList& voters) {
  const auto valid = [](const auto& voter) {
    return voter.token() != 0 && !voter.node().empty() && voter.node().size() <= kMaxIdBytes;
  };
  return static_cast<size_t>(voters.size()) <= kMaxNodes && std::all_of(voters.begin(), voters.end(), valid);
}

Voters ReadVoters(const VoterList& list) {
  Voters voters;
  for (const auto& voter : list) voters[voter.node()] = voter.token();
  return voters;
}

void WriteVoterList(const Voters& voters, VoterList* list) {
  for (const auto& [node, token] : voters) {
    proto::CatalogUpdate::Voter* const voter = list->Add();
    voter->set_node(node);
    voter->set_token(token);
  }
}

}  // namespace

absl::Status State::Check(const proto::CatalogUpdate& update) const {
  const Ballot next = Ballot::Of(update.version());
  const bool whole = !update.has_base();
  if (!next.plausible() || next <= version) return absl::FailedPreconditionError("its version is not newer");
  if (!whole && (empty() || Ballot::Of(update.base()) != version)) {
    return absl::FailedPreconditionError("it is based on another version");
  }
  if (update.voters().empty() || !AreValid(update.voters()) || !AreValid(update.former_voters()) ||
      static_cast<size_t>(update.receipts_size()) > kMaxReceipts) {
    return absl::InvalidArgumentError("its voters or receipts are invalid");
  }
  size_t total = whole ? 0 : bytes;
  const std::string none;
  const std::string* previous = &none;
  for (const auto& entry : update.entries()) {
    if (entry.key() <= *previous || (whole && !entry.has_value())) {
      return absl::InvalidArgumentError("its entries are invalid");
    }
    previous = &entry.key();
    if (const auto old = whole ? entries.end() : entries.find(entry.key()); old != entries.end()) {
      total -= SizeOf(old->first, *old->second);
    }
    if (entry.has_value()) total += SizeOf(entry.key(), entry.value());
  }
  if (total <= kMaxStateBytes) return absl::OkStatus();
  return absl::ResourceExhaustedError("shared users, settings and libraries are limited to 128 MiB in total");
}

Changes State::Apply(const proto::CatalogUpdate& update) {
  Changes changes;
  if (!update.has_base()) {
    receipts.clear();
    for (const auto& [key, value] : entries) changes.emplace_hint(changes.end(), key, nullptr);
  }
  for (const auto& entry : update.entries()) {
    const auto old = entries.find(entry.key());
    if (old == entries.end() ? !entry.has_value() : entry.has_value() && *old->second == entry.value()) {
      changes.erase(entry.key());
    } else {
      changes[entry.key()] = entry.has_value() ? std::make_shared<const std::string>(entry.value()) : nullptr;
    }
  }
  for (const auto& [key, value] : changes) {
    if (const auto old = entries.extract(key)) bytes -= SizeOf(key, *old.mapped());
    if (value == nullptr) continue;
    bytes += SizeOf(key, *value);
    entries.emplace(key, value);
  }
  version = Ballot::Of(update.version());
  serial = update.serial();
  voters = ReadVoters(update.voters());
  former_voters = ReadVoters(update.former_voters());
  for (const auto& receipt : update.receipts()) receipts.push_back({receipt.request(), receipt.fingerprint()});
  while (receipts.size() > kMaxReceipts) receipts.pop_front();
  return changes;
}

void State::WriteWhole(proto::CatalogUpdate* update) const {
  version.Write(update->mutable_version());
  update->set_serial(serial);
  WriteVoters(voters, former_voters, update);
  for (const Receipt& receipt : receipts) {
    proto::CatalogUpdate::Receipt* const added = update->add_receipts();
    added->set_request(receipt.request);
    added->set_fingerprint(receipt.fingerprint);
  }
  WriteChanges(entries, update);
}

proto::CatalogCompactUpdate State::Compact(const proto::CatalogUpdate& update) const {
  Voters changed = ReadVoters(update.voters());
  for (const auto& [node, token] : voters) {
    // A voter that the update lacks is entered with token 0.
    if (changed[node] == token) changed.erase(node);
  }
  proto::CatalogCompactUpdate compact;
  proto::CatalogUpdate* const rest = compact.mutable_update();
  *rest = update;
  rest->clear_voters();
  rest->clear_former_voters();
  WriteVoterList(changed, rest->mutable_voters());
  if (update.former_voters().empty()) return compact;
  compact.set_former_voters(ReadVoters(update.former_voters()) == voters ? proto::CatalogCompactUpdate::VOTERS_OF_BASE
                                                                         : proto::CatalogCompactUpdate::UNCHANGED);
  return compact;
}

std::optional<proto::CatalogUpdate> State::Expand(const proto::CatalogCompactUpdate& compact) const {
  if (empty() || Ballot::Of(compact.update().base()) != version) return std::nullopt;
  proto::CatalogUpdate update = compact.update();
  Voters next = ReadVoters(update.voters());
  next.insert(voters.begin(), voters.end());
  std::erase_if(next, [](const auto& voter) { return voter.second == 0; });
  update.clear_voters();
  update.clear_former_voters();
  WriteVoterList(next, update.mutable_voters());
  if (compact.former_voters() == proto::CatalogCompactUpdate::NONE) return update;
  const bool unchanged = compact.former_voters() == proto::CatalogCompactUpdate::UNCHANGED;
  WriteVoterList(unchanged ? former_voters : voters, update.mutable_former_voters());
  return update;
}

void WriteVoters(const Voters& voters, const Voters& former_voters, proto::CatalogUpdate* update) {
  WriteVoterList(voters, update->mutable_voters());
  WriteVoterList(former_voters, update->mutable_former_voters());
}

void WriteChanges(const Changes& changes, proto::CatalogUpdate* update) {
  for (const auto& [key, value] : changes) {
    proto::CatalogUpdate::Entry* const entry = update->add_entries();
    entry->set_key(key);
    if (value != nullptr) entry->set_value(*value);
  }
}

proto::CatalogRecord Saved::Whole() const {
  proto::CatalogRecord record;
  record.set_cluster(cluster);
  record.set_token(token);
  record.set_restore_token(restore_token);
  promised.Write(record.mutable_promised());
  if (!state.empty()) state.WriteWhole(record.mutable_update());
  return record;
}

absl::Status Saved::Replay(const proto::CatalogRecord& record) {
  const bool first = token == 0;
  const Ballot promise = Ballot::Of(record.promised());
  if (!promise.plausible() || first != (record.token() != 0) || first == record.cluster().empty()) {
    return absl::InvalidArgumentError("its header is invalid");
  }
  if (record.has_update()) {
    if (absl::Status status = state.Check(record.update()); !status.ok()) return status;
    state.Apply(record.update());
  }
  if (first) {
    cluster = record.cluster();
    token = record.token();
    restore_token = record.restore_token();
  }
  promised = std::max({promised, promise, state.version});
  return absl::OkStatus();
}

Changes WithoutUnchanged(const Changes& changes, const Entries& entries) {
  Changes result;
  for (const auto& [key, value] : changes) {
    const auto old = entries.find(key);
    const bool same = old == entries.end() ? value == nullptr : value != nullptr && *value == *old->second;
    if (!same) result.emplace_hint(result.end(), key, value);
  }
  return result;
}

}  // namespace skein::bus::catalog
