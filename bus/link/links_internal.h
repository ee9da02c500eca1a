// What the files that implement Links share, and nobody else.
//
//   links.cc          sending, ending
//   links_jobs.cc     reading and writing, by this thread or by workers
//   links_connect.cc  accepting, dialling
//   links_trust.cc    the handshake: Hellos, proofs, TLS; secrets and certificates that change
//   links_turns.cc    when TLS handshakes begin
//   links_renewal.cc  moving a link to a connection with new certificates
#ifndef SKEIN_BUS_LINK_LINKS_INTERNAL_H_
#define SKEIN_BUS_LINK_LINKS_INTERNAL_H_

#include <uv.h>

#include "bus/link/links.h"

namespace skein::bus {

struct LinkWatch {
  uv_poll_t poll{};
  Links* links = nullptr;
  Link* link = nullptr;
};

struct Links::Handles {
  uv_prepare_t prepare{};  // before each poll: writes, and links whose turn it is
  uv_idle_t idle{};        // active while links wait for their turn, so that the poll does not block
  uv_timer_t turn{};       // ends the poll when the next handshake may begin
  uv_async_t completed{};  // a worker has given a job back
};

struct Links::Listener {
  Fd fd;
  uv_poll_t* poll = nullptr;  // freed by its close callback
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_LINK_LINKS_INTERNAL_H_
