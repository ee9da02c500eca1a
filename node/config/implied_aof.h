// What a configuration without `appendonly` implies. The node decides once, at startup.
#ifndef SKEIN_NODE_CONFIG_IMPLIED_AOF_H_
#define SKEIN_NODE_CONFIG_IMPLIED_AOF_H_

#include "absl/status/status.h"
#include "node/config/config.h"
#include "node/config/tls_only.h"
#include "storage/folder/options.h"

namespace skein::node {

// Sets appendonly and appenddirname, unless they are in `given`. Reads the data directory, and changes no file.
void ApplyAofDefaults(const DirectiveSet& given, Config* config);

// Fails if the implied AOF may be that of another server, or if this server's may be there under another name.
absl::Status CheckImpliedAof(const Config& config);
// Records this server as the owner of its AOF, whose lock it must hold.
void RecordAsAofOwner(const Config& config);

// Whether the node has neither an AOF nor save points.
bool IsTransient(const Config& config);

// Whether `error` says that the disk has no room for the first AOF, which neither the user nor the commit mode
// requires.
bool MayStartWithoutAof(const Config& config, const storage::DataSetOptions& options, const absl::Status& error);
// Returns such an error if the first AOF would leave no room for the next snapshot, whose failure stops writes.
absl::Status CheckRoomForFirstAof(const Config& config);

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_IMPLIED_AOF_H_
