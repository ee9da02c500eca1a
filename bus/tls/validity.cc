#include "bus/tls/validity.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <algorithm>
#include <ctime>
#include <memory>

#include "absl/strings/str_cat.h"
#include "bus/tls/context.h"

namespace skein::bus {
namespace {

struct BioDeleter {
  void operator()(BIO* bio) const { BIO_free(bio); }
};
struct CertificateFree {
  void operator()(X509* certificate) const { X509_free(certificate); }
};

std::string Date(const ASN1_TIME* time) {
  const std::unique_ptr<BIO, BioDeleter> text(BIO_new(BIO_s_mem()));
  char* data = nullptr;
  if (text == nullptr || ASN1_TIME_print(text.get(), time) != 1) return "an unreadable date";
  const long size = BIO_get_mem_data(text.get(), &data);
  return std::string(data, static_cast<size_t>(size));
}

// What is wrong with the time of a certificate; empty: nothing.
std::string Complaint(const X509* certificate) {
  if (X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0) {
    return absl::StrCat("expired on ", Date(X509_get0_notAfter(certificate)));
  }
  if (X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0) {
    return absl::StrCat("is not valid before ", Date(X509_get0_notBefore(certificate)));
  }
  return "";
}

// A file of a node begins with its certificate, and others of the chain follow; of authorities any will do.
void Look(const char* directive, const std::string& file, bool any, std::vector<std::string>* out) {
  if (file.empty()) return;
  const std::unique_ptr<BIO, BioDeleter> bio(BIO_new_file(file.c_str(), "r"));
  std::string complaint;
  while (bio != nullptr) {
    const std::unique_ptr<X509, CertificateFree> one(PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr));
    if (one == nullptr) break;
    const std::string said = Complaint(one.get());
    if (said.empty()) {
      complaint.clear();
      break;
    }
    if (complaint.empty()) complaint = said;
    if (!any) break;
  }
  ERR_clear_error();  // the end of the file is one to OpenSSL
  if (!complaint.empty()) out->push_back(absl::StrCat("'", directive, " ", file, "': the certificate ", complaint));
}

int64_t NotAfter(const X509* certificate) {
  std::tm time{};
  return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &time) == 1 ? timegm(&time) : INT64_MAX;
}

int64_t ChainNotAfter(SSL_CTX* context) {
  int64_t first = NotAfter(SSL_CTX_get0_certificate(context));
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, &chain);
  for (int i = 0; i < sk_X509_num(chain); ++i) first = std::min(first, NotAfter(sk_X509_value(chain, i)));
  return first;
}

int64_t AuthoritiesNotAfter(SSL_CTX* context) {
  STACK_OF(X509)* const all = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
  int64_t last = sk_X509_num(all) > 0 ? 0 : INT64_MAX;
  for (int i = 0; i < sk_X509_num(all); ++i) last = std::max(last, NotAfter(sk_X509_value(all, i)));
  sk_X509_pop_free(all, X509_free);
  return last;
}

std::string OwnComplaint(SSL_CTX* context) { return Complaint(SSL_CTX_get0_certificate(context)); }

std::string ChainComplaint(SSL_CTX* context) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, &chain);
  std::string complaint = OwnComplaint(context);
  for (int i = 0; i < sk_X509_num(chain) && complaint.empty(); ++i) complaint = Complaint(sk_X509_value(chain, i));
  return complaint;
}

std::string AuthoritiesComplaint(SSL_CTX* context) {
  STACK_OF(X509)* const all = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
  std::string complaint;
  for (int i = 0; i < sk_X509_num(all) && (i == 0 || !complaint.empty()); ++i) {
    complaint = Complaint(sk_X509_value(all, i));
  }
  sk_X509_pop_free(all, X509_free);
  return complaint;
}

}  // namespace

absl::Status CheckReplacement(const TlsContext& current, const TlsContext& next) {
  const struct {
    const char* what;
    SSL_CTX* (TlsContextImpl::*side)() const;
    std::string (*complaint)(SSL_CTX*);
  } checks[] = {
      {"the certificate in tls-cert-file", &TlsContextImpl::server, OwnComplaint},
      {"the certificate in tls-client-cert-file", &TlsContextImpl::client, OwnComplaint},
      {"an intermediate certificate in tls-cert-file", &TlsContextImpl::server, ChainComplaint},
      {"an intermediate certificate in tls-client-cert-file", &TlsContextImpl::client, ChainComplaint},
      {"the authority in tls-ca-cert-file", &TlsContextImpl::server, AuthoritiesComplaint},
  };
  for (const auto& check : checks) {
    const auto complaint = [&](const TlsContext& context) {
      return check.complaint((static_cast<const TlsContextImpl&>(context).*check.side)());
    };
    if (const std::string why = complaint(next); !why.empty() && complaint(current).empty()) {
      return absl::FailedPreconditionError(absl::StrCat(
          check.what, " ", why, ", so it does not replace a valid one; check the file and the system clock"));
    }
  }
  return absl::OkStatus();
}

CertificateExpiry FirstExpiry(const TlsContext& context) {
  const auto& loaded = static_cast<const TlsContextImpl&>(context);
  const CertificateExpiry all[] = {{"tls-cert-file", ChainNotAfter(loaded.server())},
                                   {"tls-client-cert-file", ChainNotAfter(loaded.client())},
                                   {"tls-ca-cert-file", AuthoritiesNotAfter(loaded.server())}};
  return std::ranges::min(all, {}, &CertificateExpiry::unix_seconds);
}

std::vector<std::string> CertificatesOutOfTime(const TlsOptions& o) {
  std::vector<std::string> out;
  Look("tls-cert-file", o.cert_file, false, &out);
  Look("tls-client-cert-file", o.client_cert_file, false, &out);
  Look("tls-ca-cert-file", o.ca_cert_file, true, &out);
  return out;
}

}  // namespace skein::bus
