#include "node/api/value_references.h"

#include <algorithm>
#include <random>
#include <string>

#include "gtest/gtest.h"

namespace skein::node {
namespace {

TEST(ValueReferencesTest, AnyMixOfPartialSendsDeliversTheBytesOfACopy) {
  std::mt19937 random(1);
  ValueReferences references;
  Buffer out;
  std::string expected, received;
  size_t sent = 0;
  for (int i = 0; i < 3000 || sent < out.size(); ++i) {
    const uint32_t what = i < 3000 ? random() % 20 : 19;
    if (what < 2) {
      std::string text(ValueReferences::kMinSize + random() % 100'000, '\0');
      std::ranges::generate(text, [n = random()]() mutable { return static_cast<char>(++n % 251); });
      const storage::EntryPtr entry(
          storage::EntryOps::NewString("key", storage::StringValue::Of(text), storage::kNoExpiry, 0));
      out.Reserve(text.size());
      references.Append(*entry, &out);
      expected += text;
    } else if (what < 5) {
      out.Append(std::to_string(i));
      expected += std::to_string(i);
    } else if (what < 8) {
      references.Consume(std::exchange(sent, 0), &out);
    } else if (what == 8 && i % 5 == 0) {
      references.CopyInto(&out);
      EXPECT_TRUE(references.empty());
    } else {
      iovec parts[3];
      const size_t count = references.Gather(out, sent, std::min<size_t>(out.size(), sent + random() % 60'000), parts);
      std::string bytes;
      for (size_t n = 0; n < count; ++n) bytes.append(static_cast<char*>(parts[n].iov_base), parts[n].iov_len);
      bytes.resize(std::min<size_t>(bytes.size(), random() % 60'000));
      received += bytes;
      references.Release(sent += bytes.size());
    }
  }
  EXPECT_TRUE(references.empty());
  EXPECT_TRUE(received == expected);
}

}  // namespace
}  // namespace skein::node
