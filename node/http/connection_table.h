// The open HTTP connections. At the limit an old one makes room for a new one, so that a probe is never refused.
// Used by the HTTP thread only.
#ifndef SKEIN_NODE_HTTP_CONNECTION_TABLE_H_
#define SKEIN_NODE_HTTP_CONNECTION_TABLE_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace skein::node {

class ConnectionTable {
 public:
  explicit ConnectionTable(size_t limit) : limit_(limit) {}

  // Returns the descriptor to shut down, if the table was full: the least recently used one of the address that has the
  // most connections. Connections that wait for the node are exempt.
  std::optional<int> Add(int fd, std::string address);
  // A request has arrived, and was answered or is `waiting`.
  void Touch(int fd, bool waiting);
  void Remove(int fd);

 private:
  struct Entry {
    int fd;
    std::string address;
    bool waiting;
  };
  const size_t limit_;
  std::vector<Entry> entries_;  // least recently used first
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_CONNECTION_TABLE_H_
