#include "ops/admin/store/split_file.h"

#include <string_view>
#include <utility>

#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

std::string VolumeName(std::string name, size_t index) {
  if (index != 0) name.insert(name.rfind('.'), "." + std::to_string(index));
  return name;
}

class SplitWriter final : public FileWriter {
 public:
  SplitWriter(BackupWriter* store, std::string name, std::vector<std::string>* names, uint64_t volume_bytes)
      : store_(store), name_(std::move(name)), names_(names), volume_bytes_(volume_bytes) {}

  absl::Status StartVolume() {
    names_->push_back(VolumeName(name_, size_ / volume_bytes_));
    ASSIGN_OR_RETURN(volume_, store_->Create(names_->back()));
    return absl::OkStatus();
  }

  absl::Status Append(std::string_view bytes) override {
    while (!bytes.empty()) {
      const std::string_view taken = bytes.substr(0, volume_bytes_ - size_ % volume_bytes_);
      RETURN_IF_ERROR(volume_->Append(taken));
      bytes.remove_prefix(taken.size());
      size_ += taken.size();
      if (size_ % volume_bytes_ != 0) continue;
      RETURN_IF_ERROR(volume_->Finish());
      RETURN_IF_ERROR(StartVolume());
    }
    return absl::OkStatus();
  }
  absl::Status Finish() override { return volume_->Finish(); }

 private:
  BackupWriter* const store_;
  const std::string name_;
  std::vector<std::string>* const names_;
  const uint64_t volume_bytes_;
  std::unique_ptr<FileWriter> volume_;
  uint64_t size_ = 0;
};

class SplitReader final : public ReadOnlyFile {
 public:
  SplitReader(std::vector<std::unique_ptr<storage::File>> volumes, uint64_t volume_bytes, uint64_t size)
      : volumes_(std::move(volumes)), volume_bytes_(volume_bytes), size_(size) {}

  absl::StatusOr<uint64_t> Size() override { return size_; }
  absl::StatusOr<size_t> ReadAt(uint64_t offset, char* out, size_t size) override {
    size_t done = 0;
    for (uint64_t at = offset; done < size && at < size_; at = offset + done) {
      ASSIGN_OR_RETURN(const size_t read,
                       volumes_[at / volume_bytes_]->ReadAt(at % volume_bytes_, out + done, size - done));
      if (read == 0) break;
      done += read;
    }
    return done;
  }

 private:
  const std::vector<std::unique_ptr<storage::File>> volumes_;
  const uint64_t volume_bytes_, size_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<FileWriter>> CreateSplitFile(BackupWriter* store, const std::string& name,
                                                            std::vector<std::string>* names, uint64_t volume_bytes) {
  auto writer = std::make_unique<SplitWriter>(store, name, names, volume_bytes);
  RETURN_IF_ERROR(writer->StartVolume());
  return std::unique_ptr<FileWriter>(std::move(writer));
}

absl::StatusOr<std::unique_ptr<storage::File>> OpenSplitFile(BackupReader& store, const std::string& name,
                                                             uint64_t volume_bytes) {
  std::vector<std::unique_ptr<storage::File>> volumes;
  uint64_t total = 0;
  while (total == volumes.size() * volume_bytes) {
    const std::string volume = VolumeName(name, volumes.size()), path = storage::JoinPath(store.Text(), volume);
    auto file = store.Open(volume);
    if (absl::IsNotFound(file.status()) && !volumes.empty()) return absl::DataLossError(path + " is missing");
    RETURN_IF_ERROR(file.status());
    ASSIGN_OR_RETURN(const uint64_t size, (*file)->Size());
    if (size > volume_bytes) return absl::DataLossError(path + " is too large to be intact");
    total += size;
    volumes.push_back(*std::move(file));
  }
  return std::make_unique<SplitReader>(std::move(volumes), volume_bytes, total);
}

}  // namespace skein::admin
