#include "storage/base/resp_array.h"

#include <algorithm>

namespace skein::storage {

void AppendRespArrayHeader(size_t arguments, std::string* out) {
  out->append("*").append(std::to_string(arguments)).append("\r\n");
}

void AppendRespBulkHeader(size_t bytes, std::string* out) {
  out->append("$").append(std::to_string(bytes)).append("\r\n");
}

void AppendResp(const std::vector<std::string_view>& argv, std::string* out) {
  constexpr size_t kMaxFraming = 32;  // enough for the type, a 64-bit number and two CRLFs
  // Growing for the bytes that follow a large argument would copy it.
  size_t size = out->size() + kMaxFraming;
  for (const std::string_view arg : argv) size += kMaxFraming + arg.size();
  if (size > out->capacity()) out->reserve(std::max(size, 2 * out->capacity()));
  AppendRespArrayHeader(argv.size(), out);
  for (const std::string_view arg : argv) {
    AppendRespBulkHeader(arg.size(), out);
    out->append(arg).append("\r\n");
  }
}

}  // namespace skein::storage
