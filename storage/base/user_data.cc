#include "storage/base/user_data.h"

#include <atomic>
#include <cstddef>

#include "absl/strings/escaping.h"

namespace skein::storage {
namespace {

std::atomic<bool> user_data_hidden{false};

}  // namespace

void SetUserDataHidden(bool hidden) { user_data_hidden.store(hidden); }

bool UserDataHidden() { return user_data_hidden.load(); }

std::string UserDataOrRedacted(std::string_view text) {
  return UserDataHidden() ? kRedactedUserData : std::string(text);
}

std::string QuoteUserData(std::string_view bytes) {
  constexpr size_t kShownBytes = 100;
  std::string quoted = "'";
  quoted += absl::CHexEscape(std::string(bytes.substr(0, kShownBytes)));
  quoted += bytes.size() > kShownBytes ? "...'" : "'";
  return UserDataOrRedacted(quoted);
}

}  // namespace skein::storage
