#include "ops/admin/base/scratch_file.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <utility>

#include "ops/admin/base/command.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

absl::Status ScratchError(const absl::Status& status) {
  return absl::InternalError("cannot write a temporary file: " + Message(status) +
                             "; set TMPDIR to a writable folder with more room");
}

}  // namespace

absl::StatusOr<std::unique_ptr<ScratchFile>> ScratchFile::Create() {
  const char* const variable = std::getenv("TMPDIR");
  const std::string folder = variable != nullptr && *variable != '\0' ? variable : "/var/tmp";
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

absl::Status ScratchFile::Write(uint64_t offset, std::string_view bytes) {
  size_ = std::max<uint64_t>(size_, offset + bytes.size());
  const absl::Status status = file_->WriteAt(offset, bytes);
  return status.ok() ? status : ScratchError(status);
}

absl::Status ScratchFile::Read(uint64_t offset, void* to, size_t size) {
  char* const bytes = static_cast<char*>(to);
  ASSIGN_OR_RETURN(const size_t read, file_->ReadAt(offset, bytes, size));
  std::fill(bytes + read, bytes + size, '\0');
  return absl::OkStatus();
}

}  // namespace skein::admin
