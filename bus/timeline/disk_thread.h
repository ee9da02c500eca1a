// Reads and writes the timeline's file on a thread that nobody waits for.
#ifndef SKEIN_BUS_TIMELINE_DISK_THREAD_H_
#define SKEIN_BUS_TIMELINE_DISK_THREAD_H_

#include <functional>
#include <memory>
#include <string>

#include "bus/timeline/entry.h"
#include "storage/base/thread.h"

namespace skein::bus::timeline {

class DiskThread {
 public:
  // Called once on the disk thread, unless this object has been destroyed. The argument has no entries if the file is
  // unusable.
  using Loaded = std::function<void(proto::TimelineFile)>;

  // `thread` has been reserved.
  DiskThread(std::string path, storage::Thread thread, Loaded loaded);
  // Writes what is unsaved, but abandons the thread if that takes over a second.
  ~DiskThread();

  // Returns immediately. The latest entries are written a second later, and the write is retried until it succeeds.
  void Save(std::string cluster_id, std::shared_ptr<const Entries> entries);

 private:
  struct Shared;

  const std::shared_ptr<Shared> shared_;
  storage::Thread thread_;
};

}  // namespace skein::bus::timeline

#endif  // SKEIN_BUS_TIMELINE_DISK_THREAD_H_
