#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <map>
#include <random>

#include "ops/admin/store/s3_client.h"
#include "ops/admin/store/split_file.h"
#include "ops/admin/store/stream.h"
#include "ops/admin/store/xml.h"

namespace skein::admin {
namespace {

using Texts = std::map<std::string, std::string>;
using Stdio = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;

absl::StatusOr<S3Settings> SettingsOf(const std::string& bucket, Texts variables) {
  variables.insert({{"HOME", testing::TempDir()}, {"AWS_ACCESS_KEY_ID", "id"}, {"AWS_SECRET_ACCESS_KEY", "key"}});
  return S3Settings::Read(bucket, [&](const char* name) { return variables[name]; });
}

std::string UrlOf(const absl::StatusOr<S3Settings>& settings) {
  return settings.ok() ? SignS3Request(*settings, {}, {.key = "a b/c"}, "20260101T000000Z").url : "refused";
}

std::string Mutated(std::string text, std::mt19937& random) {
  const std::string piece = text.substr(random() % text.size(), random() % 9);
  text.replace(random() % text.size(), random() % 4, piece);
  if (random() % 2 == 0) text[random() % text.size()] = static_cast<char>(random());
  return text;
}

TEST(SplitFile, JoinsItsVolumesAndNoticesAMissingOne) {
  for (const std::string text : {"01234567", "0123456789"}) {
    const std::unique_ptr<Store> store = OpenFolder(testing::TempDir() + "/split" + text);
    ASSERT_TRUE(store->Delete().ok() && store->Prepare().ok());
    std::vector<std::string> names;
    const auto writer = CreateSplitFile(store.get(), "part-0.rdb", &names, 4).value();
    ASSERT_TRUE(writer->Append(text.substr(0, 1)).ok() && writer->Append(text.substr(1)).ok());
    ASSERT_TRUE(writer->Finish().ok() && store->Commit(names, "manifest").ok());
    EXPECT_THAT(names, testing::ElementsAre("part-0.rdb", "part-0.1.rdb", "part-0.2.rdb"));
    const auto file = OpenSplitFile(*store, "part-0.rdb", 4).value();
    EXPECT_EQ(file->Size().value(), text.size());
    for (size_t offset = 0; offset <= text.size(); ++offset) {
      std::string read(6, '?');
      read.resize(file->ReadAt(offset, read.data(), read.size()).value());
      EXPECT_EQ(read, text.substr(offset, 6));
    }
    ASSERT_TRUE(storage::RealFileSystem()->RemoveFile(store->Text() + "/part-0.2.rdb").ok());
    EXPECT_TRUE(absl::IsDataLoss(OpenSplitFile(*store, "part-0.rdb", 4).status()));
  }
}

TEST(S3Signature, MatchesThePublishedTestVector) {
  const auto example =
      SettingsOf("examplebucket", {{"AWS_SECRET_ACCESS_KEY", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"}});
  S3Settings settings = example.value();
  settings.host = "examplebucket.s3.amazonaws.com";
  EXPECT_THAT(SignS3Request(settings, settings.credentials.fixed,
                            {.key = "test.txt", .headers = {{"range", "bytes=0-9"}}}, "20130524T000000Z")
                  .headers.back(),
              testing::EndsWith("f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"));
}

TEST(S3Settings, ChoosesTheAddress) {
  EXPECT_EQ(UrlOf(SettingsOf("b", {{"AWS_REGION", "eu-west-1"}})), "https://b.s3.eu-west-1.amazonaws.com/a%20b/c");
  EXPECT_EQ(UrlOf(SettingsOf("b.c", {})), "https://s3.us-east-1.amazonaws.com/b.c/a%20b/c");
  EXPECT_EQ(UrlOf(SettingsOf("b", {{"AWS_ENDPOINT_URL", "http://[::1]:9/s3/\n"}})), "http://[::1]:9/s3/b/a%20b/c");
  for (const char* endpoint : {"store:9000", "ftp://store", "http://", "http:///a", "http://u:p@store", "http://a?b"}) {
    EXPECT_EQ(UrlOf(SettingsOf("b", {{"AWS_ENDPOINT_URL", endpoint}})), "refused") << endpoint;
  }
  EXPECT_EQ(UrlOf(SettingsOf("b", {{"AWS_REGION", "a/b"}})), "refused");
  EXPECT_EQ(UrlOf(SettingsOf("b", {{"AWS_SECRET_ACCESS_KEY", ""}})), "refused");
  EXPECT_EQ(UrlOf(SettingsOf("b", {{"AWS_PROFILE", "unknown"}})), "refused");
}

TEST(S3Settings, ReadsProfiles) {
  const std::string path = testing::TempDir() + "/config";
  const std::string text =
      "[default]\nregion=other\n[profile p]\r\ns3 =\n  addressing_style = virtual\nservices = own\n# region = no\n"
      "[services own]\ns3 =\n  endpoint_url = https://store.invalid\nsqs =\n  endpoint_url = https://queue.invalid\n";
  const auto read = [&](const std::string& content) {
    std::ofstream(path) << content;
    return SettingsOf("b", {{"AWS_CONFIG_FILE", path}, {"AWS_PROFILE", "p"}});
  };
  EXPECT_EQ(UrlOf(read(text)), "https://b.store.invalid/a%20b/c");
  EXPECT_EQ(read(text).value().region, "us-east-1");
  std::mt19937 random(1);
  for (int i = 0; i < 200; ++i) {
    EXPECT_THAT(UrlOf(read(Mutated(text, random))), testing::AnyOf("refused", testing::EndsWith("/a%20b/c")));
  }
}

TEST(S3Settings, ChecksTheEncryption) {
  EXPECT_EQ(SettingsOf("b", {{"SKEIN_S3_SSE_KMS_KEY_ID", "k"}}).value().encryption, "aws:kms");
  EXPECT_EQ(UrlOf(SettingsOf("b", {{"SKEIN_S3_SSE", "yes"}})), "refused");
  EXPECT_EQ(UrlOf(SettingsOf("b", {{"SKEIN_S3_SSE", "AES256"}, {"SKEIN_S3_SSE_KMS_KEY_ID", "k"}})), "refused");
}

TEST(S3Redirection, KeepsTheKeyAndTls) {
  const S3Settings settings = SettingsOf("b", {{"AWS_ENDPOINT_URL", "https://one.invalid"}}).value();
  for (const std::string url : {"https://two.invalid:9/b/a%20b/c", "https://b.two.invalid/a%20b/c"}) {
    EXPECT_EQ(UrlOf(Redirected(settings, "a b/c", url + "?uploads")), url);
  }
  EXPECT_EQ(UrlOf(Redirected(settings, "a b/c", "/x/b/a%20b/c")), "https://one.invalid/x/b/a%20b/c");
  for (const char* url : {"http://two.invalid/b", "ftp://two.invalid/b", "https://u@two.invalid/b", "b"}) {
    EXPECT_EQ(UrlOf(Redirected(settings, "", url)), "refused") << url;
  }
}

TEST(AwsFile, IsReadAsPeopleSaveIt) {
  const std::string plain = "[default]\nid = a\nkey = b#;/=\n";
  for (const std::string& text : std::vector<std::string>{
           plain, "\xef\xbb\xbf" + plain,
           "[default]\rid=a\rkey=b#;/=", " [ Default ] ; mine\n  ID: 'a'  # old\n  token =\n  key = \"b#;/=\"\t\n",
           "[default]\nid = a # caf\xe9\n# id\xc2\xa0= c\nkey = b#;/=\n",
           "[other]\ns3 =\n\xef\xbb\xbf[default]\n  id = a\n  key = b#;/=\n"}) {
    EXPECT_EQ(ParseAwsFile(text).value()["default"], (Texts{{"id", "a"}, {"key", "b#;/="}})) << text;
  }
  EXPECT_EQ(ParseAwsFile("[profile  \"a b\"]\nkey = 'c #d'").value()["profile a b"], (Texts{{"key", "c #d"}}));
}

TEST(AwsFile, IsRefusedWithItsCause) {
  const std::string path = testing::TempDir() + "/refused";
  const auto refusal = [&](const std::string& bytes) {
    std::ofstream(path) << bytes;
    return std::string(SettingsOf("b", {{"AWS_CONFIG_FILE", path}}).status().message());
  };
  EXPECT_THAT(refusal(std::string("\xff\xfe[\0", 4)), testing::HasSubstr("save it as UTF-8"));
  EXPECT_EQ(refusal("[default]\r\nendpoint_url\u00a0= https://store.invalid"),
            path + ": line 2 contains an invisible character (U+00A0); type that line again");
}

TEST(HttpUrl, KeepsThePortAndThePath) {
  const HttpUrl url = HttpUrl::Parse("https://[::1]:443/a/../b%2fc?d#e").value();
  EXPECT_EQ(url.scheme + " " + url.host + " " + url.host_name + " " + url.path, "https:// [::1]:443 [::1] /a/../b%2fc");
  for (const char* text : {"http:/a", "http://a:99999", "http://a:b", "http://a b", "http://[fe80::1%25lo]", ""}) {
    EXPECT_FALSE(HttpUrl::Parse(text).has_value()) << text;
  }
  EXPECT_EQ(PercentEncoded(std::string("a-._~ +/%2F\xff\0", 13), "/"), "a-._~%20%2B/%252F%FF%00");
  EXPECT_EQ(PercentEncoded({}), "");
}

// Choosing a source connects to nothing.
std::string ServiceOf(Texts variables, const Texts& profile = {}, const std::string& region = "eu-west-1") {
  const auto source = CredentialSource::Choose([&](const char* name) { return variables[name]; }, profile, region);
  return source.ok() ? source->url : "refused";
}

TEST(CredentialSource, BuildsTheAddressOfTheTokenService) {
  Texts variables = {{"AWS_WEB_IDENTITY_TOKEN_FILE", "token"}};
  EXPECT_EQ(ServiceOf(variables), "refused");
  variables["AWS_ROLE_ARN"] = "role";
  EXPECT_EQ(ServiceOf(variables), "https://sts.eu-west-1.amazonaws.com");
  EXPECT_EQ(ServiceOf(variables, {}, "cn-north-1"), "https://sts.cn-north-1.amazonaws.com.cn");
  EXPECT_EQ(ServiceOf(variables, {{"aws_access_key_id", "a"}, {"aws_secret_access_key", "b"}}), "");
  variables["AWS_ENDPOINT_URL"] = "https://store.invalid";
  EXPECT_EQ(ServiceOf(variables), "https://store.invalid");
  variables["AWS_ENDPOINT_URL_STS"] = "https://tokens.invalid";
  EXPECT_EQ(ServiceOf(variables), "https://tokens.invalid");
  EXPECT_EQ(ServiceOf({}), "refused");
}

TEST(CredentialSource, SendsAContainerTokenOnlyLocallyOrWithTls) {
  EXPECT_EQ(ServiceOf({{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/v2/id"}}), "http://169.254.170.2/v2/id");
  EXPECT_EQ(ServiceOf({{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", ".agent.invalid/"}}), "refused");
  for (const char* url : {"http://127.0.0.2:1/a", "http://[::1]:1", "http://localhost", "http://169.254.170.23/v1",
                          "http://[fd00:ec2::23]/v1", "https://agent.invalid/a?b"}) {
    EXPECT_EQ(ServiceOf({{"AWS_CONTAINER_CREDENTIALS_FULL_URI", url}}), url);
  }
  for (const char* url :
       {"http://agent.invalid", "http://127.0.0.1.invalid", "http://127.0.0.1:1@agent.invalid", "/v1"}) {
    EXPECT_EQ(ServiceOf({{"AWS_CONTAINER_CREDENTIALS_FULL_URI", url}}), "refused") << url;
  }
}

TEST(Xml, ReadsOnlyCompleteDocuments) {
  const std::string text = " <?xml version=\"1.0\"?><A><B>" + XmlEscaped("<&>") + "&#34;</B><C/></A>";
  EXPECT_EQ(XmlElement::Parse(text).Field("B"), "<&>\"");
  for (size_t size = 0; size < text.size(); ++size) EXPECT_EQ(XmlElement::Parse(text.substr(0, size)).name, "");
  std::string deep;
  for (int i = 0; i < 100; ++i) deep.insert(0, "<a>").append("</a>");
  EXPECT_EQ(XmlElement::Parse(deep).name, "");
}

std::string SampleStream() {
  const Stdio file(std::tmpfile(), std::fclose);
  const auto writer = NewStreamWriter(file.get());
  EXPECT_TRUE(writer->Prepare().ok());
  const auto a = writer->Create("a").value(), b = writer->Create("b").value();
  EXPECT_TRUE(a->Append("one\n").ok() && b->Append("end\n").ok() && a->Append("").ok() && a->Append("two").ok());
  EXPECT_TRUE(writer->Commit({"a", "b"}, "list").ok());
  std::rewind(file.get());
  std::string bytes(1000, '\0');
  bytes.resize(std::fread(bytes.data(), 1, bytes.size(), file.get()));
  return bytes;
}

absl::StatusOr<SpooledStream> Spooled(std::string bytes) {
  return SpoolStream(Stdio(fmemopen(bytes.data(), bytes.size(), "r"), std::fclose).get());
}

TEST(BackupStream, SeparatesInterleavedFiles) {
  const SpooledStream stream = Spooled(SampleStream()).value();
  for (const auto& [name, expected] : Texts{{"a", "one\ntwo"}, {"b", "end\n"}, {"MANIFEST", "list"}}) {
    std::string bytes(100, '\0');
    bytes.resize(stream.backup->Open(name).value()->ReadAt(0, bytes.data(), bytes.size()).value());
    EXPECT_EQ(bytes, expected);
  }
}

TEST(BackupStream, DamagedFramingIsDataLoss) {
  const std::string bytes = SampleStream();
  for (size_t size = 1; size < bytes.size(); ++size) {
    EXPECT_TRUE(absl::IsDataLoss(Spooled(bytes.substr(0, size)).status())) << size;
  }
  EXPECT_TRUE(absl::IsDataLoss(Spooled(bytes + "\n").status()));
  std::mt19937 random(1);
  for (int i = 0; i < 500; ++i) {
    const absl::Status status = Spooled(Mutated(bytes, random)).status();
    EXPECT_TRUE(status.ok() || absl::IsDataLoss(status)) << status;
  }
}

}  // namespace
}  // namespace skein::admin
