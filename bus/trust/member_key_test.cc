#include "bus/trust/member_key.h"

#include <string>

#include "gtest/gtest.h"

namespace skein::bus {
namespace {

MemberKeyPtr KeyNumber(uint8_t number) {
  SecretKey seed;
  seed.bytes[1] = number;
  return MemberKey::FromSeed(seed);
}

TEST(MemberKey, TwoMembersShareASecretThatAThirdLacks) {
  const MemberKeyPtr a = KeyNumber(1), c = KeyNumber(2);
  // The shared bytes are random, so many pairs also cover spaces and zero bytes in them.
  for (uint8_t number = 3; number < 100; ++number) {
    const MemberKeyPtr b = KeyNumber(number);
    const SecretsPtr of_a = a->SharedWith(b->public_key()), of_b = b->SharedWith(a->public_key());
    ASSERT_TRUE(of_a != nullptr && of_b != nullptr);
    EXPECT_EQ(of_b->Check(TrustRole::kDialler, {}, of_a->Prove(0, TrustRole::kDialler, {})), 0);
    const Proof forged = c->SharedWith(b->public_key())->Prove(0, TrustRole::kDialler, {});
    EXPECT_EQ(of_b->Check(TrustRole::kDialler, {}, forged), -1);
  }
}

TEST(MemberKey, DependsOnlyOnItsSeed) {
  EXPECT_EQ(KeyNumber(1)->public_key(), KeyNumber(1)->public_key());
  EXPECT_NE(KeyNumber(1)->public_key(), KeyNumber(2)->public_key());
}

TEST(MemberKey, RefusesInvalidPublicKeys) {
  for (const std::string& key : {std::string(), std::string(31, 'x'), std::string(33, 'x'), std::string(32, '\0')}) {
    EXPECT_EQ(KeyNumber(1)->SharedWith(key), nullptr);
  }
}

}  // namespace
}  // namespace skein::bus
