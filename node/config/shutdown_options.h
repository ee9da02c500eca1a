// The options of a shutdown, from the SHUTDOWN command or from shutdown-on-sigterm and shutdown-on-sigint.
#ifndef SKEIN_NODE_CONFIG_SHUTDOWN_OPTIONS_H_
#define SKEIN_NODE_CONFIG_SHUTDOWN_OPTIONS_H_

#include <string>
#include <string_view>

namespace skein::node {

struct ShutdownOptions {
  bool save = false, nosave = false;  // neither: save if there are save points
  bool now = false;                   // without a coordinated failover, unless `failover` is set
  bool force = false;                 // stop even if data would be lost, or `safe` forbids it
  bool safe = false;                  // refuse to stop while the node is a primary with slots
  bool failover = false;

  // Sets the option with this name, in any case. False if there is none.
  bool Set(std::string_view name);
  // The names of the options that are set, or "default".
  std::string Text() const;
  bool operator==(const ShutdownOptions&) const = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CONFIG_SHUTDOWN_OPTIONS_H_
