#include "storage/keyspace/keyspace_lane.h"

#include <algorithm>

#include "storage/keyspace/keyspace.h"

namespace skein::storage {

KeyspaceLane::~KeyspaceLane() {
  if (retired_.bytes() != 0) WaitForReaders();
}

void KeyspaceLane::OpenLedger::Save(const Bucket& head) {
  const LatchLock lock(latch);
  database->context().saver->Save(head);
}

Ledger& KeyspaceLane::Open(Database* database) {
  if (last_ != nullptr) other_table_bytes_ += last_->table_bytes();
  Ledger*& ledger = open_[database];
  if (ledger == nullptr) {
    if (ledgers_.size() < open_.size()) ledgers_.push_back(std::make_unique<OpenLedger>());
    OpenLedger& opened = *ledgers_[open_.size() - 1];
    opened.database = database;
    opened.latch = &keyspace_.transient_latch();
    ledger = &opened.ledger;
    ledger->totals = &totals_;
    ledger->tables.version = database->version();
    ledger->tables.saver = database->context().saver != nullptr ? &opened : nullptr;
    ledger->tables.retired = &retired_;
    ledger->pages.resize(std::max(ledger->pages.size(), database->page_count()));
  }
  other_table_bytes_ -= ledger->table_bytes();
  last_database_ = database;
  return *(last_ = ledger);
}

void KeyspaceLane::Merge() {
  constexpr size_t kKeptLedgers = 16;
  if (last_ == nullptr) return;
  for (size_t i = 0; i < open_.size(); ++i) ledgers_[i]->database->Merge(&ledgers_[i]->ledger);
  keyspace_.AddTotals(std::exchange(totals_, {}));
  open_.clear();
  ledgers_.resize(std::min(ledgers_.size(), kKeptLedgers));
  last_database_ = nullptr;
  last_ = nullptr;
  other_table_bytes_ = 0;
}

}  // namespace skein::storage
