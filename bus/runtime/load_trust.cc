#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "bus/runtime/bus.h"
#include "storage/base/text_file.h"

namespace skein::bus {
namespace {

constexpr size_t kMaxFileBytes = kMaxSecrets * (kMaxSecretBytes + 2);

}  // namespace

absl::StatusOr<std::vector<std::string>> ReadSecretFile(const std::string& path) {
  const absl::StatusOr<std::string> text = storage::ReadTextFile(path, "cluster-secret-file", kMaxFileBytes);
  if (!text.ok()) return absl::InvalidArgumentError(text.status().message());
  std::vector<std::string> secrets;
  for (const std::string_view view : storage::SplitLines(*text)) {
    std::string line(view);
    absl::StripAsciiWhitespace(&line);
    if (!line.empty()) secrets.push_back(std::move(line));
  }
  if (secrets.empty()) {
    return absl::InvalidArgumentError(absl::StrCat("'cluster-secret-file ", path, "': the file contains no secret"));
  }
  return secrets;
}

absl::StatusOr<SecretsPtr> LoadSecrets(const BusOptions& options) {
  std::vector<std::string> words = options.secrets;
  std::string where = "'cluster-secret'";
  if (!options.secret_file.empty()) {
    if (!words.empty())
      return absl::InvalidArgumentError("'cluster-secret' and 'cluster-secret-file': set one of them");
    absl::StatusOr<std::vector<std::string>> read = ReadSecretFile(options.secret_file);
    if (!read.ok()) return read.status();
    words = *std::move(read);
    where = absl::StrCat("'cluster-secret-file ", options.secret_file, "'");
  }
  absl::StatusOr<SecretsPtr> secrets = Secrets::Create(words);
  if (!secrets.ok()) return absl::InvalidArgumentError(absl::StrCat(where, ": ", secrets.status().message()));
  return secrets;
}

absl::StatusOr<BusTrust> LoadTrust(const BusOptions& options) {
  BusTrust trust;
  absl::StatusOr<SecretsPtr> secrets = LoadSecrets(options);
  if (!secrets.ok()) return secrets.status();
  trust.secrets = *std::move(secrets);
  if (options.tls_cluster) {
    absl::StatusOr<TlsContextPtr> tls = TlsContext::Create(options.tls);
    if (!tls.ok()) return absl::InvalidArgumentError(absl::StrCat("'tls-cluster yes': ", tls.status().message()));
    trust.tls = *std::move(tls);
  }
  return trust;
}

}  // namespace skein::bus
