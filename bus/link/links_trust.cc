#include <cerrno>

#include "bus/link/links.h"
#include "bus/link/links_internal.h"
#include "glog/logging.h"

namespace skein::bus {

namespace {

// A proof for one class, or one setting of cluster-sharding, is none for the other.
const char* PurposeOf(LinkClass link_class, bool unsharded) {
  if (link_class == LinkClass::kPublish) return unsharded ? "unsharded bus publish" : "bus publish";
  return unsharded ? "unsharded bus" : "bus";
}

CloseReason ShardingMismatch(bool peer_unsharded) {
  return peer_unsharded ? CloseReason::kPeerIsUnsharded : CloseReason::kPeerIsSharded;
}

}  // namespace

// ---- TLS

void Links::FinishTls(Link* link, int result, bool wants_write) {
  if (result == -EAGAIN) {
    link->read_wants_write = wants_write;
    if (link->watched) Watch(link);
    return;
  }
  Transport* transport = link->io->transport();
  if (result != 0) {
    CloseReason reason = transport->peer_is_plain() ? CloseReason::kPeerHasNoTls : CloseReason::kTlsFailed;
    link->cut = result != -EPROTO;
    return End(link, reason, 0, nullptr, transport->error());
  }
  turns_.Remove(link->id);
  link->state = Link::State::kHello;
  // What has come with the end of the handshake may be in the stream already, where no poll sees it.
  link->want_read = true;
  if (link->watched) Watch(link);
  if (link->outbound) QueueHello(link);
}

// ---- The handshake

void Links::QueueHandshake(Link* link, std::string frame) {
  Outgoing out;
  out.frame = std::move(frame);
  out.bytes = static_cast<uint32_t>(out.frame.size());
  Queue(link, std::move(out));
}

void Links::QueueHello(Link* link) {
  Hello mine;
  mine.node_id = node_id_;
  mine.unsharded = options_.unsharded;
  mine.renews = link->tls != nullptr;
  if (link->outbound) mine.link_class = link->link_class;
  if (link->outbound && (options_.secrets != nullptr || options_.member_key != nullptr)) {
    link->handshake = std::make_unique<SecretHandshake>();
    link->handshake->by_keys = options_.secrets == nullptr;
    link->handshake->secrets = options_.secrets;
    Introduction& about = link->handshake->about;
    about.purpose = PurposeOf(link->link_class, options_.unsharded);
    about.min_version = mine.min_version;
    about.max_version = mine.max_version;
    about.dialler_id = node_id_;
    about.dialler_nonce = NewNonce();
    mine.has_nonce = options_.secrets != nullptr;
    mine.nonce = about.dialler_nonce;
    if (link->handshake->by_keys) {
      mine.member_key = options_.member_key->public_key();
      mine.wants_key = !admission_.passwords()->open;
    }
  }
  QueueHandshake(link, EncodeHello(mine));
}

void Links::HandleHandshake(Link* link, const HandshakeFrame& frame) {
  const bool waits_for_proof = link->state == Link::State::kProof;
  if (frame.type == FrameType::kHello && !waits_for_proof) {
    Hello hello;
    if (!DecodeHello(frame.payload, &hello)) return End(link, CloseReason::kBadHello);
    return HandleHello(link, hello);
  }
  if (frame.type == FrameType::kChallenge && !waits_for_proof && link->handshake != nullptr && link->outbound) {
    Challenge challenge;
    if (!DecodeChallenge(frame.payload, &challenge)) return End(link, CloseReason::kBadHello);
    return HandleChallenge(link, challenge);
  }
  if (frame.type == FrameType::kProof && waits_for_proof && !link->outbound) {
    Proof proof;
    std::vector<Proof> password_proofs;
    if (!DecodeProof(frame.payload, &proof, &password_proofs)) return End(link, CloseReason::kBadHello);
    return HandleProof(link, proof, password_proofs);
  }
  if (frame.type == FrameType::kAccept && waits_for_proof && link->outbound) {
    Acceptance accept;
    if (!DecodeAccept(frame.payload, &accept)) return End(link, CloseReason::kBadHello);
    return HandleAccept(link, accept);
  }
  End(link, CloseReason::kUnexpectedFrame);
}

void Links::HandleHello(Link* link, const Hello& hello) {
  // A dialler with a secret takes no less than a proof: an answer without one is a downgrade.
  if (link->handshake != nullptr && !link->handshake->by_keys) return End(link, CloseReason::kPeerHasNoSecret);
  link->handshake.reset();
  const bool proves = !link->outbound && options_.secrets != nullptr;
  if (proves && !hello.has_nonce) return End(link, CloseReason::kPeerHasNoSecret);
  if (!proves && hello.has_nonce) return End(link, CloseReason::kPeerHasSecret);
  if (hello.node_id == node_id_) return HandleOwnId(link);
  Hello mine;
  link->version = NegotiateVersion(mine, hello);
  if (link->version == 0) return End(link, CloseReason::kNoCommonVersion);
  link->peer_id = hello.node_id;
  if (hello.unsharded != options_.unsharded) return End(link, ShardingMismatch(hello.unsharded));
  if (!link->outbound) link->link_class = hello.link_class;
  const bool by_keys = !proves && !link->outbound && options_.member_key != nullptr && !hello.member_key.empty() &&
                       (hello.wants_key || !admission_.passwords()->open);
  if (!proves && !by_keys) {
    link->credentials.invited = link->outbound && admission_.OnAnswer(link->remote, "");
    if (!Proven(link) || link->outbound) return;
    return QueueHello(link);
  }
  link->handshake = std::make_unique<SecretHandshake>();
  link->handshake->by_keys = by_keys;
  link->handshake->secrets = options_.secrets;
  Introduction& about = link->handshake->about;
  about.purpose = PurposeOf(link->link_class, options_.unsharded);
  about.min_version = hello.min_version;
  about.max_version = hello.max_version;
  about.version = link->version;
  about.dialler_id = hello.node_id;
  about.dialler_nonce = hello.nonce;
  about.acceptor_id = node_id_;
  about.acceptor_nonce = NewNonce();
  link->state = Link::State::kProof;
  Challenge challenge{link->version, about.acceptor_nonce, options_.unsharded, link->tls != nullptr};
  if (by_keys && !ChallengeKey(link, hello, &challenge)) return;
  QueueHandshake(link, EncodeChallenge(challenge));
}

// Either this node has dialled itself, as by a name in cluster-seeds that also leads to it, or another one has its id.
void Links::HandleOwnId(Link* link) {
  if (link->outbound) {
    link->myself = true;
    return End(link, CloseReason::kSelf);
  }
  for (const auto& [deadline, id] : deadlines_) {  // the links that are not up yet
    Link* other = Find(id);
    if (other == nullptr || !other->outbound || !IsOtherEnd(other->fd.get(), link->remote)) continue;
    other->myself = true;
    return End(other, CloseReason::kSelf);  // which ends this one, too
  }
  End(link, CloseReason::kSelf);
}

void Links::HandleChallenge(Link* link, const Challenge& challenge) {
  Introduction& about = link->handshake->about;
  if (challenge.version < about.min_version || challenge.version > about.max_version) {
    return End(link, CloseReason::kNoCommonVersion);
  }
  if (challenge.nonce == about.dialler_nonce) return End(link, CloseReason::kReflected);
  if (challenge.unsharded != options_.unsharded) return End(link, ShardingMismatch(challenge.unsharded));
  about.version = link->version = challenge.version;
  about.acceptor_nonce = challenge.nonce;
  link->state = Link::State::kProof;
  std::vector<Proof> password_proofs;
  if (link->handshake->by_keys && !AnswerKeyChallenge(link, challenge, &password_proofs)) return;
  QueueHandshake(link, EncodeProof(link->handshake->secrets->Prove(0, TrustRole::kDialler, about), password_proofs));
}

void Links::HandleProof(Link* link, const Proof& proof, const std::vector<Proof>& password_proofs) {
  const Introduction& about = link->handshake->about;
  const Secrets& secrets = *link->handshake->secrets;
  const int secret = secrets.Check(TrustRole::kDialler, about, proof);
  if (secret < 0) return End(link, CloseReason::kBadProof);
  const Acceptance accept{about.acceptor_id, secrets.Prove(static_cast<size_t>(secret), TrustRole::kAcceptor, about),
                          TakePasswordProofs(link, password_proofs)};
  SetTags(link, static_cast<size_t>(secret));
  if (Proven(link)) QueueHandshake(link, EncodeAccept(accept));
}

void Links::HandleAccept(Link* link, const Acceptance& accept) {
  Introduction& about = link->handshake->about;
  about.acceptor_id = accept.node_id;
  // By the secret that we have used, not by an older one.
  if (link->handshake->secrets->Check(TrustRole::kAcceptor, about, accept.proof) != 0) {
    return End(link, CloseReason::kBadProof);
  }
  if (accept.node_id == node_id_) return HandleOwnId(link);
  link->peer_id = accept.node_id;
  TakePasswordProofs(link, accept.password_proofs);
  SetTags(link, 0);
  Proven(link);
}

void Links::SetTags(Link* link, size_t secret) {
  const Secrets& secrets = *link->handshake->secrets;
  const Introduction& about = link->handshake->about;
  const SecretKey by_dialler = secrets.FrameKey(secret, TrustRole::kDialler, about);
  const SecretKey by_acceptor = secrets.FrameKey(secret, TrustRole::kAcceptor, about);
  link->io->SetTags(link->outbound ? by_dialler : by_acceptor, link->outbound ? by_acceptor : by_dialler);
  link->tagged = true;
  if (!link->handshake->by_keys) link->proven_by = secrets.identity(secret);
  link->handshake.reset();
}

bool Links::Proven(Link* link) {
  // What was good when the handshake began may have been withdrawn since.
  if (link->tls != options_.tls) return End(link, CloseReason::kTlsRenewed), false;
  if (options_.secrets != nullptr && !link->proven_by) return End(link, CloseReason::kPeerHasNoSecret), false;
  if (link->proven_by && (options_.secrets == nullptr || !options_.secrets->Has(*link->proven_by))) {
    return End(link, CloseReason::kSecretWithdrawn), false;
  }
  if (!IsTrusted(*link)) {
    return End(link, link->tagged ? CloseReason::kPeerNotAdmitted : CloseReason::kPeerHasNoKey), false;
  }
  link->state = Link::State::kUp;
  deadlines_.erase({link->deadline_ms, link->id});
  link->unproven_count.Release();
  link->address_count.Release();
  alarms_.Over(PlaceOf(*link));
  if (!link->outbound) return true;
  if (link->renewal != nullptr) return OnSuccessorUp(link), !link->async_close;
  LinkId id = link->id;
  if (!link->queue.empty()) WantWrite(link);
  if (link->link_class == LinkClass::kPublish) {
    handler_->OnPublishLinkUp(id);
  } else {
    handler_->OnLinkUp(id);
  }
  return true;
}

// ---- Secrets and certificates that change

void Links::SetSecrets(SecretsPtr secrets) {
  options_.secrets = std::move(secrets);
  RenewAll();
}

void Links::SetTls(TlsContextPtr tls) {
  options_.tls = std::move(tls);
  RenewAll();
}

bool Links::IsTrusted(const Link& link) {
  if (options_.secrets != nullptr) return link.proven_by && options_.secrets->Has(*link.proven_by);
  return !link.proven_by && admission_.Admits(link.credentials);
}

void Links::RenewAll() {
  const int64_t now = MonotonicMs();
  for (auto& [id, link] : links_) {
    // Those on their way are looked at when they arrive.
    if (link->state != Link::State::kUp) continue;
    const bool good = IsTrusted(*link) && link->tls == options_.tls;
    if (good == (link->renew_ms == 0)) continue;
    if (good) {
      renewals_.erase({link->renew_ms, id});
      link->renew_ms = 0;
    } else {
      // At another moment each, so that neither this node nor its peers lose all of them at once.
      const auto within = static_cast<uint64_t>(std::max<int64_t>(1, options_.renew_within_ms));
      link->renew_ms = now + 1 + static_cast<int64_t>(jitter_() % within);
      renewals_.emplace(link->renew_ms, id);
    }
  }
}

}  // namespace skein::bus
