// A Helm release as seen from one of its pods: its StatefulSets, its mounted Secrets and the health of its nodes.
#ifndef SKEIN_OPS_ADMIN_KUBERNETES_RELEASE_H_
#define SKEIN_OPS_ADMIN_KUBERNETES_RELEASE_H_

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ops/admin/base/connection.h"
#include "ops/admin/base/output.h"
#include "ops/admin/rolling.h"

namespace skein::admin {

struct StatefulSetSize {
  std::string name;
  int pods = 0;
};

inline std::string PodName(const std::string& set, int ordinal) { return set + "-" + std::to_string(ordinal); }

struct Passwords {
  std::string current;
  std::string previous;  // empty except during a rotation

  // Returns the password that every node accepts, whether or not the changed Secret has reached that node.
  const std::string& common() const { return previous.empty() ? current : previous; }
  bool operator==(const Passwords&) const = default;
};

// 256 random bits, in hexadecimal.
absl::StatusOr<std::string> GeneratePassword();

// Warns of characters that an editor may have added. They stay part of the password, since clients may be sending them.
void WarnOfStrayCharacters(const Passwords& passwords, Output& output);

// Files are read on every call, because the kubelet replaces them.
struct Release {
  std::string files;   // the folder that contains secret/ and, optionally, tls/ and users/
  std::string domain;  // of the headless Service
  std::vector<StatefulSetSize> sets;
  int replicas = 0;  // of each primary
  uint16_t port = 6379;
  // The IP address of each pod that has one, if the Kubernetes API has been asked. Otherwise pods are found by DNS.
  std::optional<std::map<std::string, std::string>> pod_ips;

  static absl::StatusOr<Release> FromArguments(const Arguments& arguments);

  Address AddressOf(const std::string& pod) const { return {pod + "." + domain, port}; }
  std::vector<std::string> Pods() const;

  // The content of a mounted file, such as "secret/password". Empty if it does not exist.
  absl::StatusOr<std::string> ReadFile(std::string_view name) const;
  absl::StatusOr<Passwords> ReadPasswords() const;
  // The options of skein-admin for the common password and TLS. Unless `verify`, any server certificate is accepted.
  absl::StatusOr<std::vector<std::string>> AccessWords(bool verify = true) const;
  absl::StatusOr<Access> MakeAccess(bool verify = true) const;

  // Sends one command on a new connection, after checking that the node announces the pod's host name. The command's
  // errors are those of Connection::Call.
  absl::StatusOr<Reply> Ask(const std::string& pod, const Words& words) const;
  // Waits until FindUnhealthy finds nothing among all pods.
  absl::Status AwaitHealthy(const Access& access, std::chrono::seconds timeout, Output& output) const;
};

// The log of a Job that polls: prints a text with the time, unless it repeats the last one.
class JobLog {
 public:
  explicit JobLog(Output* output) : output_(output) {}
  void Say(const std::string& text);

 private:
  Output* const output_;
  std::string last_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_KUBERNETES_RELEASE_H_
