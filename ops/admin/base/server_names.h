// Which names a server's TLS certificate may have. A certificate from a trusted CA proves nothing without this check,
// because the CA may have signed for anybody.
#ifndef SKEIN_OPS_ADMIN_BASE_SERVER_NAMES_H_
#define SKEIN_OPS_ADMIN_BASE_SERVER_NAMES_H_

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "ops/admin/base/access.h"
#include "ops/admin/base/cluster_map.h"
#include "storage/base/mutex.h"

struct x509_st;

namespace skein::admin {

// A certificate is accepted for an address if it has one of these names:
//   * the host of the address,
//   * the host name that the cluster map gives for the address,
//   * a name that the user has allowed with an option, or
//   * the host of an entry that has been verified, because the nodes of a cluster often share one certificate.
// Thread-safe.
class ServerNames {
 public:
  // "*" in `allowed` accepts every name. `option` is the option that adds to that list.
  ServerNames(std::vector<std::string> allowed, std::string option)
      : option_(std::move(option)), allowed_(std::move(allowed)) {}

  // Replaces the host names of the members. The map must come from a server that has passed Check.
  void ExpectCluster(const ClusterMap& map);
  // `is_entry` means that no cluster map has led to the address. The error is a message for the user.
  absl::Status Check(x509_st* certificate, const Address& address, bool is_entry);

 private:
  const std::string option_;
  const std::vector<std::string> allowed_;
  storage::Mutex mutex_;
  std::vector<std::string> entries_ ABSL_GUARDED_BY(mutex_);
  std::multimap<Address, std::string> host_names_ ABSL_GUARDED_BY(mutex_);
};

// The error for a server that has failed Check, and whether an error is one.
absl::Status Untrusted(const Address& address, const absl::Status& why);
bool IsUntrusted(const absl::Status& error);

// Whether the host is not an IP address.
bool IsHostName(const std::string& host);
// The certificate's DNS names and IP addresses, and its common name if it has no DNS name.
std::vector<std::string> NamesOf(x509_st* certificate);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_SERVER_NAMES_H_
