// One loop's view of the commit point under `write-commit quorum` (bus/quorum/README.md). The loop's thread.
#ifndef SKEIN_NODE_SHARDS_QUORUM_COMMIT_H_
#define SKEIN_NODE_SHARDS_QUORUM_COMMIT_H_

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "bus/api/topology.h"
#include "node/shards/copy_board.h"
#include "storage/base/types.h"

namespace skein::node {

class QuorumCommit {
 public:
  // `board` must outlive this.
  explicit QuorumCommit(CopyBoard* board) : board_(board) {}

  // Whether replies that wait now can never be confirmed under `next`.
  bool Deposes(const bus::Topology& next) const;
  void Apply(const bus::Topology& topology, uint32_t shards);

  // This node is the primary of a governed group, whether or not it is still elected.
  bool governs() const { return governs_; }
  // It has been replaced, or waits to be elected.
  bool deposed() const { return deposed_; }
  size_t awaited() const { return awaited_.size(); }

  // The LSN, at most `local`, up to which every awaited copy has synced the log.
  storage::Lsn Confirmed(uint32_t shard, storage::Lsn local) const;
  // The probe that a reply must wait for if its command has just run and written nothing; 0: none.
  uint64_t RequestProbe() {
    if (awaited_.empty()) return 0;
    probe_wanted_ = true;
    return board_->last_probe() + 1;
  }
  // Whether one must be sent.
  bool probe_wanted() const { return probe_wanted_; }
  bool TakeProbeRequest() { return std::exchange(probe_wanted_, false); }
  // The highest probe that every awaited copy has answered.
  uint64_t AnsweredProbe() const;

 private:
  CopyBoard* const board_;
  std::vector<std::shared_ptr<CopyProgress>> awaited_;
  uint64_t term_ = 0;
  bool governed_ = false, governs_ = false, deposed_ = false, probe_wanted_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_QUORUM_COMMIT_H_
