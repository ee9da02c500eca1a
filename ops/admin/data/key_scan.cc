#include "ops/admin/data/key_scan.h"

#include "ops/admin/base/server_errors.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {

absl::StatusOr<KeyScan> KeyScan::Begin(Primaries* servers, const Slots& slots) {
  KeyScan scan(servers);
  ASSIGN_OR_RETURN(const std::vector<Reply> infos, servers->CallAll({"INFO", "keyspace"}));
  for (size_t i = 0; i < infos.size(); ++i) {
    const Primary& primary = servers->all()[i];
    for (const auto& [db, keys] : KeysByDatabase(infos[i].text)) {
      const std::optional<uint32_t> selected = servers->SelectedDb(db);
      Slots here = slots & primary.claim.owned;
      if (servers->whole().contains(db)) here = primary.claim.owned[storage::WholeSlot(db)] ? slots : Slots();
      if (!selected || here.none()) continue;
      scan.cursors_.push_back({.node = primary.address, .db = *selected, .slots = here});
      RETURN_IF_ERROR(scan.CheckKeyRules(scan.cursors_.back()));
      scan.total_ += keys;
    }
  }
  return scan;
}

absl::Status KeyScan::CheckKeyRules(const Cursor& cursor) {
  if (!servers_->is_skein()) return absl::OkStatus();  // other servers list all keys, and then refuse to read them
  for (const std::string& pattern : servers_->selection().patterns()) {
    Request request(cursor.node, cursor.db, {"SCAN", "0", "MATCH", pattern, "COUNT", "1", "REQUIRE", "ALL"});
    Request* const requests[] = {&request};
    RETURN_IF_ERROR(servers_->links().Exchange(requests));
    // Release 0.5.0 does not know the option, and hides no keys.
    if (request.reply.IsError("ERR") && request.reply.text.ends_with("syntax error")) break;
    const absl::Status status = StatusOf(cursor.node, request.reply);
    if (request.reply.IsError("NOPERM")) {
      return WithMessage(status, Message(status) + "; allow SCAN and " + Quote("%R~" + pattern) +
                                     " there, or select the user's own keys with --match");
    }
    RETURN_IF_ERROR(status);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Key>> KeyScan::Next() {
  std::vector<Key> keys;
  if (done()) return keys;
  Cursor& cursor = cursors_.front();
  ASSIGN_OR_RETURN(const Reply reply,
                   servers_->links().Call(cursor.node, {"SCAN", cursor.position, "COUNT", "1000"}, cursor.db));
  // The rules may have changed since the scan began.
  if (reply.At(0).text == "0") RETURN_IF_ERROR(CheckKeyRules(cursor));
  for (const Reply& name : reply.At(1).elements) {
    if (cursor.slots[storage::KeySlot(name.text)] && servers_->selection().Matches(name.text)) {
      keys.push_back({cursor.db, name.text});
    }
  }
  seen_ += reply.At(1).elements.size();
  cursor.position = reply.At(0).text;
  if (cursor.position != "0") cursors_.push_back(cursor);
  cursors_.pop_front();
  return keys;
}

void KeyScan::Drop(const Slots& slots) {
  for (Cursor& cursor : cursors_) cursor.slots &= ~slots;
  std::erase_if(cursors_, [](const Cursor& cursor) { return cursor.slots.none(); });
}

}  // namespace skein::admin
