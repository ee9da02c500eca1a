#ifndef SKEIN_NODE_SERVICE_PID_FILE_H_
#define SKEIN_NODE_SERVICE_PID_FILE_H_

#include <string>

namespace skein::node {

// The pidfile, which is removed on a clean exit. As in Redis, a failure to write it is logged and does not prevent
// startup.
class PidFile {
 public:
  // An empty path disables the file.
  explicit PidFile(std::string path);
  ~PidFile() { Remove(); }
  PidFile(const PidFile&) = delete;
  PidFile& operator=(const PidFile&) = delete;
  void Remove();

 private:
  std::string path_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SERVICE_PID_FILE_H_
