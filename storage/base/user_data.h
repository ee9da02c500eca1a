// Keys, values, arguments and script text in messages that can reach the log. Every such message uses one of these
// functions, which enforce hide-user-data-from-log. Like the log, the setting belongs to the process. Any thread.
#ifndef SKEIN_STORAGE_BASE_USER_DATA_H_
#define SKEIN_STORAGE_BASE_USER_DATA_H_

#include <string>
#include <string_view>

namespace skein::storage {

inline constexpr char kRedactedUserData[] = "*redacted*";

// User data is shown until this is called.
void SetUserDataHidden(bool hidden);
bool UserDataHidden();

// `text` unchanged, or kRedactedUserData. The caller has made it printable.
std::string UserDataOrRedacted(std::string_view text);

// The first 100 bytes, escaped and in single quotes, or kRedactedUserData.
std::string QuoteUserData(std::string_view bytes);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_USER_DATA_H_
