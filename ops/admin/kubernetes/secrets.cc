// skein-admin kubernetes secrets and reload: turn the mounted Secrets into files that the node reads at startup, and
// apply changes to the running node.
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <memory>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/manifest.h"
#include "ops/admin/kubernetes/actions.h"
#include "storage/base/file.h"

namespace skein::admin {
namespace {

// Its password lasts as long as the pod, so no change of a Secret can lock it out.
constexpr std::string_view kReloadUser = "skein-reload";
constexpr uint64_t kMaxGeneratedBytes = uint64_t{2} << 20;

struct PodSecrets {
  std::string acl_file;
  std::string masterauth;
  std::string cluster_secret;

  bool operator==(const PodSecrets&) const = default;
};

std::string PasswordRule(const std::string& password) { return " #" + Sha256().Add(password).Finish(); }

bool HasRootCertificate(const std::string& pem) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> input(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())),
                                                        BIO_free);
  bool found = false;
  while (input != nullptr && !found) {
    const std::unique_ptr<X509, decltype(&X509_free)> certificate(
        PEM_read_bio_X509(input.get(), nullptr, nullptr, nullptr), X509_free);
    if (certificate == nullptr) break;
    found = (X509_get_extension_flags(certificate.get()) & EXFLAG_SS) != 0;
  }
  ERR_clear_error();
  return found;
}

// The chart mounts the certificate chain as ca.crt if the Secret lacks that key.
absl::Status CheckMountedAuthority(const Release& release) {
  ASSIGN_OR_RETURN(const std::string chain, release.ReadFile("tls/tls.crt"));
  ASSIGN_OR_RETURN(const std::string authority, release.ReadFile("tls/ca.crt"));
  if (chain.empty() || (!authority.empty() && (authority != chain || HasRootCertificate(chain))))
    return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the TLS Secret's key 'ca.crt' is missing or empty, so the nodes cannot verify each other. Add the root "
      "certificate under that key, or set the chart's value tls.ca to a Secret or ConfigMap that has it");
}

class SecretFiles {
 public:
  SecretFiles(const Release* release, const Arguments& arguments)
      : release_(release), folder_(arguments.Value("--folder", "/run/skein")) {}

  // Creates the password of kReloadUser on the first call in a pod.
  absl::StatusOr<std::string> OwnPassword() const {
    absl::StatusOr<std::string> stored = fs_.ReadFile(folder_ + "/password", kMaxGeneratedBytes);
    if (!absl::IsNotFound(stored.status())) return stored;
    ASSIGN_OR_RETURN(std::string password, GeneratePassword());
    RETURN_IF_ERROR(fs_.ReplaceFile(folder_ + "/password", password));
    return password;
  }

  absl::StatusOr<PodSecrets> Read() const {
    ASSIGN_OR_RETURN(const Passwords passwords, release_->ReadPasswords());
    if (passwords.current.empty())
      return absl::FailedPreconditionError("the Secret's key 'password' is missing or empty");
    ASSIGN_OR_RETURN(const std::string own, OwnPassword());
    PodSecrets secrets;
    secrets.masterauth = passwords.common();
    ASSIGN_OR_RETURN(secrets.cluster_secret, release_->ReadFile("secret/cluster-secret"));
    // The Secret's users come first, so that the node's errors have their line numbers.
    ASSIGN_OR_RETURN(secrets.acl_file, release_->ReadFile("users/users.acl"));
    secrets.acl_file +=
        fmt::format("\nuser default on{}{} ~* &* +@all\nuser {} on{} +acl|load +config|set +cluster|shared-state\n",
                    PasswordRule(passwords.current), passwords.previous.empty() ? "" : PasswordRule(passwords.previous),
                    kReloadUser, PasswordRule(own));
    return secrets;
  }

  absl::Status Write(const PodSecrets& secrets) const {
    RETURN_IF_ERROR(fs_.ReplaceFile(acl_path(), secrets.acl_file));
    return fs_.ReplaceFile(folder_ + "/auth.conf", "masterauth " + Quote(secrets.masterauth) + "\n");
  }

  absl::Status Apply(const PodSecrets& secrets) const {
    // The node may not have loaded a renewed certificate yet, and this is the loopback interface.
    ASSIGN_OR_RETURN(Access access, release_->MakeAccess(/*verify=*/false));
    access.user = kReloadUser;
    ASSIGN_OR_RETURN(access.password, OwnPassword());
    const auto connection = Connection::Open({"127.0.0.1", release_->port}, access);
    // The node may be down because of the files that it has.
    if (IsConnectionRefused(connection.status())) RETURN_IF_ERROR(Write(secrets));
    RETURN_IF_ERROR(connection.status());

    ASSIGN_OR_RETURN(const std::string loaded, fs_.ReadFile(acl_path(), kMaxGeneratedBytes));
    RETURN_IF_ERROR(fs_.ReplaceFile(acl_path(), secrets.acl_file));
    // Without shared state, this is ACL LOAD. With it, a pod that restarts leaves the users of ACL SETUSER alone.
    if (absl::Status status = (*connection)->Call({"CLUSTER", "SHARED-STATE", "MERGE-ACLFILE"}).status();
        !status.ok()) {
      RETURN_IF_ERROR(fs_.ReplaceFile(acl_path(), loaded));  // so that the node can still restart
      return status;
    }
    RETURN_IF_ERROR(Write(secrets));
    RETURN_IF_ERROR((*connection)->Call({"CONFIG", "SET", "masterauth", secrets.masterauth}).status());
    const std::string cluster_secret_path = release_->files + "/secret/cluster-secret";
    return (*connection)->Call({"CONFIG", "SET", "cluster-secret-file", cluster_secret_path}).status();
  }

 private:
  std::string acl_path() const { return folder_ + "/users.acl"; }

  storage::FileSystem& fs_ = *storage::RealFileSystem();
  const Release* const release_;
  const std::string folder_;
};

}  // namespace

absl::Status WritePodSecrets(const Release& release, const Arguments& arguments, Output& /*output*/) {
  const SecretFiles files(&release, arguments);
  ASSIGN_OR_RETURN(const PodSecrets secrets, files.Read());
  RETURN_IF_ERROR(CheckMountedAuthority(release));
  return files.Write(secrets);
}

absl::Status WatchPodSecrets(const Release& release, const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(const int64_t interval, arguments.Integer("--interval", 10, 1, 3600));
  const SecretFiles files(&release, arguments);
  JobLog log(&output);
  PodSecrets applied;
  Passwords checked = release.ReadPasswords().value_or(Passwords());  // as at the start of every action
  DeferInterrupts();
  do {
    if (const absl::StatusOr<Passwords> passwords = release.ReadPasswords(); passwords.ok() && *passwords != checked) {
      checked = *passwords;
      WarnOfStrayCharacters(checked, output);
    }
    const absl::StatusOr<PodSecrets> secrets = files.Read();
    if (secrets.ok() && *secrets == applied) continue;
    const absl::Status status = secrets.ok() ? files.Apply(*secrets) : secrets.status();
    applied = status.ok() ? *secrets : PodSecrets();
    if (status.ok()) {
      output.Say("The node uses the current Secrets.");
    } else {
      log.Say("Cannot apply the Secrets yet: " + Message(status));
    }
  } while (Sleep(std::chrono::seconds(interval)).ok());
  return absl::OkStatus();
}

}  // namespace skein::admin
