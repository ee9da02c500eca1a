#include "node/api/replconf_options.h"

#include <cstdint>
#include <string>
#include <string_view>

#include "node/util/numbers.h"
#include "node/util/words.h"

namespace skein::node {

void ReplconfOptions::Take(Args argv, ReplyWriter* reply) {
  constexpr size_t kShown = 128;
  if (argv.size() % 2 == 0) return reply->SyntaxError();
  for (size_t i = 1; i < argv.size(); i += 2) {
    const std::string_view option = argv[i];
    const std::string_view value = argv[i + 1];
    int64_t number = 0;
    if (IsWord(option, "ack") || IsWord(option, "getack")) return;  // these are never answered
    if (IsWord(option, "listening-port")) {
      if (!ParseInt64(value, &number)) return reply->NotAnInteger();
      port = static_cast<uint16_t>(number);
    } else if (IsWord(option, "capa")) {
      rdb_channel = rdb_channel || IsWord(value, "rdb-channel-repl");
      database_ids = database_ids || IsWord(value, "skein-database-ids");
      any_capability = true;
    } else if (IsWord(option, "version")) {
      if (!ParseInt64(value.substr(0, value.find('.')), &number) || number < 1 || number > UINT8_MAX) {
        return reply->Error("ERR Unrecognized version format");
      }
      valkey_major = static_cast<int>(number);
      const size_t dot = value.find('.');
      const std::string_view rest = dot == std::string_view::npos ? "" : value.substr(dot + 1);
      valkey_minor = ParseInt64(rest.substr(0, rest.find('.')), &number) ? static_cast<uint8_t>(number) : 0;
    } else if (IsWord(option, "rdb-only")) {
      if (!ParseInt64(value, &number)) return reply->NotAnInteger();
      if (number != 0 && number != 1) return reply->Error("ERR value is out of range, value must between 0 and 1");
      rdb_only = number == 1;
    } else if (IsWord(option, "rdb-filter-only")) {
      if (!value.empty() && !IsWord(value, "functions")) {
        return reply->Error("ERR Unsupported rdb-filter-only option: " + std::string(value.substr(0, kShown)));
      }
      without_keys = true;
    } else if (!IsWord(option, "ip-address") && !IsWord(option, "rdb-no-compress") &&
               !IsWord(option, "rdb-no-checksum")) {
      return reply->Error("ERR Unrecognized REPLCONF option: " + std::string(option.substr(0, kShown)));
    }
  }
  reply->Ok();
}

}  // namespace skein::node
