#include "bus/tls/validity.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "bus/tls/test_certificates.h"

namespace skein::bus {
namespace {

constexpr int64_t kDay = 86400;

TEST(Validity, NamesWhatIsNotValidNow) {
  const TestFolder folder;
  const TestAuthority authority("authority");
  const auto file = [&](const char* name, int64_t from_s, int64_t until_s) {
    return folder.Write(name, authority.Issue({.common_name = name, .from_s = from_s, .until_s = until_s}).cert);
  };
  TlsOptions o;
  EXPECT_EQ(CertificatesOutOfTime(o), std::vector<std::string>());
  o.cert_file = file("good", -kDay, kDay);
  o.ca_cert_file = folder.Write("ca", authority.cert());
  EXPECT_EQ(CertificatesOutOfTime(o), std::vector<std::string>());
  o.cert_file = file("old", -2 * kDay, -kDay);
  o.client_cert_file = file("early", kDay, 2 * kDay);
  const std::vector<std::string> said = CertificatesOutOfTime(o);
  ASSERT_EQ(said.size(), 2u);
  EXPECT_TRUE(said[0].starts_with("'tls-cert-file " + o.cert_file + "': the certificate expired on ")) << said[0];
  EXPECT_TRUE(said[1].starts_with("'tls-client-cert-file " + o.client_cert_file + "': the certificate is not valid "))
      << said[1];
}

TEST(Validity, OnlyAValidCertificateReplacesAValidOne) {
  const TestFolder folder;
  const TestAuthority authority("authority");
  const TestCertificate good = authority.Issue({.common_name = "good"});
  const TestCertificate old = authority.Issue({.common_name = "old", .from_s = -2 * kDay, .until_s = -kDay});
  const TestCertificate early = authority.Issue({.common_name = "early", .from_s = kDay, .until_s = 2 * kDay});
  const TestCertificate old_chain{good.cert + old.cert, good.key};
  const auto load = [&](const TestCertificate& server, const TestCertificate& client, const std::string& authorities) {
    TlsOptions o;
    o.cert_file = folder.Write("server.crt", server.cert);
    o.key_file = folder.Write("server.key", server.key);
    o.client_cert_file = folder.Write("client.crt", client.cert);
    o.client_key_file = folder.Write("client.key", client.key);
    o.ca_cert_file = folder.Write("ca", authorities);
    return TlsContext::Create(o).value();
  };
  const std::string ca = authority.cert();
  const TlsContextPtr valid = load(good, good, ca);
  const std::pair<TlsContextPtr, const char*> refused[] = {
      {load(old, good, ca), "the certificate in tls-cert-file expired on "},
      {load(early, good, ca), "the certificate in tls-cert-file is not valid before "},
      {load(good, old, ca), "the certificate in tls-client-cert-file expired on "},
      {load(old_chain, good, ca), "an intermediate certificate in tls-cert-file expired on "},
      {load(good, good, old.cert), "the authority in tls-ca-cert-file expired on "},
  };
  for (const auto& [invalid, reason] : refused) {
    const std::string said(CheckReplacement(*valid, *invalid).message());
    EXPECT_TRUE(said.starts_with(reason)) << said;
    EXPECT_TRUE(CheckReplacement(*invalid, *valid).ok()) << reason;
    EXPECT_TRUE(CheckReplacement(*invalid, *invalid).ok()) << reason;
  }
  EXPECT_TRUE(CheckReplacement(*valid, *load(good, good, old.cert + ca)).ok());
  EXPECT_FALSE(CheckReplacement(*load(old_chain, good, ca), *load(old, good, ca)).ok());
}

TEST(Validity, OfAuthoritiesOneWillDo) {
  const TestFolder folder;
  const TestAuthority authority("authority");
  const std::string old = authority.Issue({.common_name = "a", .from_s = -2 * kDay, .until_s = -kDay}).cert;
  TlsOptions o;
  o.ca_cert_file = folder.Write("ca", old + authority.cert());
  EXPECT_EQ(CertificatesOutOfTime(o), std::vector<std::string>());
  o.ca_cert_file = folder.Write("old", old + old);
  EXPECT_EQ(CertificatesOutOfTime(o).size(), 1u);
}

}  // namespace
}  // namespace skein::bus
