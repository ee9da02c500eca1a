// Encodes an array of bulk strings, the RESP form of commands and of logged effects.
#ifndef SKEIN_STORAGE_BASE_RESP_ARRAY_H_
#define SKEIN_STORAGE_BASE_RESP_ARRAY_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace skein::storage {

void AppendResp(const std::vector<std::string_view>& argv, std::string* out);

// For callers that send a large argument without copying it. The argument and CRLF follow its header.
void AppendRespArrayHeader(size_t arguments, std::string* out);
void AppendRespBulkHeader(size_t bytes, std::string* out);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_RESP_ARRAY_H_
