// The timeline's file (README.md).
#ifndef SKEIN_BUS_TIMELINE_FILE_H_
#define SKEIN_BUS_TIMELINE_FILE_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "bus/timeline/entry.h"

namespace skein::bus::timeline {

std::string EncodeFile(const std::string& cluster_id, const Entries& entries);
// DataLoss if it is damaged. The entries themselves are not validated.
absl::StatusOr<proto::TimelineFile> DecodeFile(std::string_view bytes);

// These wait for the disk. A missing file reads as an empty one.
absl::StatusOr<proto::TimelineFile> LoadFile(const std::string& path);
// After an error the old file is unchanged.
absl::Status ReplaceFile(const std::string& path, std::string_view bytes);

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_FILE_H_
