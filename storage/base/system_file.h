// Reads numbers from /proc and /sys without allocating, so that the allocator's hooks can use it.
#ifndef SKEIN_STORAGE_BASE_SYSTEM_FILE_H_
#define SKEIN_STORAGE_BASE_SYSTEM_FILE_H_

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstdlib>
#include <cstring>

namespace skein::storage {

// Reads the first number after `name`. Returns false if there is none.
inline bool ReadSystemNumber(const char* path, const char* name, uint64_t* value) {
  std::array<char, 8192> text{};
  const int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  const ssize_t size = read(fd, text.data(), text.size() - 1);
  close(fd);
  const char* at = size <= 0 ? nullptr : std::strstr(text.data(), name);
  if (at == nullptr) return false;
  at += std::strlen(name);
  char* end = nullptr;
  *value = std::strtoull(at, &end, 10);
  return end != at;
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_SYSTEM_FILE_H_
