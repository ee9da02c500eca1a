// The file `copy-id` in the AOF directory, which distinguishes this copy of the data from all others
// (storage/FORMAT.md).
#ifndef SKEIN_STORAGE_FOLDER_COPY_ID_H_
#define SKEIN_STORAGE_FOLDER_COPY_ID_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/base/file.h"
#include "storage/folder/options.h"

namespace skein::storage {

// The ID of the data in `append_dir`, never 0. NotFound if the file is missing or damaged.
//
// The ID depends on the file's creation time, so a directory that was restored from a backup has a different ID. A time
// that is unknown now, or was unknown when the ID was stored, counts as unchanged.
absl::StatusOr<uint64_t> ReadCopyId(FileSystem* fs, const std::string& append_dir);
// Durably stores `id`, which is not 0, so that ReadCopyId returns it. It writes nothing that is already there.
absl::Status WriteCopyId(FileSystem* fs, const std::string& append_dir, uint64_t id);
// Durably removes the ID, if there is one. Call it before any change that may remove synced records.
absl::Status RemoveCopyId(FileSystem* fs, const std::string& append_dir);
// Never 0.
uint64_t RandomCopyId();

// The file `copy-in-memory` says that the ID is missing on purpose, because the copy ends with its process.
bool IsMarkedInMemory(const DataSetOptions& options);
// Durably creates or removes the file `copy-in-memory`.
absl::Status MarkInMemory(const DataSetOptions& options, bool in_memory);

// The file `copy-unsynced` says that the copy confirms records before it has synced them.
enum class UnsyncedMark : uint8_t {
  kNone,
  kOpen,    // Such records may exist, in the page cache of this boot of the host.
  kClosed,  // All records have been synced, and the process has ended.
};
bool IsMarkedUnsynced(const DataSetOptions& options);
// Whether the mark is open, and is not known to be from this boot of this host.
bool MayHaveLostUnsynced(const DataSetOptions& options);
// Durably writes or removes the file.
absl::Status MarkUnsynced(const DataSetOptions& options, UnsyncedMark mark);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_FOLDER_COPY_ID_H_
