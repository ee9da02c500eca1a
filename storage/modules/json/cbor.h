// Reads the CBOR (RFC 8949, with the typed arrays of RFC 8746) in which Redis 8.8 saves documents.
#ifndef SKEIN_STORAGE_MODULES_JSON_CBOR_H_
#define SKEIN_STORAGE_MODULES_JSON_CBOR_H_

#include <string>
#include <string_view>

namespace skein::storage::json {

// Appends JSON text, which must still go through Parse. Returns a static error message, or nothing. The errors for
// depth and size are those of Parse.
[[nodiscard]] std::string_view CborToJson(std::string_view cbor, std::string* out);

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_CBOR_H_
