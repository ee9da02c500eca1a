// The directives of TLS, as Redis has them. All may be set at run time: certificates are read again then,
// and connections made from then on use the new ones.
#include "node/config/directives.h"

namespace skein::node {
namespace {

using Type = Directive::Type;
constexpr int64_t kMaxTlsNumber = std::numeric_limits<int32_t>::max();

Directive Row(std::string_view name, Type type, Directive::Field field, std::string_view help, uint32_t flags = 0) {
  return {.name = name, .type = type, .flags = flags, .field = field, .help = help};
}
Directive Number(std::string_view name, Directive::Field field, int64_t min, int64_t max, std::string_view help) {
  return {.name = name, .type = Type::kInteger, .field = field, .min = min, .max = max, .help = help};
}

}  // namespace

namespace internal {

std::vector<Directive> TlsDirectives() {
  constexpr uint32_t kSecret = Directive::kSensitive;
  Directive auth = Row("tls-auth-clients", Type::kEnum, &Config::tls_auth_clients,
                       "Require a client certificate from a trusted CA; optional: verify one only if it is presented.");
  auth.choices = {"no", "yes", "optional"};
  return {
      Number("tls-port", &Config::tls_port, 0, 65535, "TCP port for TLS clients; 0: none."),
      auth,
      Row("tls-cert-file", Type::kString, &Config::tls_cert_file,
          "PEM file with this node's certificate, optionally followed by its chain."),
      Row("tls-key-file", Type::kString, &Config::tls_key_file, "PEM file with the private key of tls-cert-file."),
      Row("tls-key-file-pass", Type::kString, &Config::tls_key_file_pass, "Passphrase of tls-key-file.", kSecret),
      Row("tls-client-cert-file", Type::kString, &Config::tls_client_cert_file,
          "Certificate for outgoing connections; empty: tls-cert-file."),
      Row("tls-client-key-file", Type::kString, &Config::tls_client_key_file, "Private key of tls-client-cert-file."),
      Row("tls-client-key-file-pass", Type::kString, &Config::tls_client_key_file_pass,
          "Passphrase of tls-client-key-file.", kSecret),
      Row("tls-ca-cert-file", Type::kString, &Config::tls_ca_cert_file, "PEM file with the trusted CA certificates."),
      Row("tls-ca-cert-dir", Type::kString, &Config::tls_ca_cert_dir,
          "Directory of trusted CA certificates, named by hash (openssl rehash)."),
      Row("tls-dh-params-file", Type::kString, &Config::tls_dh_params_file,
          "Diffie-Hellman parameters, PEM; empty: chosen to suit the key."),
      Row("tls-protocols", Type::kString, &Config::tls_protocols,
          "Allowed versions, from TLSv1, TLSv1.1, TLSv1.2 and TLSv1.3; empty: the last two."),
      Row("tls-ciphers", Type::kString, &Config::tls_ciphers,
          "Cipher list for TLS 1.2 and earlier, in the syntax of openssl-ciphers(1)."),
      Row("tls-ciphersuites", Type::kString, &Config::tls_ciphersuites, "Cipher suites of TLS 1.3."),
      Row("tls-prefer-server-ciphers", Type::kBool, &Config::tls_prefer_server_ciphers,
          "Choose ciphers by the server's order, not the client's."),
      Row("tls-verify-addresses", Type::kBool, &Config::tls_verify_addresses,
          "If REPLICAOF or MIGRATE is given the IP address of a server outside the cluster, require a certificate for "
          "that address, or with the same names as this node's."),
      Row("tls-session-caching", Type::kBool, &Config::tls_session_caching, "Let clients resume TLS sessions."),
      Number("tls-session-cache-size", &Config::tls_session_cache_size, 0, kMaxTlsNumber,
             "Maximum number of cached TLS 1.2 sessions; 0: no limit."),
      Number("tls-session-cache-timeout", &Config::tls_session_cache_timeout, 0, kMaxTlsNumber,
             "Seconds for which a session can be resumed."),
      Number("tls-auto-reload-interval", &Config::tls_auto_reload_interval, 0, kMaxTlsNumber,
             "Seconds between checks for changed certificate and key files; 0: only CONFIG SET reloads them."),
      Number("tls-handshake-timeout", &Config::tls_handshake_timeout, 1, 3600,
             "Seconds that a client may take for its TLS handshake."),
      Number("cluster-announce-tls-port", &Config::cluster_announce_tls_port, 0, 65535,
             "TLS port announced to other nodes and to clients; 0: tls-port."),
  };
}

}  // namespace internal
}  // namespace skein::node
