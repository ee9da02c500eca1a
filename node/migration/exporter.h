// The source's side of an atomic migration, on the job's thread.
#ifndef SKEIN_NODE_MIGRATION_EXPORTER_H_
#define SKEIN_NODE_MIGRATION_EXPORTER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "node/migration/slot_flow.h"
#include "node/migration/worker.h"

namespace skein::node {

class Exporter {
 public:
  // Both outlive this. The flow is dialled unless it is open.
  Exporter(MigrationWorker* worker, SlotFlow* flow, uint64_t bytes_per_second);

  // Once. OK: the slots are the target's.
  absl::Status Run();

 private:
  absl::Status Transfer();
  absl::Status AnnounceSize();
  // `level`: the highest record level that the target takes.
  absl::Status BeginScans(uint8_t level);
  absl::Status SendKeys();
  absl::Status CatchUp();
  absl::Status HandOver();
  absl::Status AwaitOutcome();
  // Adds what the shard has gathered, and about so many keys more, to the next frame.
  absl::Status Collect(uint32_t shard, size_t keys, bool* scanned = nullptr);
  absl::Status SendChanges();
  absl::Status Flush();
  absl::Status FlushWithHints();
  absl::Status Tell(bus::TransferStep step);
  bool StillGiven() const;

  MigrationWorker& worker_;
  SlotFlow& flow_;
  const uint64_t bytes_per_second_;
  const MigrationJob job_;
  const std::shared_ptr<const storage::SlotSet> slots_;
  std::string body_;     // of the next frame
  bool urgent_ = false;  // likewise
  bool sends_hints_ = false;
  std::string hints_;       // follow that frame
  uint64_t key_bytes_ = 0;  // that the scans have found
  int64_t frozen_ms_ = 0;   // since when; 0: never
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_EXPORTER_H_
