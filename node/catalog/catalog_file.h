// The file that holds a node's copy of the catalog (README.md). One thread at a time.
#ifndef SKEIN_NODE_CATALOG_CATALOG_FILE_H_
#define SKEIN_NODE_CATALOG_CATALOG_FILE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "bus/catalog/state.h"
#include "node/config/config.h"
#include "storage/base/file.h"

namespace skein::node {

inline constexpr std::string_view kCatalogMagic = "SKEIN-SHARED-1\n";

std::string CatalogPath(const Config& config);
std::string EncodeCatalogRecord(std::string_view payload);
// Ignores a last record that a crash has left incomplete. DataLoss for any other damage.
absl::StatusOr<bus::catalog::Saved> DecodeCatalogFile(std::string_view bytes);

class CatalogFile {
 public:
  // `fs` must outlive this.
  CatalogFile(storage::FileSystem* fs, std::string path) : fs_(fs), path_(std::move(path)) {}

  // The result has token 0 if there is no file. An error names the file and the remedy. `least_round` is a round that
  // this node is known to have saved, so a state from an earlier round counts as data loss.
  absl::StatusOr<bus::catalog::Saved> Load(uint64_t least_round = 0) const;
  // As bus::catalog::Host::Save.
  absl::Status Save(const bus::catalog::Saved& saved, const proto::CatalogRecord* added);
  // Renames the file, if there is one, and logs the reason.
  absl::Status SetAside(std::string_view why);
  absl::Status Remove();
  // Whether the file that was last set aside belonged to this cluster, and the node has not left the cluster since.
  bool WasSetAside(std::string_view cluster) const;
  // Call when the node has left its cluster. Renames the file that was set aside, if any, so WasSetAside ignores it.
  absl::Status RetireSetAside();
  // Records that sharing has been turned off, so that a missing file does not count as lost. Call it before SetAside.
  // The mark lasts until a state is saved again. A failure is only logged, because it can at worst lock the logins.
  void MarkOff();
  bool IsMarkedOff() const { return fs_->Exists(OffPath()).value_or(false); }

 private:
  std::string OffPath() const { return path_ + ".off"; }
  absl::Status Write(const bus::catalog::Saved& saved, const proto::CatalogRecord* added);
  absl::Status Rewrite(const bus::catalog::Saved& saved);

  storage::FileSystem* const fs_;
  const std::string path_;
  std::unique_ptr<storage::File> file_;  // if null, the next save rewrites the file
  std::string_view magic_;               // the magic string at the start of the file
  uint64_t size_ = 0, rewritten_size_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CATALOG_CATALOG_FILE_H_
