// Moves a large value from one buffer to another without holding it twice.
#ifndef SKEIN_STORAGE_BASE_COPY_ONCE_H_
#define SKEIN_STORAGE_BASE_COPY_ONCE_H_

#include <cstddef>
#include <string_view>

#include "absl/functional/function_ref.h"

namespace skein::storage {

// Smaller buffers are left unchanged, because they are cheaper to reuse than to fault in again.
inline constexpr size_t kLeastReleased = size_t{8} << 20;
// CopyOnce leaves this many bytes at the start unchanged.
inline constexpr size_t kKeptByCopyOnce = size_t{1} << 20;

// Passes `bytes` to `copy` in order, in pieces. If there are many, the pages of each piece then go back to the system.
// `bytes` must be heap memory of the caller, and the rest of their content is undefined afterwards.
void CopyOnce(std::string_view bytes, absl::FunctionRef<void(std::string_view)> copy);
// The same, to memory. Returns the end of the copy.
char* CopyOnce(std::string_view bytes, char* to);
// The same, without a copy.
void Discard(std::string_view bytes);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_COPY_ONCE_H_
