// Who may read the files and folders that the real file system creates.
#ifndef SKEIN_STORAGE_BASE_FILE_ACCESS_H_
#define SKEIN_STORAGE_BASE_FILE_ACCESS_H_

#include <sys/types.h>

#include <string>

namespace skein::storage {

// The umask can restrict these further.
inline constexpr mode_t kDataFileMode = 0640;
inline constexpr mode_t kDataFolderMode = 0750;

// For offline tools: if the process runs as root, what it creates from now on belongs to the owner of the enclosing
// folder. The node's user could not read it otherwise.
void InheritFolderOwners();
// Applies that to a path that has just been created. Thread-safe.
void SetOwnerOfNewPath(const std::string& path);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_FILE_ACCESS_H_
