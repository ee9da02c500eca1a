#include "ops/admin/kubernetes/release.h"

#include <openssl/pem.h>
#include <openssl/rand.h>

#include <algorithm>
#include <memory>

#include "fmt/format.h"
#include "ops/admin/base/identities.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/server_names.h"
#include "ops/admin/base/status_macros.h"
#include "storage/base/file.h"
#include "storage/base/hex.h"
#include "storage/base/text_file.h"
#include "storage/base/utf8.h"
#include "storage/base/wall_clock.h"

namespace skein::admin {
namespace {

constexpr uint64_t kMaxSecretBytes = uint64_t{1} << 20;  // the limit of Kubernetes
constexpr uint64_t kMaxPodsInSet = 10000;

// The names of the first certificate. Empty if there is none.
std::vector<std::string> NamesInPem(const std::string& pem) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> input(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())),
                                                        BIO_free);
  const std::unique_ptr<X509, decltype(&X509_free)> certificate(
      input == nullptr ? nullptr : PEM_read_bio_X509(input.get(), nullptr, nullptr, nullptr), X509_free);
  return certificate == nullptr ? std::vector<std::string>() : NamesOf(certificate.get());
}
constexpr std::chrono::seconds kPodReplyTimeout{10};

// CLUSTER NODES grows with the cluster, so it is used only where CONFIG is not available.
absl::StatusOr<std::string> AskHostName(Connection& connection) {
  ASSIGN_OR_RETURN(const Reply setting, connection.Try({"CONFIG", "GET", "cluster-announce-hostname"}));
  if (!setting.At(1).text.empty()) return setting.At(1).text;
  ASSIGN_OR_RETURN(const Node node, AskIdentity(connection));
  return node.hostname;
}

}  // namespace

absl::StatusOr<std::string> GeneratePassword() {
  unsigned char bytes[32];
  if (RAND_bytes(bytes, sizeof(bytes)) != 1) return absl::InternalError("OpenSSL cannot generate a password");
  return storage::HexOf(bytes);
}

void WarnOfStrayCharacters(const Passwords& passwords, Output& output) {
  const std::string warning = storage::StrayCharacterWarning("the Secret's key 'password'", passwords.current);
  if (!warning.empty()) {
    output.Warn("warning: " + warning +
                ". To remove that, rotate the password, with the present value as 'previous-password'.");
  }
  WarnOfStrayCharacters("the Secret's key 'previous-password'", passwords.previous, output);
}

absl::StatusOr<Release> Release::FromArguments(const Arguments& arguments) {
  Release release;
  release.files = arguments.Value("--files", "/etc/skein");
  release.domain = arguments.Value("--domain");
  ASSIGN_OR_RETURN(const int64_t replicas, arguments.Integer("--replicas", 0, 0, 100));
  release.replicas = static_cast<int>(replicas);
  ASSIGN_OR_RETURN(const int64_t port, arguments.Integer("--port", release.port, 1, 65535));
  release.port = static_cast<uint16_t>(port);
  for (const std::string& text : arguments.Values("--set")) {
    const std::vector<std::string_view> parts = Split(text, "=");
    const std::optional<uint64_t> pods = parts.size() == 2 ? ops::ParseNumber(parts[1], kMaxPodsInSet) : std::nullopt;
    if (!pods.has_value()) return absl::InvalidArgumentError("--set takes NAME=PODS, not " + Quote(text));
    release.sets.push_back({std::string(parts[0]), static_cast<int>(*pods)});
  }
  return release;
}

std::vector<std::string> Release::Pods() const {
  std::vector<std::string> pods;
  for (const StatefulSetSize& set : sets) {
    for (int ordinal = 0; ordinal < set.pods; ++ordinal) pods.push_back(PodName(set.name, ordinal));
  }
  return pods;
}

absl::StatusOr<std::string> Release::ReadFile(std::string_view name) const {
  absl::StatusOr<std::string> text =
      storage::ReadTextFile(storage::JoinPath(files, name), "mounted file", kMaxSecretBytes);
  if (absl::IsNotFound(text.status())) return std::string();
  return text;
}

absl::StatusOr<Passwords> Release::ReadPasswords() const {
  ASSIGN_OR_RETURN(const std::string current, ReadFile("secret/password"));
  ASSIGN_OR_RETURN(const std::string previous, ReadFile("secret/previous-password"));
  return Passwords{storage::ValueOfText(current), storage::ValueOfText(previous)};
}

absl::StatusOr<std::vector<std::string>> Release::AccessWords(bool verify) const {
  ASSIGN_OR_RETURN(const Passwords passwords, ReadPasswords());
  ASSIGN_OR_RETURN(const std::string certificate, ReadFile("tls/tls.crt"));
  std::vector<std::string> words = {"--pass=" + passwords.common()};
  if (certificate.empty()) return words;
  words.insert(words.end(), {"--tls", "--cacert=" + files + "/tls/ca.crt", "--cert=" + files + "/tls/tls.crt",
                             "--key=" + files + "/tls/tls.key"});
  if (!verify) words.emplace_back("--insecure");
  // All pods have this certificate, whatever address they are reached at.
  for (const std::string& name : NamesInPem(certificate)) words.push_back("--tls-name=" + name);
  return words;
}

absl::StatusOr<Access> Release::MakeAccess(bool verify) const {
  ASSIGN_OR_RETURN(const std::vector<std::string> words, AccessWords(verify));
  ASSIGN_OR_RETURN(const Arguments arguments, Arguments::Parse(Command(), words));
  ASSIGN_OR_RETURN(Access access, ReadAccess(arguments));
  access.password_hint = "The release's Secret has no key 'password'.";
  access.timeout = kPodReplyTimeout;
  return access;
}

absl::StatusOr<Reply> Release::Ask(const std::string& pod, const Words& words) const {
  ASSIGN_OR_RETURN(const Access access, MakeAccess());
  if (pod_ips.has_value() && !pod_ips->contains(pod)) return absl::UnavailableError(pod + " is not running");
  const std::string host = AddressOf(pod).host;
  const Address address{pod_ips.has_value() ? pod_ips->at(pod) : host, port};
  ASSIGN_OR_RETURN(const std::unique_ptr<Connection> connection, Connection::Open(address, access));
  // A cached DNS record can lead to a pod of another release that has taken over the IP address.
  ASSIGN_OR_RETURN(const std::string announced, AskHostName(*connection));
  if (announced != host && !announced.starts_with(host + ".")) {
    return absl::UnavailableError(fmt::format("{} leads to another node, whose host name is '{}'", host, announced));
  }
  return connection->Call(words);
}

absl::Status Release::AwaitHealthy(const Access& access, std::chrono::seconds timeout, Output& output) const {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  const std::vector<std::string> pods = Pods();
  std::vector<Address> addresses;
  addresses.reserve(pods.size());
  for (const std::string& pod : pods) addresses.push_back(AddressOf(pod));
  JobLog log(&output);
  while (true) {
    const std::string problem = FindUnhealthy(pods, ReadNodeHealth(addresses, access), replicas > 0);
    if (problem.empty()) return absl::OkStatus();
    if (std::chrono::steady_clock::now() > deadline) {
      return absl::DeadlineExceededError(fmt::format("not healthy after {} s: {}", timeout.count(), problem));
    }
    log.Say("Waiting: " + problem);
    RETURN_IF_ERROR(Sleep(std::chrono::seconds(1)));
  }
}

void JobLog::Say(const std::string& text) {
  if (text != last_) output_->Say(ops::TimeText(storage::WallClock()) + " " + text);
  last_ = text;
}

}  // namespace skein::admin
