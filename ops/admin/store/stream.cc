#include "ops/admin/store/stream.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <map>
#include <optional>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/base/command.h"
#include "ops/admin/base/reply.h"
#include "ops/admin/base/status_macros.h"
#include "storage/base/mutex.h"

namespace skein::admin {
namespace {

constexpr std::string_view kStreamHead = "skein-backup-stream 1\n";
constexpr std::string_view kStreamEnd = "end\n";
constexpr size_t kMaxFrameBytes = size_t{1} << 20;
constexpr size_t kMaxFrameLine = 100;
constexpr size_t kMaxStreamFiles = 65536;

class StreamWriter final : public BackupWriter {
 public:
  explicit StreamWriter(std::FILE* out) : out_(out) {}

  std::string Text() const override { return "standard output"; }
  absl::Status CheckNew() override {
    if (isatty(fileno(out_)) == 0) return absl::OkStatus();
    return absl::InvalidArgumentError("standard output is a terminal; redirect it to a file or a pipe");
  }
  absl::Status Prepare() override { return Write(kStreamHead, ""); }
  absl::StatusOr<std::unique_ptr<FileWriter>> Create(const std::string& name) override {
    return std::make_unique<Frames>(this, name);
  }
  absl::Status Commit(const std::vector<std::string>& /*names*/, std::string_view manifest) override {
    RETURN_IF_ERROR(Frames(this, std::string(kManifestName)).Append(manifest));
    RETURN_IF_ERROR(Write(kStreamEnd, ""));
    // Pipes and sockets cannot be synced.
    if (std::fflush(out_) == 0 && (fsync(fileno(out_)) == 0 || errno == EINVAL)) return absl::OkStatus();
    return storage::ErrnoStatus(errno, "standard output");
  }
  void Discard(const std::vector<std::string>& /*names*/) override {}

 private:
  class Frames final : public FileWriter {
   public:
    Frames(StreamWriter* stream, std::string name) : stream_(stream), name_(std::move(name)) {}
    absl::Status Append(std::string_view bytes) override {
      for (size_t at = 0; at < bytes.size(); at += kMaxFrameBytes) {
        const std::string_view frame = bytes.substr(at, kMaxFrameBytes);
        RETURN_IF_ERROR(stream_->Write(fmt::format("{} {}\n", name_, frame.size()), frame));
      }
      return absl::OkStatus();
    }
    absl::Status Finish() override { return absl::OkStatus(); }

   private:
    StreamWriter* const stream_;
    const std::string name_;
  };

  absl::Status Write(std::string_view line, std::string_view bytes) {
    const storage::MutexLock lock(&mutex_);
    for (const std::string_view piece : {line, bytes}) {
      if (status_.ok() && std::fwrite(piece.data(), 1, piece.size(), out_) != piece.size()) {
        status_ = storage::ErrnoStatus(errno, "standard output");
      }
    }
    return status_;
  }

  std::FILE* const out_;
  storage::Mutex mutex_;  // also keeps frames whole
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
};

absl::StatusOr<std::unique_ptr<storage::File>> CreateUnnamedFile() {
  const char* const variable = std::getenv("TMPDIR");
  const std::string folder = variable != nullptr && *variable != '\0' ? variable : "/var/tmp";
  std::string path = folder + "/skein-stream-XXXXXX";
  const int fd = mkstemp(path.data());
  if (fd < 0) return storage::ErrnoStatus(errno, folder);
  auto file = storage::RealFileSystem()->Open(path, storage::FileSystem::Mode::kWrite);
  unlink(path.c_str());
  close(fd);
  return file;
}

class Spool final : public BackupReader {
 public:
  std::string Text() const override { return "(standard input)"; }
  absl::StatusOr<std::unique_ptr<storage::File>> Open(const std::string& name) override {
    auto entry = files_.extract(name);
    if (entry.empty()) return absl::NotFoundError("the stream has no file " + name);
    return std::move(entry.mapped());
  }

  absl::Status Append(const std::string& name, std::string_view bytes) {
    if (files_.size() > kMaxStreamFiles) return absl::DataLossError("the stream has too many files");
    absl::Status status = AppendTo(files_[name], bytes);
    if (status.ok()) return status;
    return absl::InternalError(Message(status) + "; set TMPDIR to a folder with room for the whole stream");
  }

 private:
  static absl::Status AppendTo(std::unique_ptr<storage::File>& file, std::string_view bytes) {
    if (file == nullptr) {
      ASSIGN_OR_RETURN(file, CreateUnnamedFile());
    }
    ASSIGN_OR_RETURN(const uint64_t size, file->Size());
    return file->WriteAt(size, bytes);
  }

  std::map<std::string, std::unique_ptr<storage::File>> files_;
};

// Both return less at the end of the input, or after an error.
std::string ReadBytes(std::FILE* in, size_t size) {
  std::string bytes(size, '\0');
  bytes.resize(std::fread(bytes.data(), 1, size, in));
  return bytes;
}

std::string ReadFrameLine(std::FILE* in) {
  std::string line;
  while (line.size() < kMaxFrameLine && !line.ends_with('\n')) {
    const int c = std::fgetc(in);
    if (c == EOF) break;
    line += static_cast<char>(c);
  }
  return line;
}

absl::Status SpoolFrames(std::FILE* in, Spool& spool) {
  uint64_t offset = kStreamHead.size();
  for (std::string line = ReadFrameLine(in); line != kStreamEnd; line = ReadFrameLine(in)) {
    if (std::feof(in) != 0) return absl::DataLossError("the stream is truncated, so it is not a complete backup");
    const std::vector<std::string_view> words = Split(line, " \n");
    const uint64_t size = words.size() == 2 ? ops::ParseNumber(words[1], kMaxFrameBytes).value_or(0) : 0;
    if (size == 0 || !line.ends_with('\n')) {
      return absl::DataLossError(fmt::format("the stream is damaged at byte {}; use an intact copy", offset));
    }
    RETURN_IF_ERROR(spool.Append(std::string(words[0]), ReadBytes(in, size)));
    offset += line.size() + size;
  }
  if (std::fgetc(in) == EOF) return absl::OkStatus();
  return absl::DataLossError("the stream continues after the end of the backup");
}

absl::StatusOr<SpooledStream> SpoolAny(std::FILE* in) {
  auto spool = std::make_unique<Spool>();
  std::string bytes = ReadBytes(in, kStreamHead.size());
  if (bytes == kStreamHead) {
    RETURN_IF_ERROR(SpoolFrames(in, *spool));
    return SpooledStream{std::move(spool), nullptr};
  }
  if (bytes.empty()) return absl::DataLossError("standard input is empty");
  if (!bytes.starts_with("REDIS") && !bytes.starts_with("VALKEY") && !bytes.starts_with("VCS")) {
    return absl::DataLossError("standard input is neither a backup stream nor an RDB file; is it compressed?");
  }
  for (; !bytes.empty(); bytes = ReadBytes(in, kMaxFrameBytes)) RETURN_IF_ERROR(spool->Append("rdb", bytes));
  ASSIGN_OR_RETURN(auto file, spool->Open("rdb"));
  return SpooledStream{nullptr, std::move(file)};
}

}  // namespace

std::unique_ptr<BackupWriter> NewStreamWriter(std::FILE* out) { return std::make_unique<StreamWriter>(out); }

bool IsSavedStream(storage::File& file) {
  std::string head(kStreamHead.size(), '\0');
  return file.ReadAt(0, head.data(), head.size()).ok() && head == kStreamHead;
}

absl::StatusOr<SpooledStream> SpoolStream(std::FILE* in) {
  if (isatty(fileno(in)) != 0) {
    return absl::InvalidArgumentError("standard input is a terminal; redirect it from a file or a pipe");
  }
  absl::StatusOr<SpooledStream> stream = SpoolAny(in);
  if (std::ferror(in) != 0) return absl::InternalError("cannot read standard input");
  return stream;
}

}  // namespace skein::admin
