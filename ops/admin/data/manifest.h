// The manifest of a backup folder. README.md describes the format.
#ifndef SKEIN_OPS_ADMIN_DATA_MANIFEST_H_
#define SKEIN_OPS_ADMIN_DATA_MANIFEST_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "ops/admin/base/cluster_map.h"
#include "ops/admin/data/whole_databases.h"

struct evp_md_ctx_st;

namespace skein::admin {

struct BackupFile {
  std::string name;  // within the folder
  uint64_t bytes = 0;
  uint64_t keys = 0;
  std::string sha256;
  Slots slots;
};

// The reply to CLUSTER SHARED-STATE DUMP: users and settings.
using SharedState = std::map<std::string, std::string>;

struct BackupManifest {
  std::string created;  // RFC 3339
  std::vector<BackupFile> files;
  SharedState shared_state = {};  // empty: not included
  DatabaseSet whole = {};         // the numbers of the whole databases

  // DataLoss unless the text is intact and assigns every slot to exactly one file.
  static absl::StatusOr<BackupManifest> Parse(std::string_view text);
  std::string Text() const;
  // Of all files.
  uint64_t Keys() const;
  uint64_t Bytes() const;
};

class Sha256 {
 public:
  Sha256();
  Sha256& Add(std::string_view bytes);
  // In lower-case hexadecimal. Ends the computation.
  std::string Finish();

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_MANIFEST_H_
