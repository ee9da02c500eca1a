#include "bus/tls/peer_use.h"

#include <openssl/err.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <memory>

#include "absl/strings/str_cat.h"
#include "bus/tls/context.h"

namespace skein::bus {

CertificateFaults FaultsForPeers(const TlsContext& context, bool as_client) {
  const auto& loaded = static_cast<const TlsContextImpl&>(context);
  SSL_CTX* const side = as_client ? loaded.client() : loaded.server();
  X509* const certificate = SSL_CTX_get0_certificate(side);
  const int purpose = as_client ? X509_PURPOSE_SSL_CLIENT : X509_PURPOSE_SSL_SERVER;
  CertificateFaults faults;
  if (X509_check_purpose(certificate, purpose, 0) == 0) {
    faults.usage = absl::StrCat("is not valid for a TLS ", as_client ? "client" : "server",
                                "; issue it with extendedKeyUsage=serverAuth,clientAuth and keyUsage=digitalSignature");
  }
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(side, &chain);
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check(X509_STORE_CTX_new(),
                                                                              X509_STORE_CTX_free);
  if (check != nullptr && X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(side), certificate, chain) == 1) {
    X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
    // An intermediate certificate can restrict the usage too.
    if (faults.usage.empty()) X509_STORE_CTX_set_purpose(check.get(), purpose);
    if (X509_verify_cert(check.get()) == 0) {
      faults.trust = absl::StrCat("cannot be verified with this node's CAs (",
                                  X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get())),
                                  "); check its chain, and that tls-ca-cert-file has its CA on every node");
    }
  }
  ERR_clear_error();
  return faults;
}

}  // namespace skein::bus
