#include "ops/admin/feed/record_verifier.h"

#include <string>

#include "gtest/gtest.h"
#include "storage/log/record.h"

namespace skein::admin {
namespace {

std::string RecordToVerify(std::string_view body, bool summed) {
  std::string record(storage::kRecordHeaderSize, '\0');
  storage::EncodeRecordHeaderUnsummed({.body_size = body.size()}, record.data());
  if (summed) storage::SumRecordHeader(record.data(), storage::Crc32c(body));
  return record.append(body);
}

bool VerifiesInPieces(std::string_view log, size_t piece) {
  RecordVerifier verifier;
  for (size_t at = 0; at < log.size(); at += piece) {
    if (!verifier.Add(log.substr(at, piece))) return false;
  }
  return true;
}

TEST(RecordVerifier, FindsEveryChangedByteInPiecesOfAnySize) {
  const std::string unsummed = RecordToVerify("from memory", false);
  const std::string log = unsummed + RecordToVerify("", true) + RecordToVerify("from a file", true);
  for (size_t piece = 1; piece <= log.size(); ++piece) {
    ASSERT_TRUE(VerifiesInPieces(log, piece));
    for (size_t at = unsummed.size(); at < log.size(); ++at) {
      std::string damaged = log;
      damaged[at] ^= 1;
      ASSERT_FALSE(VerifiesInPieces(damaged, piece)) << at;
    }
  }
}

}  // namespace
}  // namespace skein::admin
