#include "bus/timeline/file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <system_error>

#include "bus/link/frame.h"
#include "bus/link/socket.h"
#include "fmt/format.h"

namespace skein::bus::timeline {
namespace {

constexpr size_t kMaxTimelineFileBytes = 2 * kSections * kSectionEntries * kMaxEntryBytes;

std::string FileHeader(std::string_view payload) {
  return fmt::format("SKEIN-TIMELINE-1 {:08x}\n", Crc32c(payload.data(), payload.size()));
}

absl::Status LastError() { return absl::UnavailableError(std::generic_category().message(errno)); }

absl::Status WriteSynced(const std::string& path, std::string_view bytes) {
  const Fd file(open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640));
  if (file.get() < 0) return LastError();
  while (!bytes.empty()) {
    const ssize_t written = write(file.get(), bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return LastError();
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
  return fdatasync(file.get()) == 0 ? absl::OkStatus() : LastError();
}

}  // namespace

std::string EncodeFile(const std::string& cluster_id, const Entries& entries) {
  proto::TimelineFile file;
  file.set_cluster(cluster_id);
  for (const EntryPtr& entry : entries) *file.add_entries() = *entry;
  const std::string payload = file.SerializeAsString();
  return FileHeader(payload) + payload;
}

absl::StatusOr<proto::TimelineFile> DecodeFile(std::string_view bytes) {
  const std::string_view payload = bytes.substr(bytes.find('\n') + 1);
  proto::TimelineFile file;
  if (bytes.size() > kMaxTimelineFileBytes || !bytes.starts_with(FileHeader(payload)) ||
      !file.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
    return absl::DataLossError("it is damaged, or has an unknown format");
  }
  return file;
}

absl::StatusOr<proto::TimelineFile> LoadFile(const std::string& path) {
  const Fd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0 && errno == ENOENT) return proto::TimelineFile();
  if (file.get() < 0) return LastError();
  std::string bytes;
  char buffer[16384];
  while (bytes.size() <= kMaxTimelineFileBytes) {
    const ssize_t size = read(file.get(), buffer, sizeof buffer);
    if (size == 0) break;
    if (size < 0 && errno != EINTR) return LastError();
    if (size > 0) bytes.append(buffer, static_cast<size_t>(size));
  }
  return DecodeFile(bytes);
}

absl::Status ReplaceFile(const std::string& path, std::string_view bytes) {
  const std::string temporary = path + ".tmp";
  absl::Status status = WriteSynced(temporary, bytes);
  if (status.ok() && std::rename(temporary.c_str(), path.c_str()) != 0) status = LastError();
  if (!status.ok()) unlink(temporary.c_str());
  return status;
}

}  // namespace skein::bus::timeline
