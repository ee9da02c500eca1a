#include "node/scripting/function_cache.h"

#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "glog/logging.h"
#include "node/scripting/declared_keys.h"
#include "node/scripting/source.h"
#include "node/scripting/state.h"
#include "node/util/clock.h"
#include "node/util/words.h"
#include "storage/base/user_data.h"

namespace skein::node {
namespace {

constexpr size_t kMaxLibraries = 10'000;
// Processor time for the code of a library outside of its functions. One that has been accepted gets more: it must load
// on every loop and every replica.
constexpr int64_t kNewLoadMs = 500, kAcceptedLoadMs = 5000;

class LoadingHost final : public ScriptHost {
 public:
  explicit LoadingHost(int64_t limit_ms) : end_(ReadClockNanos(CLOCK_THREAD_CPUTIME_ID) + limit_ms * 1'000'000) {}
  void Execute(Words, ReplyWriter* reply) override {
    reply->Error("ERR a library cannot run commands while it is loading");
  }
  AclAnswer CheckAcl(Words) const override { return AclAnswer::kUnknownCommand; }
  void OnProgress() override {
    if (ReadClockNanos(CLOCK_THREAD_CPUTIME_ID) > end_) Abort("ERR FUNCTION LOAD timeout");
  }

 private:
  const int64_t end_;
};

absl::Status Exists(const std::string& what) { return absl::AlreadyExistsError("ERR " + what + " already exists"); }

}  // namespace

size_t FunctionCache::AnyCase::operator()(std::string_view name) const {
  size_t hash = 0;
  for (const char c : name) hash = hash * 131 + static_cast<unsigned char>(LowerAscii(c));
  return hash;
}

bool FunctionCache::AnyCase::operator()(std::string_view a, std::string_view b) const { return IsWord(a, b); }

Vm& FunctionCache::vm() {
  if (vm_ == nullptr) {
    vm_ = std::make_unique<Vm>(Vm::Kind::kFunctions);
    vm_->set_memory_limit(memory_limit_);
  }
  return *vm_;
}

void FunctionCache::set_memory_limit(size_t bytes) {
  if (bytes > memory_limit_) version_ = 0;  // what did not load may do so now
  memory_limit_ = bytes;
  if (vm_ != nullptr) vm_->set_memory_limit(bytes);
}

absl::StatusOr<std::vector<Routine>> FunctionCache::Load(std::string_view source, int64_t limit_ms) {
  LoadingHost host(limit_ms);
  absl::StatusOr<std::vector<Routine>> functions = vm().LoadLibrary(WithoutShebang(source), &host);
  if (functions.ok() && functions->empty()) return absl::InvalidArgumentError("ERR No functions registered");
  return functions;
}

void FunctionCache::Rebuild() {
  version_ = sources_->version();
  Compile(sources_->Get());
}

void FunctionCache::FollowStateful(const FunctionCache& current) {
  if (version_ != 0 && version_ == current.version_) return;
  version_ = current.version_;
  storage::Libraries sources;
  for (const auto& [name, library] : current.libraries_) {
    if (!library.functions.empty() && library.functions.front().keeps_state) sources[name] = library.source;
  }
  Compile(sources);
  for (auto& [name, library] : libraries_) {
    if (library.functions.empty() || library.functions.front().json_settings != nullptr) continue;
    const auto settings = std::make_shared<lua::JsonSettings>();
    for (Routine& function : library.functions) function.json_settings = settings;
  }
}

void FunctionCache::Inspect(Library* library) {
  const std::string_view source = WithoutShebang(*library->source);
  const ScriptProof proof = ProveLibrary(source, lookup_);
  const bool keeps_state = vm().MayKeepState(source, library->functions);
  for (Routine& function : library->functions) {
    function.flags |= proof.only_keyed_commands ? 0 : kScriptNamesAllKeys;
    function.reach = proof.reach;
    function.keeps_state = keeps_state;
  }
}

void FunctionCache::Compile(const storage::Libraries& sources) {
  functions_.clear();
  std::erase_if(libraries_, [&](const auto& entry) {
    const auto found = sources.find(entry.first);
    return found == sources.end() || found->second != entry.second.source || entry.second.functions.empty();
  });
  if (libraries_.empty()) vm_.reset();
  for (const auto& [name, source] : sources) {
    Library& library = libraries_[name];
    if (std::exchange(library.source, source) == nullptr) {
      absl::StatusOr<std::vector<Routine>> functions = Load(*source, kAcceptedLoadMs);
      if (functions.ok()) {
        library.functions = *std::move(functions);
        if (lookup_) Inspect(&library);
      } else {
        LOG(ERROR) << "the function library " << storage::QuoteUserData(name)
                   << " is kept, but does not load; fix it with FUNCTION LOAD REPLACE: "
                   << storage::UserDataOrRedacted(absl::CEscape(functions.status().message()));
      }
    }
    for (const Routine& function : library.functions) functions_.emplace(function.name, &function);
  }
}

absl::Status FunctionCache::Check(std::span<const std::string_view> sources, Policy policy) {
  Update();
  std::set<std::string> names, functions;
  for (const std::string_view source : sources) {
    const absl::StatusOr<std::string> name = NameOfLibrary(source);
    if (!name.ok()) return name.status();
    if (!names.insert(*name).second || (policy == Policy::kAppend && libraries_.contains(*name))) {
      return Exists("Library '" + *name + "'");
    }
    const absl::StatusOr<std::vector<Routine>> loaded = Load(source, kNewLoadMs);
    if (!loaded.ok()) return loaded.status();
    for (const Routine& function : *loaded) {
      if (!functions.insert(LowerAscii(function.name)).second) return Exists("Function " + function.name);
    }
  }
  size_t count = names.size();
  for (const auto& [name, library] : libraries_) {
    if (policy == Policy::kFlush || names.contains(name)) continue;
    ++count;
    for (const Routine& function : library.functions) {
      if (functions.contains(LowerAscii(function.name))) return Exists("Function " + function.name);
    }
  }
  if (count <= kMaxLibraries) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      "ERR a node holds at most 10000 function libraries: remove some with FUNCTION DELETE");
}

const Routine* FunctionCache::Find(std::string_view name) const {
  const auto found = functions_.find(name);
  return found == functions_.end() ? nullptr : found->second;
}

void FunctionCache::CollectSome() {
  if (vm_ != nullptr) vm_->CollectSome();
}

}  // namespace skein::node
