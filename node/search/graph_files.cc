#include "node/search/graph_files.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <cstdint>
#include <set>

#include "fmt/format.h"
#include "node/search/graph_piece.h"
#include "storage/base/murmur.h"

namespace skein::node {
namespace {

std::string GraphFileName(const GraphName& name) {
  return fmt::format("{:016x}-{}.graph", storage::MurmurHash64A(name.index, 0), name.field);
}

// The last tenth of a disk, up to 4 GiB, is left to the data.
bool HasRoomForGraphPiece(const std::string& folder) {
  struct statvfs disk {};
  if (statvfs(folder.c_str(), &disk) != 0 || disk.f_blocks == 0) return true;
  const uint64_t reserve = std::min(uint64_t{disk.f_blocks} * disk.f_frsize / 10, uint64_t{4} << 30);
  return uint64_t{disk.f_bavail} * disk.f_frsize >= reserve + kMaxGraphPieceBytes;
}

}  // namespace

absl::Status GraphFiles::Read(const GraphName& name, Consumer consume) {
  const std::string path = storage::JoinPath(folder_, GraphFileName(name));
  const auto file = fs_.Open(path, storage::FileSystem::Mode::kRead);
  if (!file.ok()) return file.status();
  std::string buffer(kGraphPieceBytes, '\0');
  for (uint64_t offset = 0;;) {
    const absl::StatusOr<size_t> size = (*file)->ReadAt(offset, buffer.data(), buffer.size());
    if (!size.ok() || *size == 0) return size.status();
    const std::string_view piece = WholeGraphBlocks({buffer.data(), *size});
    if (piece.empty()) return absl::DataLossError(fmt::format("{} is damaged at offset {}", path, offset));
    if (!consume(piece)) return absl::OkStatus();
    offset += piece.size();
  }
}

absl::Status GraphFiles::Write(const GraphName& name, Producer produce) {
  const std::string temporary = storage::JoinPath(folder_, "temp.graph");
  absl::Status status = fs_.CreateDir(folder_);
  if (status.ok()) status = WritePieces(temporary, produce);
  if (status.ok()) status = fs_.Rename(temporary, storage::JoinPath(folder_, GraphFileName(name)));
  if (!status.ok()) fs_.RemoveFile(temporary).IgnoreError();
  return status;
}

absl::Status GraphFiles::WritePieces(const std::string& path, Producer produce) {
  constexpr uint64_t kPiecesPerSync = 8;  // One large sync would delay those of the AOF.
  const auto file = fs_.Open(path, storage::FileSystem::Mode::kReplace);
  if (!file.ok()) return file.status();
  for (uint64_t offset = 0, count = 1;; ++count) {
    const absl::StatusOr<std::string> piece = produce();
    if (!piece.ok()) return piece.status();
    if (piece->empty()) return (*file)->Sync();
    if (!HasRoomForGraphPiece(folder_)) return absl::ResourceExhaustedError("the disk is nearly full");
    absl::Status status = (*file)->WriteAt(offset, *piece);
    if (status.ok() && count % kPiecesPerSync == 0) status = (*file)->Sync();
    if (!status.ok()) return status;
    offset += piece->size();
  }
}

absl::Status GraphFiles::KeepOnly(std::span<const GraphName> names) {
  const auto files = fs_.List(folder_);
  if (!files.ok()) return absl::IsNotFound(files.status()) ? absl::OkStatus() : files.status();
  std::set<std::string> kept;
  for (const GraphName& name : names) kept.insert(GraphFileName(name));
  absl::Status status;
  for (const std::string& file : *files) {
    if (file.ends_with(".graph") && !kept.contains(file))
      status.Update(fs_.RemoveFile(storage::JoinPath(folder_, file)));
  }
  fs_.RemoveDir(folder_).IgnoreError();  // This fails if files remain.
  return status;
}

}  // namespace skein::node
