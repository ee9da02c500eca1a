#include "node/scripting/script_cache.h"

#include <utility>

#include "node/scripting/declared_keys.h"
#include "node/scripting/source.h"
#include "node/util/words.h"

namespace skein::node {

void ScriptCache::Clear() {
  last_ = nullptr;
  by_digest_.clear();
  by_source_.clear();
  vm_.reset();
}

void ScriptCache::HeedFlush() {
  const uint64_t flushes = sources_->flushes();
  if (std::exchange(flushes_, flushes) != flushes) Clear();
}

void ScriptCache::set_memory_limit(size_t bytes) {
  memory_limit_ = bytes;
  if (vm_ != nullptr) vm_->set_memory_limit(bytes);
}

const Routine* ScriptCache::Find(const Index& index, const std::string Script::*field, std::string_view key) {
  HeedFlush();
  if (last_ == nullptr || (*last_->script).*field != key) {
    const auto found = index.find(key);
    if (found == index.end()) return nullptr;
    last_ = found->second.get();
  }
  return last_->script->dropped.load(std::memory_order_relaxed) ? nullptr : &last_->routine;
}

absl::StatusOr<Routine> ScriptCache::Compile(std::string_view source) {
  const absl::StatusOr<uint8_t> flags = FlagsOfScript(source);
  if (!flags.ok()) return flags.status();
  // Half of the memory is for running. What goes is compiled again when it is called.
  if (memory() > memory_limit_ / 2) Clear();
  if (vm_ == nullptr) vm_ = std::make_unique<Vm>(Vm::Kind::kScripts);
  vm_->set_memory_limit(memory_limit_);
  absl::StatusOr<Code> code = vm_->Compile(WithoutShebang(source));
  if (!code.ok()) return code.status();
  const ScriptProof proof = ProveScript(WithoutShebang(source), lookup_);
  uint8_t all_flags = *flags | (proof.only_keyed_commands ? 0 : kScriptNamesAllKeys);
  if (MayCrossShards(all_flags) && proof.keeps_to_keys) all_flags |= kScriptKeepsToKeys;
  return Routine{.name = {},
                 .flags = all_flags,
                 .code = *std::move(code),
                 .reach = proof.reach,
                 .one_database = proof.one_database};
}

const Routine* ScriptCache::Keep(std::shared_ptr<Script> script, Routine routine) {
  routine.name = script->digest;
  by_digest_.erase(script->digest);
  by_source_.erase(script->source);
  const auto compiled = std::make_shared<Compiled>(Compiled{std::move(script), std::move(routine)});
  by_digest_.emplace(compiled->script->digest, compiled);
  by_source_.emplace(compiled->script->source, compiled);
  last_ = compiled.get();
  return &compiled->routine;
}

const Routine* ScriptCache::ByDigest(std::string_view digest) {
  const Routine* routine = Find(by_digest_, &Script::digest, digest);
  if (routine == nullptr) {
    std::shared_ptr<Script> script = sources_->Find(LowerAscii(digest));
    if (script == nullptr) return nullptr;
    routine = Find(by_digest_, &Script::digest, script->digest);
    if (routine == nullptr) {
      absl::StatusOr<Routine> compiled = Compile(script->source);
      if (!compiled.ok()) return nullptr;
      routine = Keep(std::move(script), *std::move(compiled));
    }
  }
  // Only who calls by digest would miss it. Written only if it differs: all loops read it.
  std::atomic<bool>& used = last_->script->used;
  if (!used.load(std::memory_order_relaxed)) used.store(true, std::memory_order_relaxed);
  return routine;
}

absl::StatusOr<const Routine*> ScriptCache::BySource(std::string_view source, bool stays) {
  const Routine* const known = Find(by_source_, &Script::source, source);
  if (known != nullptr && (!stays || sources_->Add(source, stays) != nullptr)) return known;
  absl::StatusOr<Routine> compiled = Compile(source);
  if (!compiled.ok()) return compiled.status();
  std::shared_ptr<Script> script = sources_->Add(source, stays);
  if (script == nullptr) {
    return absl::ResourceExhaustedError(
        "OOM loaded scripts have reached their limit: pass what varies as arguments, and SCRIPT FLUSH");
  }
  return Keep(std::move(script), *std::move(compiled));
}

void ScriptCache::Tidy() {
  HeedFlush();
  if (const uint64_t evicted = sources_->evicted(); std::exchange(evicted_, evicted) != evicted) {
    last_ = nullptr;
    for (Index* index : {&by_digest_, &by_source_}) {
      std::erase_if(*index, [](const auto& entry) { return entry.second->script->dropped.load(); });
    }
  }
  if (vm_ != nullptr) vm_->CollectSome();
}

}  // namespace skein::node
