// An unlinked file for bytes that wait for a replica. It is written and read from front to back, frees the space of
// what has been read, and never takes more space than it leaves free.
//
// One thread writes. Another may read what has been written, after synchronizing with that thread.
#ifndef SKEIN_NODE_REPLICATION_SEND_SPILL_FILE_H_
#define SKEIN_NODE_REPLICATION_SEND_SPILL_FILE_H_

#include <atomic>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace skein::node {

class SpillFile {
 public:
  // The first Write creates the file in `dir`.
  explicit SpillFile(std::string dir) : dir_(std::move(dir)) {}
  ~SpillFile();
  SpillFile(const SpillFile&) = delete;
  SpillFile& operator=(const SpillFile&) = delete;

  const std::string& dir() const { return dir_; }
  absl::Status Write(uint64_t offset, std::span<const char> bytes);
  // Fills `bytes`.
  absl::Status Read(uint64_t offset, std::vector<char>* bytes);
  // Likewise, but frees no space.
  absl::Status Peek(uint64_t offset, std::span<char> bytes) const;
  // Frees all its space, which takes long for a large file.
  void Discard();

 private:
  const std::string dir_;
  int fd_ = -1;
  std::atomic<uint64_t> freed_{0};  // the file has no blocks before this offset
};

}  // namespace skein::node

#endif  // SKEIN_NODE_REPLICATION_SEND_SPILL_FILE_H_
