// The folder of saved graphs, which storage/FORMAT.md describes. One thread at a time may use it.
#ifndef SKEIN_NODE_SEARCH_GRAPH_FILES_H_
#define SKEIN_NODE_SEARCH_GRAPH_FILES_H_

#include <span>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "node/search/graph_source.h"
#include "storage/base/file.h"

namespace skein::node {

class GraphFiles final : public GraphSource {
 public:
  // Returns the next piece, which is empty at the end.
  using Producer = absl::FunctionRef<absl::StatusOr<std::string>()>;

  explicit GraphFiles(std::string folder) : folder_(std::move(folder)) {}

  absl::Status Read(const GraphName& name, Consumer consume) override;
  // Replaces the file of a graph. After an error, such as a nearly full disk, the previous file remains.
  absl::Status Write(const GraphName& name, Producer produce);
  // Removes the files of all other graphs, and the folder if that leaves it empty.
  absl::Status KeepOnly(std::span<const GraphName> names);

 private:
  absl::Status WritePieces(const std::string& path, Producer produce);

  storage::FileSystem& fs_ = *storage::RealFileSystem();
  const std::string folder_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_GRAPH_FILES_H_
