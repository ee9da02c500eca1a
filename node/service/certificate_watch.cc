#include "node/service/certificate_watch.h"

#include <glog/logging.h>
#include <sys/stat.h>

#include <utility>

#include "node/config/check.h"
#include "node/config/start.h"
#include "node/config/text.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

// Follows symbolic links, which is how Kubernetes replaces a secret. The times of the CA directory change when an entry
// is added, removed or replaced.
std::string FileVersions(const Config& config) {
  const bus::TlsOptions o = TlsOptionsOf(config);
  std::string versions;
  for (const std::string& path : {o.cert_file, o.key_file, o.client_cert_file, o.client_key_file, o.ca_cert_file,
                                  o.ca_cert_dir, o.dh_params_file}) {
    if (struct stat info; !path.empty() && stat(path.c_str(), &info) == 0) {
      Append(&versions, info.st_ino, " ", info.st_size, " ", info.st_ctim.tv_sec, ".", info.st_ctim.tv_nsec);
    }
    versions += ';';
  }
  return versions;
}

}  // namespace

CertificateWatch::CertificateWatch(const Config& config) : loaded_(FileVersions(config)), checked_ms_(ReadMonoMs()) {}

void CertificateWatch::Check(const Config& config, absl::FunctionRef<absl::Status()> reload) {
  const int64_t now = ReadMonoMs(), interval_ms = int64_t{config.tls_auto_reload_interval} * 1000;
  if (interval_ms == 0 || !TlsInUse(config) || now - checked_ms_ < interval_ms) return;
  checked_ms_ = now;
  std::string versions = FileVersions(config);
  if (versions == loaded_) return;
  if (const absl::Status status = reload(); !status.ok()) {
    LOG(WARNING) << "the TLS files have changed but cannot be loaded; the previous ones stay in use: "
                 << status.message();
    return;
  }
  LOG(INFO) << "reloaded the TLS certificates";
  loaded_ = std::move(versions);
}

}  // namespace skein::node
