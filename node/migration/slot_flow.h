// The connection between the two primaries of an atomic migration: its handshake and frames (PROTOCOL.md). Calls block,
// subject to the worker's timeout and cancellation.
#ifndef SKEIN_NODE_MIGRATION_SLOT_FLOW_H_
#define SKEIN_NODE_MIGRATION_SLOT_FLOW_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bus/trust/trust.h"
#include "node/migration/slot_migrations.h"
#include "node/migration/target_link.h"
#include "node/migration/worker.h"

namespace skein::node {

class SlotFlow {
 public:
  enum class Frame : uint32_t {
    kOk = 1,
    kError,
    kProof,
    kBegin,
    kFunctions,
    kEffects,
    kSync,
    kPrepare,
    kLast,
    kEnd,
    kUrgentEffects,
    kUseHints,
    kSize,
    kKeys
  };
  // Flags in the second byte of the reply to kBegin.
  static constexpr char kWantsUseHints = 1, kWantsSize = 2;

  // `worker` outlives this.
  explicit SlotFlow(MigrationWorker* worker) : worker_(worker) {}

  // Call one of these first.
  absl::Status Dial(const SlotFlowRequest& request);
  // The other node must prove one of `secrets`, unless that is null.
  absl::Status Accept(std::unique_ptr<FlowChannel> channel, const SlotFlowRequest& request,
                      const bus::Secrets* secrets);
  bool open() const { return open_; }

  absl::Status Send(Frame type, std::string_view payload = {});
  // If the peer sends a kError frame, these return its error as the status.
  absl::Status Receive(Frame* type, std::string* payload);
  absl::Status Expect(Frame type, std::string* payload = nullptr);
  // Sends, and waits for kOk.
  absl::Status Ask(Frame type, std::string_view payload = {});
  // The payload of kSize. DataLoss if it is malformed.
  static std::string EncodeSize(uint64_t bytes) { return std::to_string(bytes); }
  static absl::StatusOr<uint64_t> DecodeSize(std::string_view payload);

  // Sends the reason to the peer, with a short timeout, and closes the connection.
  void Abort(std::string_view why);

 private:
  absl::Status Write(Frame type, std::string_view payload, Patience patience);
  absl::StatusOr<std::string> SendCommand(std::string_view encoded);

  MigrationWorker* const worker_;
  TargetLink link_;
  bool open_ = false;  // the peer is authenticated, and no frame is partly sent
};

}  // namespace skein::node

#endif  // SKEIN_NODE_MIGRATION_SLOT_FLOW_H_
