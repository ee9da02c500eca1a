// Backups in the file system.
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/base/command.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/store/store.h"

namespace skein::admin {
namespace {

class LocalFileWriter final : public FileWriter {
 public:
  LocalFileWriter(std::unique_ptr<storage::File> file, std::string path)
      : file_(std::move(file)), path_(std::move(path)) {}
  ~LocalFileWriter() override {
    if (!finished_) storage::RealFileSystem()->RemoveFile(path_).IgnoreError();
  }

  absl::Status Append(std::string_view bytes) override {
    return file_->WriteAt(std::exchange(size_, size_ + bytes.size()), bytes);
  }
  absl::Status Finish() override {
    RETURN_IF_ERROR(file_->Sync());
    finished_ = true;
    return absl::OkStatus();
  }

 private:
  const std::unique_ptr<storage::File> file_;
  const std::string path_;
  uint64_t size_ = 0;
  bool finished_ = false;
};

class FolderStore final : public Store {
 public:
  explicit FolderStore(std::string folder) : folder_(std::move(folder)) {}

  std::string Text() const override { return folder_; }

  absl::Status CheckNew() override {
    const auto names = fs_.List(folder_);
    if (names.ok() && std::ranges::any_of(*names, [](const std::string& name) { return name != "lost+found"; })) {
      return absl::FailedPreconditionError(folder_ + " is not empty; choose a new folder for each backup");
    }
    absl::Status status = names.status();
    if (status.ok() || absl::IsNotFound(status)) {
      status = fs_.CheckWritable(names.ok() ? folder_ : storage::DirName(folder_));
    }
    return status.ok() ? status : absl::FailedPreconditionError(status.message());
  }

  absl::Status Prepare() override { return fs_.CreateDir(folder_); }

  absl::StatusOr<std::unique_ptr<FileWriter>> Create(const std::string& name) override {
    ASSIGN_OR_RETURN(auto file, fs_.Open(PartialPath(name), storage::FileSystem::Mode::kCreateNew));
    return std::make_unique<LocalFileWriter>(std::move(file), PartialPath(name));
  }

  absl::Status Commit(const std::vector<std::string>& names, std::string_view manifest) override {
    ASSIGN_OR_RETURN(const std::vector<std::string> present, RequiredNames());
    if (!present.empty()) {
      Discard(names);
      return absl::AbortedError("another backup has been written to " + folder_ + " meanwhile");
    }
    for (const std::string& name : names) RETURN_IF_ERROR(fs_.Rename(PartialPath(name), Path(name)));
    RETURN_IF_ERROR(fs_.SyncDir(folder_));
    RETURN_IF_ERROR(fs_.ReplaceFile(Path(kManifestName), manifest));
    return fs_.SyncDir(storage::DirName(folder_));
  }

  void Discard(const std::vector<std::string>& names) override {
    for (const std::string& name : names) fs_.RemoveFile(PartialPath(name)).IgnoreError();
  }

  absl::StatusOr<std::unique_ptr<storage::File>> Open(const std::string& name) override {
    auto file = fs_.Open(Path(name), storage::FileSystem::Mode::kRead);
    if (file.ok() || absl::IsNotFound(file.status())) return file;
    return absl::FailedPreconditionError(file.status().message());
  }

  absl::StatusOr<std::vector<std::string>> RequiredNames() override {
    ASSIGN_OR_RETURN(std::vector<std::string> names, List());
    std::erase_if(names, [](const std::string& name) { return !name.ends_with(".rdb"); });
    return names;
  }

  absl::StatusOr<std::vector<std::string>> List() override {
    auto names = fs_.List(folder_);
    if (absl::IsNotFound(names.status())) return std::vector<std::string>();
    return names;
  }

  absl::StatusOr<NamePage> ListFrom(const std::string& first) override {
    ASSIGN_OR_RETURN(std::vector<std::string> names, List());
    names.erase(names.begin(), std::ranges::lower_bound(names, first));
    return NamePage{std::move(names), false};
  }

  absl::Status ListNested(VisitFile visit) override {
    ASSIGN_OR_RETURN(const std::vector<std::string> names, List());
    for (const std::string& name : names) {
      if (std::error_code ignored; std::filesystem::is_regular_file(Path(name), ignored)) continue;
      ASSIGN_OR_RETURN(const std::vector<std::string> files, Child(name)->List());
      for (const std::string& file : files) RETURN_IF_ERROR(visit(name, file));
    }
    return absl::OkStatus();
  }

  std::unique_ptr<Store> Child(const std::string& name) const override { return OpenFolder(Path(name)); }
  std::unique_ptr<Store> Clone(OnSignal /*on_signal*/) const override { return OpenFolder(folder_); }

  absl::StatusOr<std::string> Read(const std::string& name) override {
    ASSIGN_OR_RETURN(const std::unique_ptr<storage::File> file, Open(name));
    ASSIGN_OR_RETURN(const uint64_t size, file->Size());
    std::string bytes(std::min(size, kMaxManifestBytes), '\0');
    RETURN_IF_ERROR(file->ReadAt(0, bytes.data(), bytes.size()).status());
    return bytes;
  }

  absl::Status Write(const std::string& name, std::string_view bytes) override {
    RETURN_IF_ERROR(Prepare());
    return fs_.ReplaceFile(Path(name), bytes);
  }

  absl::Status Remove(const std::string& name) override {
    if (absl::Status status = fs_.RemoveFile(Path(name)); !absl::IsNotFound(status)) RETURN_IF_ERROR(status);
    rmdir(folder_.c_str());  // This fails unless the folder is empty.
    return absl::OkStatus();
  }

  absl::Status Publish(const std::vector<std::string>& names, std::string_view manifest) override {
    const auto find_manifest = [this] { return Open(std::string(kManifestName)).status(); };
    if (find_manifest().ok()) return absl::AlreadyExistsError(Path(kManifestName) + " exists already");
    absl::Status status = Commit(names, manifest);
    // On a full disk, repeated attempts must not use up the space that has been freed for them.
    if (absl::IsResourceExhausted(status) && absl::IsNotFound(find_manifest())) Delete().IgnoreError();
    return status;
  }

  absl::StatusOr<uint64_t> FileSize(const std::string& name) override {
    std::error_code error;
    const uint64_t bytes = std::filesystem::file_size(Path(name), error);
    if (error) return absl::InternalError(fmt::format("{}: {}", Path(name), error.message()));
    return bytes;
  }

  absl::Status Delete() override {
    std::error_code error;
    std::filesystem::remove(Path(kManifestName), error);
    if (!error) std::filesystem::remove_all(folder_, error);
    if (error) return absl::InternalError(fmt::format("cannot delete {}: {}", folder_, error.message()));
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<storage::FileLock>> Lock() override {
    if (!fs_.CheckWritable(folder_).ok()) return Store::Lock();
    auto lock = fs_.Lock(Path("LOCK"));
    if (lock.ok()) return lock;
    return absl::AbortedError("cannot lock the backups; is another backup or restore running? " +
                              Message(lock.status()));
  }

 private:
  std::string Path(std::string_view name) const { return storage::JoinPath(folder_, name); }
  // A file has this name until all are complete, so that *.rdb does not match an interrupted backup.
  std::string PartialPath(std::string_view name) const { return Path(name) + ".partial"; }

  storage::FileSystem& fs_ = *storage::RealFileSystem();
  const std::string folder_;
};

}  // namespace

std::unique_ptr<Store> OpenFolder(std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return std::make_unique<FolderStore>(std::move(path));
}

}  // namespace skein::admin
