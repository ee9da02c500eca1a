// The read-only web console: a page that shows the cluster live, and the JSON documents behind it.
//
//   /                    the page, from node/http/console/
//   /cluster.json        the topology as this node sees it, and the status of each member
//   /history.json        the last hour of every member's load
//   /history/ID.json     the last day of one member's load, or of the whole cluster's with the ID `cluster`
//   /nodes/ID.json       one member, with its slow log and events
//   /query               keys, values and clients of one member (README.md)
#ifndef SKEIN_NODE_HTTP_CONSOLE_H_
#define SKEIN_NODE_HTTP_CONSOLE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "bus/api/topology.h"
#include "bus/timeline/entry.h"
#include "node/http/data_query.h"
#include "node/http/history_store.h"
#include "node/http/load_history.h"
#include "node/http/member_status_cache.h"

namespace skein::node {

// Who may see the console.
struct ConsoleAccess {
  enum class Login : uint8_t { kRejected, kNotPermitted, kAccepted };

  bool open = true;  // nobody is asked for a password
  bool protected_mode = false;
  std::function<Login(std::string_view user, std::string_view password)> log_in = nullptr;
  // Returns PermissionDenied, with a message for the reader, unless this login may query data.
  std::function<absl::StatusOr<ConsoleUser>(std::string_view user, std::string_view password, bool local)> data_user =
      nullptr;
  // Whether a word is the original name of a command. A name from rename-command may be a secret.
  std::function<bool(std::string_view word)> is_command = nullptr;
};

struct ConsoleSources {
  std::function<bus::TopologyPtr()> cluster;  // never null; a standalone node lists only itself
  MemberStatusCache::Inquire inquire;
  std::function<ConsoleAccess()> access;
  std::function<bus::timeline::Entries()> events = [] { return bus::timeline::Entries(); };  // newest first
  std::function<uint32_t()> databases = [] { return 1U; };  // how many there are, apart from whole ones
};

class Console {
 public:
  struct Page {
    const char* type;
    std::string body;
  };

  // `wake` is called on any thread when the result of Settled may have changed.
  Console(ConsoleSources sources, const std::function<void()>& wake);

  // Restores the history from this file, and saves it there from now on.
  absl::Status OpenHistory(const std::string& path) { return history_.Open(path); }
  // Samples the load history. Call it after each `wake`, and at least once a second.
  void Tick();

  // Whether the path is one of the console's.
  static bool Has(std::string_view path);
  // Whether the path is a file of the page. These are the same on all nodes, and include the login form.
  static bool IsFile(std::string_view path);
  // Applies the same rules as for clients: the credentials must be valid for AUTH, and in protected mode without a
  // password the request must be local. `authorization` is the HTTP Basic header, or null.
  enum class Entry : uint8_t { kOpen, kWantsPassword, kNotPermitted, kProtected };
  Entry Admit(const char* authorization, bool local) const;
  // The user as whom the data queries of an admitted request run.
  absl::StatusOr<ConsoleUser> DataUser(const char* authorization, bool local) const;
  // Whether a Host header (null: none) is localhost or an IP address. Any other name may belong to a web site that
  // points it at this machine to read the console through a local browser (DNS rebinding).
  static bool IsDirectHost(const char* header);
  // Requests the member statuses that the path needs. Returns true when no more responses are expected.
  bool Settled(std::string_view path);
  // Renders the page from the statuses received so far. Returns nullopt for an unknown page or node. `reader` is the
  // result of DataUser. If it is null, the page contains nothing that clients have sent.
  std::optional<Page> Get(std::string_view path, const char* authorization = nullptr,
                          const ConsoleUser* reader = nullptr) const;

 private:
  const ConsoleSources sources_;
  MemberStatusCache brief_, detailed_;
  LoadHistory sampler_;
  HistoryStore history_;
  int64_t refresh_until_ms_ = 0;  // A large cluster takes longer to answer than a request waits.
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_CONSOLE_H_
