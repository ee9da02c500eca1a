#include "ops/admin/base/scratch_file.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <map>
#include <utility>

#include "ops/admin/base/command.h"
#include "ops/admin/base/status_macros.h"
#include "storage/base/mutex.h"

namespace skein::admin {
namespace {

class ScratchMappings {
 public:
  void Add(void* start, size_t size) {
    const storage::MutexLock lock(&mutex_);
    sizes_[start] = size;
  }
  void Remove(void* start) {
    const storage::MutexLock lock(&mutex_);
    sizes_.erase(start);
  }
  // A failure only leaves the pages resident.
  void ReleasePages() {
    const storage::MutexLock lock(&mutex_);
    for (const auto& [start, size] : sizes_) madvise(start, size, MADV_DONTNEED);
  }

 private:
  storage::Mutex mutex_;
  std::map<void*, size_t> sizes_ ABSL_GUARDED_BY(mutex_);
};

ScratchMappings& AllScratchMappings() {
  static ScratchMappings mappings;
  return mappings;
}

}  // namespace

absl::Status ScratchError(const absl::Status& status) {
  return absl::InternalError("cannot write a temporary file: " + Message(status) +
                             "; set TMPDIR to a writable folder with more free space");
}

std::string ScratchFolder() {
  const char* const variable = std::getenv("TMPDIR");
  return variable != nullptr && *variable != '\0' ? variable : "/var/tmp";
}

absl::StatusOr<std::unique_ptr<ScratchFile>> ScratchFile::Create() {
  const std::string folder = ScratchFolder();
  std::string path = folder + "/skein-admin-XXXXXX";
  const int fd = mkstemp(path.data());
  if (fd < 0) return ScratchError(storage::ErrnoStatus(errno, folder));
  std::unique_ptr<ScratchFile> scratch(new ScratchFile(fd));
  auto file = storage::RealFileSystem()->Open(path, storage::FileSystem::Mode::kWrite);
  unlink(path.c_str());
  if (!file.ok()) return ScratchError(file.status());
  scratch->file_ = *std::move(file);
  return scratch;
}

ScratchFile::~ScratchFile() { close(fd_); }

absl::Status ScratchFile::Append(std::string_view bytes) {
  if (const absl::Status status = file_->WriteAt(size_, bytes); !status.ok()) return ScratchError(status);
  size_ += bytes.size();
  return absl::OkStatus();
}

absl::Status ScratchFile::Read(uint64_t offset, void* to, size_t size) {
  ASSIGN_OR_RETURN(const size_t read, file_->ReadAt(offset, static_cast<char*>(to), size));
  return read == size ? absl::OkStatus() : absl::InternalError("a temporary file in TMPDIR has been truncated");
}

absl::StatusOr<std::shared_ptr<char>> ScratchFile::Map(size_t size) const {
  void* const address = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd_, 0);
  if (address == MAP_FAILED) return storage::ErrnoStatus(errno, "cannot map a temporary file in TMPDIR");
  AllScratchMappings().Add(address, size);
  return std::shared_ptr<char>(static_cast<char*>(address), [size](char* start) {
    AllScratchMappings().Remove(start);
    munmap(start, size);
  });
}

void ScratchFile::ReleaseMappedPages() { AllScratchMappings().ReleasePages(); }

}  // namespace skein::admin
