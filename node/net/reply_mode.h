// The effect of CLIENT REPLY OFF and SKIP on a command's reply.
#ifndef SKEIN_NODE_NET_REPLY_MODE_H_
#define SKEIN_NODE_NET_REPLY_MODE_H_

#include <cstddef>

#include "node/api/session.h"
#include "node/net/client_session.h"

namespace skein::node {

// Call it once for each command, when its reply is complete. Discards the reply, which begins at `start` in
// s.replies(), if the client does not want it. `before` is the mode in which the command began.
inline void ApplyReplyMode(ClientSession& s, ClientReplyMode before, size_t start) {
  ClientReplyMode& now = s.st.reply_mode;
  const bool skipped = before == ClientReplyMode::kSkipThis && now == before;
  if (skipped || now == ClientReplyMode::kOff) s.replies()->Truncate(start);
  if (skipped) now = ClientReplyMode::kOn;
  if (now == ClientReplyMode::kSkipNext) now = ClientReplyMode::kSkipThis;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_REPLY_MODE_H_
