// A module value without a keyspace, for tests and fuzzers.
#ifndef SKEIN_STORAGE_MODULES_MODULE_TESTING_H_
#define SKEIN_STORAGE_MODULES_MODULE_TESTING_H_

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "storage/modules/module_type.h"

namespace skein::storage {

class TestValue final : public ModuleValue {
 public:
  explicit TestValue(const ModuleType& type) : type_(type) {}
  // Takes a share, as a snapshot does.
  TestValue(const TestValue& other) : type_(other.type_), bytes_(other.bytes_) {
    if (!bytes_.empty()) type_.Share(bytes_);
  }
  TestValue& operator=(const TestValue&) = delete;
  ~TestValue() { DropLater(bytes_); }

  std::span<char> bytes() override { return bytes_; }
  char* Resize(size_t size) override {
    bytes_.resize(size);
    bytes_.shrink_to_fit();
    return bytes_.data();
  }
  void DropLater(std::string_view value) override {
    std::string copy(value);
    for (bool more = !copy.empty(); more;) more = type_.DropSome(copy);
  }

 private:
  const ModuleType& type_;
  std::string bytes_;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_MODULES_MODULE_TESTING_H_
