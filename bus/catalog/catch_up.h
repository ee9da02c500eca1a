// Brings a node that is behind up to date, by recent differences or by a whole state in chunks.
#ifndef SKEIN_BUS_CATALOG_CATCH_UP_H_
#define SKEIN_BUS_CATALOG_CATCH_UP_H_

#include <cstdint>
#include <set>
#include <string>

#include "bus/catalog/acceptor.h"
#include "bus/catalog/host.h"
#include "bus/catalog/peers.h"
#include "bus/state/ids.h"

namespace skein::bus::catalog {

class CatchUp {
 public:
  // The pointers must outlive this object.
  CatchUp(Acceptor* acceptor, Peers* peers, Host* host, Random* random)
      : acceptor_(acceptor), peers_(peers), host_(host), random_(random) {}

  // Fetches from this member if it is ahead, unless a fetch is in progress.
  void Consider(const std::string& id, const Peer& peer);
  void OnChunk(const std::string& from, const proto::CatalogMessage::Chunk& chunk);
  void OnFetch(const std::string& from, const Peer& peer, const proto::CatalogMessage::Fetch& fetch);
  // Repeats a fetch that got no answer, and frees what is no longer needed.
  void Tick();
  // Whether this node has asked that member for what follows its present version.
  bool HasAsked(const std::string& id) const { return asked_at_ == acceptor_->state().version && asked_.contains(id); }

 private:
  struct Snapshot {
    Ballot version;
    std::string bytes;
  };

  bool Waiting();
  void Fetch(const std::string& source);

  Acceptor* const acceptor_;
  Peers* const peers_;
  Host* const host_;
  Random* const random_;

  std::string source_;
  Ballot asked_at_;              // the own version when the fetch was sent
  std::set<std::string> asked_;  // the members that have been asked at that version
  int64_t wait_until_ms_ = 0;
  Snapshot incoming_, outgoing_;
  int64_t outgoing_until_ms_ = 0;
};

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_CATCH_UP_H_
