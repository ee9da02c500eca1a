// The arithmetic of JSON.NUMINCRBY, JSON.NUMMULTBY and JSON.NUMPOWBY. Any thread.
#ifndef SKEIN_STORAGE_MODULES_JSON_ARITHMETIC_H_
#define SKEIN_STORAGE_MODULES_JSON_ARITHMETIC_H_

#include <cstdint>
#include <string>
#include <string_view>

namespace skein::storage::json {

enum class Operation : uint8_t { kAdd, kMultiply, kPower };

// Appends the canonical result for two canonical numbers. Returns a static error message, or nothing.
//
// Two integers give an exact result or an error. Other numbers are computed as doubles, and are an error if a double
// cannot hold them. With `may_round`, those and integers beyond 64 bits are rounded instead, as in Redis.
[[nodiscard]] std::string_view Compute(Operation operation, std::string_view value, std::string_view operand,
                                       bool may_round, std::string* result);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_ARITHMETIC_H_
