#include "storage/keyspace/borrowed_values.h"

#include <algorithm>

namespace skein::storage {

BorrowedValues::Loan BorrowedValues::Lend(const Database* database, const Entry& entry) {
  Loan loan = std::make_shared<char>();
  live_.emplace(entry.key(), Value{loan, database, entry.memory_usage()});
  return loan;
}

void BorrowedValues::OnDeleted(std::string_view key) {
  const auto [first, last] = live_.equal_range(key);
  const auto found = std::find_if(first, last, [](const auto& named) { return !named.second.loan.expired(); });
  if (found == last) return;
  deleted_.push_back(found->second);
  live_.erase(found);
}

void BorrowedValues::OnFlushed(const Database* database) {
  for (const auto& [key, value] : live_) {
    if (value.database == database) deleted_.push_back(value);
  }
  std::erase_if(live_, [database](const auto& named) { return named.second.database == database; });
}

BorrowedValues::Retained BorrowedValues::retained() const {
  Retained sum;
  for (const Value& value : deleted_) {
    if (!value.loan.expired()) sum = {sum.bytes + value.bytes, std::max(sum.largest, value.bytes)};
  }
  return sum;
}

void BorrowedValues::Prune() {
  std::erase_if(live_, [](const auto& named) { return named.second.loan.expired(); });
  std::erase_if(deleted_, [](const Value& value) { return value.loan.expired(); });
}

}  // namespace skein::storage
