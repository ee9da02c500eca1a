// The part of Links that the streams use, as an interface so that tests can run them in virtual time. Used only on the
// bus thread.
#ifndef SKEIN_BUS_PUBSUB_STREAM_LINKS_H_
#define SKEIN_BUS_PUBSUB_STREAM_LINKS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "bus/link/links.h"

namespace skein::bus {

// The methods are those of Links.
class StreamLinks {
 public:
  virtual ~StreamLinks() = default;
  virtual void Dial(LinkId link, const std::string& ip, uint16_t port) = 0;
  virtual void Send(LinkId link, const MessagePtr& message) = 0;
  virtual size_t Unsent(LinkId link) const = 0;
};

// What the Relay needs in addition.
class RelayLinks : public StreamLinks {
 public:
  virtual void Close(LinkId link, const char* reason) = 0;
  virtual std::string PeerOf(LinkId link) const = 0;
};

class SocketStreamLinks final : public RelayLinks {
 public:
  // `links` must outlive this.
  explicit SocketStreamLinks(Links* links) : links_(links) {}

  void Dial(LinkId link, const std::string& ip, uint16_t port) override { links_->Dial(link, ip, port); }
  void Send(LinkId link, const MessagePtr& message) override { links_->Send(link, message); }
  size_t Unsent(LinkId link) const override { return links_->Unsent(link); }
  void Close(LinkId link, const char* reason) override { links_->Close(link, reason); }
  std::string PeerOf(LinkId link) const override { return links_->PeerOf(link); }

 private:
  Links* const links_;
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_STREAM_LINKS_H_
