// A shard's log: the single point where its LSNs are issued. A record has the same LSN in the files, in the backlog and
// on a replica.
//
// One thread at a time appends, and any loop writes whole records to the file. The shard's writer thread
// syncs it and publishes what is durable. What a command does is one record, which is there whole or not at all after
// any crash. Formats: storage/FORMAT.md.
#ifndef SKEIN_STORAGE_LOG_LOG_H_
#define SKEIN_STORAGE_LOG_LOG_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "storage/base/types.h"
#include "storage/log/effect.h"

namespace skein::storage {

class Backlog;  // storage/log/backlog.h
struct Reign;   // storage/log/record.h

enum class AppendFsync : uint8_t { kAlways, kEverySec, kNo };

// Runs `io`, a system call that may hang. Returns false if another thread has taken over the calling loop meanwhile:
// the caller must then touch nothing that belongs to the loop.
using BlockingSection = absl::FunctionRef<bool(absl::FunctionRef<void()> io)>;

// Turns effects into records.
class EffectSink {
 public:
  virtual ~EffectSink() = default;

  // Adds one effect to the open record, opening it if there is none. `db` and `slot` are the effect's: a second
  // database inside a record is written as SELECT, a second slot makes the record's slot kNoSlot. Copies the arguments.
  virtual void AppendEffect(uint32_t db, uint16_t slot, const LoggedEffect& effect) = 0;

  // Closes the open record with the time of the command and issues its LSN: the end position, or 0 if no effect was
  // appended since the last call. No I/O happens here (see Write).
  virtual Lsn EndRecord(UnixMillis time) = 0;
};

class Log : public EffectSink {
 public:
  // ---- With the shard's lock
  // Whether a write command may start. OK, or: Unavailable "room" (buffer full: park the session, try again on the
  // durable callback), FailedPrecondition with the MISCONF text (writes are off, and why). A command that has started
  // may always append.
  virtual absl::Status MayWrite() const = 0;

  // Appends a time record, outside of any open record, if something has been appended since the last one. The loop
  // calls it about once a second; so the log tells how long it was silent.
  virtual void AppendTime(UnixMillis /*now*/) {}

  // Makes what has been appended visible to the writer thread, which writes it. A record that is open stays here.
  virtual void Kick() = 0;
  // The same without waking that thread, so without a system call. Write must follow.
  virtual void Publish() {}
  // After Write: lets the next records reuse memory that is still in the processor's cache. Outside of any open record.
  virtual void Recycle() {}

  // End of the last record.
  virtual Lsn end() const = 0;

  // ---- Replication; with the shard's lock, outside of any open record ----------------------------------------------
  // The reigns of this log, oldest first, the newest kMaxReigns. The reference stays; what it shows moves on.
  virtual const std::vector<Reign>& history() const = 0;
  // Appends records of the log that this one follows, byte for byte: whole ones, the first of which starts at end().
  // Their checksums may be unset. Reigns among them enter the history. InvalidArgument, and nothing has been appended,
  // if they are not that. Whether there is room is MayWrite's to say, before. `disposable`: a log that would hold a
  // second copy of large records reads them with CopyOnce.
  virtual absl::Status AppendRecords(std::string_view records, bool disposable) = 0;
  // Appends the record that begins a reign with a random id: from there on this log goes its own way. Returns where the
  // record ends.
  virtual Lsn BeginReign(uint64_t epoch, UnixMillis now) = 0;
  // While it follows another log it takes whole records only: AppendTime does nothing, AppendEffect must not come.
  virtual void set_follows(bool yes) = 0;
  // Keeps so many bytes of its newest records in memory, from now on, or no more (0).
  virtual void KeepBacklog(uint64_t bytes) = 0;
  // Null while none is kept. What has been appended is in it after Kick or Publish.
  virtual Backlog* backlog() = 0;

  // ---- Any thread
  // Writes what has been published, here and now if the disk allows it, or else on the writer thread: written() tells.
  // The calling loop may move to another thread only inside `blocking`, which is called at most once.
  virtual void Write(BlockingSection /*blocking*/) {}
  // Everything before this is on disk by the sync policy's own call (fsync done). Only grows, except that it is 0 until
  // the first sync.
  virtual Lsn durable() const = 0;
  // Everything before this has been given to the operating system: the death of the process cannot lose it.
  virtual Lsn written() const = 0;
  // Bytes appended and not yet written: what MayWrite limits.
  virtual uint64_t pending_bytes() const = 0;

  // For how long the disk has kept a write or sync of this log waiting, in milliseconds; 0: it keeps none.
  virtual int64_t DiskBusyMs() const { return 0; }

  // Asks for a sync of everything before `lsn`, which has been appended, as soon as it has been written, whatever the
  // policy is. Nothing if that is durable, or no sync can make it so.
  virtual void AskSync(Lsn /*lsn*/) {}

  // Changes the sync policy at run time.
  virtual void set_fsync(AppendFsync policy) = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_LOG_LOG_H_
