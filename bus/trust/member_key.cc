#include "bus/trust/member_key.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace skein::bus {
namespace {

using X25519Key = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;

X25519Key PrivateX25519Key(const SecretKey& key) {
  return {EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, nullptr, key.bytes.data(), key.bytes.size()), EVP_PKEY_free};
}

unsigned char* WritableBytes(std::string* text) { return reinterpret_cast<unsigned char*>(text->data()); }

}  // namespace

MemberKeyPtr MemberKey::FromSeed(const SecretKey& seed) {
  const X25519Key key = PrivateX25519Key(seed);
  std::string public_key(kMemberKeyBytes, '\0');
  size_t size = public_key.size();
  if (key == nullptr || EVP_PKEY_get_raw_public_key(key.get(), WritableBytes(&public_key), &size) != 1) {
    ERR_clear_error();
    return nullptr;
  }
  return MemberKeyPtr(new MemberKey(seed, std::move(public_key)));
}

MemberKeyPtr MemberKey::LoadOrGenerate(std::string_view saved) {
  SecretKey seed;
  if (saved.size() == seed.bytes.size()) {
    std::ranges::copy(saved, seed.bytes.begin());
  } else {
    seed.bytes = NewNonce();
  }
  return FromSeed(seed);
}

SecretsPtr MemberKey::SharedWith(std::string_view public_key) const {
  if (public_key.size() != kMemberKeyBytes) return nullptr;
  const X25519Key own = PrivateX25519Key(private_key_);
  const X25519Key other(
      EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, nullptr, reinterpret_cast<const unsigned char*>(public_key.data()),
                                  public_key.size()),
      EVP_PKEY_free);
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> context(
      own != nullptr ? EVP_PKEY_CTX_new(own.get(), nullptr) : nullptr, EVP_PKEY_CTX_free);
  std::vector<std::string> shared{std::string(kMemberKeyBytes, '\0')};
  size_t size = kMemberKeyBytes;
  // OpenSSL refuses the public keys for which the result would not depend on the private key.
  if (context == nullptr || other == nullptr || EVP_PKEY_derive_init(context.get()) != 1 ||
      EVP_PKEY_derive_set_peer(context.get(), other.get()) != 1 ||
      EVP_PKEY_derive(context.get(), WritableBytes(&shared[0]), &size) != 1) {
    ERR_clear_error();
    return nullptr;
  }
  SecretsPtr secrets = Secrets::Create(shared).value_or(nullptr);
  OPENSSL_cleanse(shared[0].data(), shared[0].size());
  return secrets;
}

}  // namespace skein::bus
