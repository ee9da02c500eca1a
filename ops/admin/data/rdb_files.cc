#include "ops/admin/data/rdb_files.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/spilling_heap.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/store/series.h"
#include "ops/admin/store/stream.h"
#include "storage/base/file.h"
#include "storage/rdb/encoder.h"

namespace skein::admin {
namespace {

// Smaller values are below every proto-max-bulk-len, and are not worth compressing.
constexpr uint64_t kLargeValueBytes = uint64_t{256} << 10;

uint64_t ValueBytes(const storage::RdbItem& item) {
  return item.entry != nullptr ? item.entry->memory_usage() : item.string.size();
}

absl::StatusOr<std::unique_ptr<storage::File>> OpenToRead(const std::string& path) {
  auto file = storage::RealFileSystem()->Open(path, storage::FileSystem::Mode::kRead);
  if (file.ok()) return file;
  return absl::FailedPreconditionError(file.status().message());
}

// Whether the rest of the file is the end mark of a diskless transfer, which `redis-cli --rdb -` cannot remove.
bool IsTransferMark(storage::File& file, uint64_t offset) {
  constexpr size_t kMarkBytes = 40;
  std::string rest(kMarkBytes + 1, '\0');
  rest.resize(file.ReadAt(offset, rest.data(), rest.size()).value_or(0));
  return rest.size() == kMarkBytes && rest.find_first_not_of("0123456789abcdef") == std::string::npos;
}

absl::StatusOr<BackupManifest> ReadBackupManifest(BackupReader& backup) {
  const auto file = backup.Open(std::string(kManifestName));
  if (absl::IsNotFound(file.status())) {
    return absl::DataLossError(
        fmt::format("{} has no {}, so it is not a complete backup; pass --latest for a series of backups, use "
                    "restore --to-time for archived changes, or name the files to load RDB files from elsewhere",
                    backup.Text(), kManifestName));
  }
  RETURN_IF_ERROR(file.status());
  ASSIGN_OR_RETURN(const uint64_t size, (*file)->Size());
  std::string text(std::min(size, kMaxManifestBytes), '\0');
  RETURN_IF_ERROR((*file)->ReadAt(0, text.data(), text.size()).status());
  absl::StatusOr<BackupManifest> manifest = BackupManifest::Parse(text);
  if (manifest.ok()) return manifest;
  return absl::DataLossError(fmt::format("{}/{}: {}", backup.Text(), kManifestName, Message(manifest.status())));
}

// Adds one file to the contents.
class Census final : public storage::RdbVisitor {
 public:
  Census(const std::string& path, const KeySelection* selection, bool skip_unsupported, RdbContents* contents,
         Output* output)
      : path_(path), selection_(selection), skip_unsupported_(skip_unsupported), contents_(contents), output_(output) {}

  absl::Status OnDefinitions(const storage::StoredDefinitions& definitions) override {
    const auto add = [](const auto& added, auto& all, std::set<std::string>& replaced) {
      for (const auto& [name, definition] : added) {
        const auto before = std::exchange(all[name], definition);
        if (before != nullptr && *before != *definition) replaced.insert(name);
      }
    };
    add(definitions.libraries, contents_->libraries, contents_->replaced_libraries);
    add(definitions.indexes, contents_->indexes, contents_->replaced_indexes);
    return absl::OkStatus();
  }
  absl::Status OnItem(const storage::RdbItem& item) override {
    // An entry, such as a sparse bitmap, can be far larger when serialized than in memory.
    const bool small = item.entry == nullptr && item.string.size() < kLargeValueBytes;
    Add(item, ValueBytes(item), [&] { return small ? 0 : PayloadOf(item).size(); });
    return absl::OkStatus();
  }
  uint64_t max_decoded() const override { return kMaxDecodedBytes; }
  absl::Status OnLargeValue(const storage::RdbItem& item, const storage::RdbLargeValue& value) override {
    Add(item, value.memory, [&] { return PayloadSize(value); });
    return absl::OkStatus();
  }
  absl::Status OnSkipped(const storage::RdbUnsupported& skipped) override {
    const bool of_index = skipped.kind == storage::RdbUnsupported::Kind::kIndex;
    const bool of_key = !of_index && skipped.kind != storage::RdbUnsupported::Kind::kModuleData;
    if (of_key && !selection_->Place(storage::DatabaseNumber(skipped.db), skipped.key)) return absl::OkStatus();
    if (!skip_unsupported_ && !of_index) {
      return absl::FailedPreconditionError(
          fmt::format("Skein does not support {}; pass --skip-unsupported to leave it out", skipped.Describe()));
    }
    output_->Warn(fmt::format("{}: skipping {}", path_, skipped.Describe()));
    ++contents_->skipped;
    return absl::OkStatus();
  }

  const Slots& slots() const { return slots_; }
  uint64_t keys() const { return keys_; }

 private:
  void Add(const storage::RdbItem& item, uint64_t memory, absl::FunctionRef<uint64_t()> payload_size) {
    constexpr uint64_t kBytesPerKey = 24;
    slots_.set(storage::KeySlot(item.db, item.key));
    ++keys_;
    const std::optional<uint32_t> db = selection_->Place(storage::DatabaseNumber(item.db), item.key);
    if (!db) return;
    const Key key{*db, std::string(item.key)};
    if (storage::IsWhole(item.db) && contents_->whole.insert(*db).second) contents_->demand.whole.insert(*db);
    if (contents_->demand.keys == 0) contents_->first_key = key;
    contents_->demand.Add(key, kBytesPerKey + key.name.size() + memory);
    if (const uint64_t payload = payload_size(); payload > contents_->largest_payload) {
      contents_->largest_payload = payload;
      contents_->largest_key = key;
    }
  }

  const std::string path_;
  const KeySelection* const selection_;
  const bool skip_unsupported_;
  RdbContents* const contents_;
  Output* const output_;
  Slots slots_;
  uint64_t keys_ = 0;
};

}  // namespace

std::string PayloadOf(const storage::RdbItem& item) {
  const bool in_pieces = item.type == storage::ValueType::kString && item.entry != nullptr;
  if (!in_pieces && ValueBytes(item) < kLargeValueBytes) {
    std::string payload = storage::EncodeDumpPayload(item, {.compress = false});
    if (payload.size() < kLargeValueBytes) return payload;
  }
  return storage::EncodeDumpPayload(item, {.compress = true});
}

absl::StatusOr<RdbFiles> RdbFiles::Open(std::span<const std::string> operands, const Arguments& arguments,
                                        Output* output) {
  const bool latest = arguments.Has("--latest");
  if (!latest && arguments.Has("--cluster-name")) return absl::InvalidArgumentError("--cluster-name needs --latest");
  RdbFiles files(arguments.Has("--skip-unsupported"), output);
  ASSIGN_OR_RETURN(files.retry_limit_, RetryLimit(arguments));
  for (const std::string& path : operands) {
    std::error_code ignored;  // opening the file reports it
    const bool stream = path == kStreamOperand;
    const bool store = !stream && (IsUrl(path) || std::filesystem::is_directory(path, ignored));
    if (latest && !store) return absl::InvalidArgumentError("--latest needs a folder or S3 prefix, not " + path);
    if (!store && !stream) {
      ASSIGN_OR_RETURN(std::unique_ptr<storage::File> file, OpenToRead(path));
      if (IsSavedStream(*file)) {
        return absl::InvalidArgumentError(path + " is a backup stream; give - instead, and the file as standard input");
      }
      RETURN_IF_ERROR(files.AddFile(path, std::move(file), std::nullopt));
      files.named_files_.push_back(path);
    } else if (operands.size() > 1 && (latest || !IsUrl(path))) {
      return absl::InvalidArgumentError(path + " is not a file; give either one backup or RDB files");
    } else {
      RETURN_IF_ERROR(stream ? files.AddStream() : files.AddStore(path, operands.size() == 1, arguments));
    }
  }
  return files;
}

absl::Status RdbFiles::AddStore(const std::string& location, bool alone, const Arguments& arguments) {
  ASSIGN_OR_RETURN(std::unique_ptr<Store> store, OpenStore(location, retry_limit_, output_));
  if (arguments.Has("--latest")) {
    std::optional<std::string> cluster;
    if (arguments.Has("--cluster-name")) cluster = arguments.Value("--cluster-name");
    ASSIGN_OR_RETURN(const std::string name, LatestBackup(*store, cluster));
    store = store->Child(name);
    output_->Say("The latest backup is " + store->Text() + ".");
    return AddBackup(*store);
  }
  // A policy may allow listing only below a backup's prefix, so other names are first taken for one.
  if (alone && !location.ends_with(".rdb")) {
    ASSIGN_OR_RETURN(const std::vector<std::string> names, store->List());
    if (!names.empty()) return AddBackup(*store);
  }
  auto file = store->OpenAsFile();
  if (absl::IsNotFound(file.status())) {
    if (alone) return AddBackup(*store);
    return absl::InvalidArgumentError(location + " is not a file; give either one backup or RDB files");
  }
  RETURN_IF_ERROR(file.status());
  if (IsSavedStream(**file)) {
    return absl::InvalidArgumentError(location + " is a backup stream; give - instead, and the file as standard input");
  }
  named_files_.push_back(store->Text());
  return AddFile(store->Text(), *std::move(file), std::nullopt);
}

absl::StatusOr<uint64_t> RdbFiles::CountListedKeys(BackupReader& backup, Output* output) {
  RdbFiles files(/*skip_unsupported=*/false, output);
  RETURN_IF_ERROR(files.AddBackup(backup));
  uint64_t keys = 0;
  for (const Input& input : files.inputs_) keys += input.listed ? input.listed->keys : 0;
  return keys;
}

absl::Status RdbFiles::AddStream() {
  ASSIGN_OR_RETURN(SpooledStream stream, SpoolStream(stdin));
  if (stream.backup != nullptr) return AddBackup(*stream.backup);
  return AddFile("standard input", std::move(stream.rdb), std::nullopt);
}

absl::Status RdbFiles::AddBackup(BackupReader& backup) {
  ASSIGN_OR_RETURN(const BackupManifest manifest, ReadBackupManifest(backup));
  ASSIGN_OR_RETURN(const std::vector<std::string> names, backup.RequiredNames());
  for (const std::string& name : names) {
    if (std::ranges::count(manifest.files, name, &BackupFile::name) == 0) {
      return absl::DataLossError(storage::JoinPath(backup.Text(), name) + " is not in the manifest; move it away");
    }
  }
  shared_state_ = manifest.shared_state;
  DeclareWhole(manifest.whole);
  for (const BackupFile& listed : manifest.files) {
    auto file = backup.Open(listed.name);
    if (!file.ok())
      return absl::IsNotFound(file.status()) ? absl::DataLossError(file.status().message()) : file.status();
    RETURN_IF_ERROR(AddFile(storage::JoinPath(backup.Text(), listed.name), *std::move(file), listed));
  }
  return absl::OkStatus();
}

absl::Status RdbFiles::AddFile(const std::string& path, std::unique_ptr<storage::File> file,
                               std::optional<BackupFile> listed) {
  ASSIGN_OR_RETURN(const uint64_t bytes, file->Size());
  if (listed && bytes != listed->bytes) {
    return absl::DataLossError(fmt::format(
        "{} has {} bytes, but the manifest says {}; use an intact copy of the backup", path, bytes, listed->bytes));
  }
  inputs_.push_back({path, std::make_unique<HashedFile>(std::move(file)), bytes, total_bytes_, std::move(listed)});
  total_bytes_ += bytes;
  return absl::OkStatus();
}

absl::Status RdbFiles::CheckNoPartMissing() const {
  std::map<std::string, std::set<std::string>> names_by_folder;
  for (const std::string& path : named_files_) {
    names_by_folder[storage::DirName(path)].insert(std::filesystem::path(path).filename().string());
  }
  for (const auto& [folder, names] : names_by_folder) {
    ASSIGN_OR_RETURN(const std::unique_ptr<Store> store, OpenStore(folder, retry_limit_, output_));
    const absl::StatusOr<BackupManifest> manifest = ReadBackupManifest(*store);
    if (absl::IsDeadlineExceeded(manifest.status())) return manifest.status();
    if (!manifest.ok()) continue;
    for (const BackupFile& file : manifest->files) {
      if (names.contains(file.name)) continue;
      return absl::FailedPreconditionError(
          fmt::format("the backup in {} also includes {}, so --replace would delete keys without restoring them; "
                      "restore the whole folder, or use --merge",
                      folder, file.name));
    }
  }
  return absl::OkStatus();
}

absl::Status RdbFiles::VerifyOne(const Input& input, storage::RdbVisitor* visitor) const {
  absl::Status status = ReadOne(input, "verifying", visitor);
  // Damage can look like an unsupported type, so a wrong checksum takes precedence over errors of decoding.
  if (!input.listed || !(status.ok() || absl::IsDataLoss(status) || absl::IsFailedPrecondition(status))) return status;
  ASSIGN_OR_RETURN(const std::string checksum, input.file->Checksum());
  if (checksum == input.listed->sha256) return status;
  return absl::DataLossError(input.path +
                             " does not match its checksum in the manifest; use an intact copy of the backup");
}

absl::Status RdbFiles::ReadOne(const Input& input, std::string_view label, storage::RdbVisitor* visitor) const {
  Clock::time_point next_progress;
  storage::RdbDecoderOptions options;
  options.skip_unsupported = skip_unsupported_ || !selection_.everything();  // Census then decides
  options.decode_module_values = !input.listed && !from_skein_;
  // Files from elsewhere have large values decoded. After a replay, this reuses the memory that it has freed.
  const SpillingHeap heap(!input.listed);
  options.progress = [&](uint64_t offset) {
    if (Clock::now() < next_progress) return;
    next_progress = Clock::now() + std::chrono::milliseconds(100);
    output_->Progress(label, input.bytes_before + offset, total_bytes_);
  };
  const absl::StatusOr<storage::RdbInfo> info = storage::ReadRdb(input.file.get(), input.path, 0, options, visitor);
  if (absl::IsUnimplemented(info.status())) {
    const bool skippable = storage::IsSkippable(info.status());
    return absl::FailedPreconditionError(Message(info.status()) +
                                         (skippable ? "; pass --skip-unsupported to leave it out" : ""));
  }
  if (!info.ok() || info->size == input.bytes || IsTransferMark(*input.file, info->size)) return info.status();
  return absl::DataLossError(fmt::format(
      "{} continues after the end of the RDB data; if it is an append-only file, start a node on it instead",
      input.path));
}

absl::Status RdbFiles::Read(std::string_view label, storage::RdbVisitor* visitor) const {
  for (const Input& input : inputs_) RETURN_IF_ERROR(ReadOne(input, label, visitor));
  return absl::OkStatus();
}

absl::StatusOr<RdbContents> RdbFiles::Verify(const DatabaseSet& whole_in_target) const {
  RdbContents contents;
  contents.demand.whole = whole_in_target;
  Slots seen;
  for (const Input& input : inputs_) {
    Census census(input.path, &selection_, skip_unsupported_, &contents, output_);
    RETURN_IF_ERROR(VerifyOne(input, &census));
    if (input.listed && (census.keys() != input.listed->keys || (census.slots() & ~input.listed->slots).any())) {
      return absl::DataLossError(input.path + " does not have the keys and slots that the manifest lists");
    }
    contents.shared_slots |= seen & census.slots();
    seen |= census.slots();
  }
  // The keys decide for a database that has some, because it may have changed just before or after they were saved.
  for (const uint32_t number : whole_) {
    const std::optional<uint32_t> db = selection_.TargetDb(number);
    if (db && selection_.all_names() && !contents.demand.databases.contains(*db)) contents.whole.insert(*db);
  }
  return contents;
}

}  // namespace skein::admin
