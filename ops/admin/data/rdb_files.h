// The input of `restore` and `verify`: a backup or RDB files.
#ifndef SKEIN_OPS_ADMIN_DATA_RDB_FILES_H_
#define SKEIN_OPS_ADMIN_DATA_RDB_FILES_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "ops/admin/data/hashed_file.h"
#include "ops/admin/data/manifest.h"
#include "ops/admin/data/target.h"
#include "ops/admin/store/store.h"
#include "storage/base/file.h"
#include "storage/rdb/decoder.h"

namespace skein::admin {

// `verify` and `restore` do not hold a larger value in memory.
inline constexpr uint64_t kMaxDecodedBytes = uint64_t{4} << 20;

struct RdbContents {
  Demand demand;
  DatabaseSet whole;  // the selected databases that were whole, by the target's numbers
  storage::Libraries libraries;
  storage::IndexDefinitions indexes;
  // A later file has another definition for these names, and several files have keys in these slots.
  std::set<std::string> replaced_libraries, replaced_indexes;
  Slots shared_slots;
  uint64_t skipped = 0;
  Key first_key;
  // The key with the largest DUMP payload, if that has a megabyte or more.
  Key largest_key;
  uint64_t largest_payload = 0;
};

// Whatever is wrong with the files is reported as DataLoss or FailedPrecondition.
class RdbFiles {
 public:
  // `operands` are one folder, S3 prefix or "-", or files and S3 objects. `output` outlives the result.
  static absl::StatusOr<RdbFiles> Open(std::span<const std::string> operands, const Arguments& arguments,
                                       Output* output);

  // Unsupported keys outside the selection are ignored.
  void Select(const KeySelection& selection) { selection_ = selection; }
  const KeySelection& selection() const { return selection_; }
  // Declares that all values come from Skein, so that large ones need not be decoded to see if they are supported.
  void set_from_skein(bool from_skein) { from_skein_ = from_skein; }
  // Declares databases as whole, as a manifest does. The RDB files reveal only the whole databases that have keys.
  void DeclareWhole(const DatabaseSet& whole) { whole_.insert(whole.begin(), whole.end()); }

  // Checks every byte. Lists skipped keys and other doubts as warnings. Counts only the selected keys.
  absl::StatusOr<RdbContents> Verify(const DatabaseSet& whole_in_target = {}) const;
  // Fails if the files are an incomplete subset of a backup, according to the manifest in their folder.
  absl::Status CheckNoPartMissing() const;
  // Passes all files to the visitor, in order, under a progress bar. A failure of the visitor keeps its code.
  absl::Status Read(std::string_view label, storage::RdbVisitor* visitor) const;

  size_t size() const { return inputs_.size(); }
  const SharedState& shared_state() const { return shared_state_; }

  // Reads only the manifest. DataLoss if it is damaged, or a file is missing or has another size.
  static absl::StatusOr<uint64_t> CountListedKeys(BackupReader& backup, Output* output);

 private:
  struct Input {
    std::string path;
    std::unique_ptr<HashedFile> file;  // stays open, so that the file that was verified is the one loaded
    uint64_t bytes = 0;
    uint64_t bytes_before = 0;         // the total size of the earlier files
    std::optional<BackupFile> listed;  // what the manifest says
  };

  RdbFiles(bool skip_unsupported, Output* output) : skip_unsupported_(skip_unsupported), output_(output) {}
  // `alone` says that `location` is the only operand, in which case it may be a backup.
  absl::Status AddStore(const std::string& location, bool alone, const Arguments& arguments);
  absl::Status AddStream();
  absl::Status AddBackup(BackupReader& backup);
  absl::Status AddFile(const std::string& path, std::unique_ptr<storage::File> file, std::optional<BackupFile> listed);
  absl::Status VerifyOne(const Input& input, storage::RdbVisitor* visitor) const;
  absl::Status ReadOne(const Input& input, std::string_view label, storage::RdbVisitor* visitor) const;

  bool skip_unsupported_;
  bool from_skein_ = false;
  Output* output_;
  std::vector<Input> inputs_;
  uint64_t total_bytes_ = 0;
  KeySelection selection_;
  SharedState shared_state_;
  DatabaseSet whole_;
  std::vector<std::string> named_files_;  // the operands that are files
  std::chrono::seconds retry_limit_{0};
};

// The DUMP payload with which `restore` sends a value.
std::string PayloadOf(const storage::RdbItem& item);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_RDB_FILES_H_
