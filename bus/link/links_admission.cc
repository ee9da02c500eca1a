// The handshake with member keys, for nodes without a cluster-secret. It has the same frames as the one with a secret:
// the secret follows from the two keys, and proofs of administrators' passwords are appended where a key is unknown.
#include <algorithm>

#include "bus/link/links.h"

namespace skein::bus {
namespace {

// Makes every proof specific to the two keys, so that a proof of a password is useless with any other key.
bool AgreeOnSecret(const MemberKey& own, const std::string& peer_key, Link* link) {
  SecretHandshake& handshake = *link->handshake;
  handshake.about.purpose += link->outbound ? own.public_key() + peer_key : peer_key + own.public_key();
  handshake.secrets = own.SharedWith(peer_key);
  link->credentials.member_key = peer_key;
  return handshake.secrets != nullptr;
}

// Returns the indexes of the passwords that the peer has proven, and notes the first in the link's credentials.
std::vector<size_t> CheckPasswords(const AdministratorPasswords& passwords, const std::vector<Proof>& proofs,
                                   Link* link) {
  std::vector<size_t> proven;
  if (passwords.hashes == nullptr) return proven;
  const TrustRole role = link->outbound ? TrustRole::kAcceptor : TrustRole::kDialler;
  for (const Proof& proof : proofs) {
    const int index = passwords.hashes->Check(role, link->handshake->about, proof);
    if (index >= 0) proven.push_back(static_cast<size_t>(index));
  }
  if (!proven.empty()) link->credentials.password = passwords.hashes->identity(std::ranges::min(proven));
  return proven;
}

}  // namespace

bool Links::ChallengeKey(Link* link, const Hello& hello, Challenge* challenge) {
  if (!AgreeOnSecret(*options_.member_key, hello.member_key, link)) return End(link, CloseReason::kBadHello), false;
  challenge->member_key = options_.member_key->public_key();
  challenge->wants_password = !admission_.Admits(link->credentials);
  return true;
}

bool Links::AnswerKeyChallenge(Link* link, const Challenge& challenge, std::vector<Proof>* password_proofs) {
  if (!AgreeOnSecret(*options_.member_key, challenge.member_key, link)) return End(link, CloseReason::kBadHello), false;
  link->credentials.invited = admission_.OnAnswer(link->remote, challenge.member_key);
  link->handshake->password_wanted = challenge.wants_password;
  // A proof lets its receiver guess the password offline, so none is sent between members.
  if (!challenge.wants_password && admission_.Admits(link->credentials)) return true;
  const SecretsPtr hashes = admission_.passwords()->hashes;
  for (size_t i = 0; hashes != nullptr && i < hashes->size(); ++i) {
    password_proofs->push_back(hashes->Prove(i, TrustRole::kDialler, link->handshake->about));
  }
  return true;
}

std::vector<Proof> Links::TakePasswordProofs(Link* link, const std::vector<Proof>& proofs) {
  std::vector<Proof> answers;
  if (!link->handshake->by_keys) return answers;
  const AdministratorPasswordsPtr passwords = admission_.passwords();
  for (const size_t index : CheckPasswords(*passwords, proofs, link)) {
    if (!link->outbound)
      answers.push_back(passwords->hashes->Prove(index, TrustRole::kAcceptor, link->handshake->about));
  }
  return answers;
}

}  // namespace skein::bus
