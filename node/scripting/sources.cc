#include "node/scripting/sources.h"

#include <algorithm>
#include <utility>

#include "node/acl/digest.h"
#include "node/scripting/source.h"
#include "node/util/available_memory.h"

namespace skein::node {
namespace {

// With its digest and its places in tables.
size_t SourceBytes(std::string_view source) { return source.size() + 256; }

// Even a full node accepts scripts, so they must fit into what its maxmemory leaves free.
size_t WithinMemory(size_t limit) { return std::min(limit, SystemMemory() / 32); }

}  // namespace

Script::Script(std::string its_digest, std::string_view its_source)
    : digest(std::move(its_digest)), source(its_source), may_publish(SourceMayPublish(its_source)) {}

std::shared_ptr<Script> ScriptSources::Find(std::string_view digest) const {
  const storage::MutexLock lock(&mutex_);
  const auto found = by_digest_.find(digest);
  return found == by_digest_.end() ? nullptr : found->second;
}

std::shared_ptr<Script> ScriptSources::Add(std::string_view source, bool stays) {
  std::string digest = Sha1Hex(source);
  if (std::shared_ptr<Script> known = stays ? nullptr : Find(digest)) return known;
  auto script = std::make_shared<Script>(std::move(digest), source);
  const size_t size = SourceBytes(source);
  const size_t limit = WithinMemory(stays ? kMaxBytes : kMaxPassingBytes);
  const storage::MutexLock lock(&mutex_);
  const bool full = stays && bytes() - passing_bytes_ - spared_bytes_ + size > limit;
  if (const auto found = by_digest_.find(script->digest); found != by_digest_.end()) {
    if (stays && !full) {
      passing_bytes_ -= size * std::erase(passing_, found->second);
      spared_bytes_ -= size * std::erase(spared_, found->second);
    }
    return found->second;
  }
  if (full) return nullptr;
  if (!stays) {
    passing_bytes_ += size;
    while (!passing_.empty() && (passing_.size() >= kMaxPassing || passing_bytes_ > limit)) Evict();
    passing_.push_back(script);
  }
  bytes_ += size;
  by_digest_.emplace(script->digest, script);
  return script;
}

void ScriptSources::Evict() {
  for (size_t left = passing_.size(); left > 0 && passing_.front()->used.exchange(false); --left) {
    passing_.push_back(std::move(passing_.front()));
    passing_.pop_front();
  }
  std::shared_ptr<Script> script = std::move(passing_.front());
  passing_.pop_front();
  passing_bytes_ -= SourceBytes(script->source);
  if (!script->supplied.exchange(false)) return Drop(*script);
  spared_bytes_ += SourceBytes(script->source);
  spared_.push_back(std::move(script));
  for (; spared_bytes_ > WithinMemory(kMaxPassingBytes); spared_.pop_front()) {
    const std::shared_ptr<Script> oldest = spared_.front();
    if (oldest->supplied.exchange(false)) {
      spared_.push_back(oldest);
    } else {
      spared_bytes_ -= SourceBytes(oldest->source);
      Drop(*oldest);
    }
  }
}

void ScriptSources::Drop(Script& script) {
  script.dropped = true;
  bytes_ -= SourceBytes(script.source);
  by_digest_.erase(script.digest);
  ++evicted_;
}

void ScriptSources::Flush() {
  const storage::MutexLock lock(&mutex_);
  by_digest_.clear();
  passing_.clear();
  spared_.clear();
  bytes_ = passing_bytes_ = spared_bytes_ = 0;
  ++flushes_;
}

size_t ScriptSources::count() const {
  const storage::MutexLock lock(&mutex_);
  return by_digest_.size();
}

uint64_t DigestOf(const storage::Libraries& libraries) {
  uint64_t sum = 0;
  for (const auto& [name, source] : libraries) sum += Digest64(*source);
  return sum | 1;
}

void LibrarySources::Set(const storage::Libraries& libraries) {
  size_t bytes = 0;
  bool may_publish = libraries.empty();
  for (const auto& [name, source] : libraries) {
    bytes += SourceBytes(*source);
    may_publish = may_publish || SourceMayPublish(*source);
  }
  const storage::MutexLock lock(&mutex_);
  libraries_ = libraries;
  digest_ = 0;
  bytes_ = bytes;
  may_publish_ = may_publish;
  ++version_;
}

uint64_t LibrarySources::digest() const {
  storage::Libraries libraries;
  uint64_t of_version = 0;
  {
    const storage::MutexLock lock(&mutex_);
    if (digest_ != 0) return digest_;
    libraries = libraries_;
    of_version = version_;
  }
  const uint64_t digest = DigestOf(libraries);
  const storage::MutexLock lock(&mutex_);
  if (version_ == of_version) digest_ = digest;
  return digest;
}

storage::Libraries LibrarySources::Get() const {
  const storage::MutexLock lock(&mutex_);
  return libraries_;
}

}  // namespace skein::node
