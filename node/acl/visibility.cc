#include "node/acl/visibility.h"

#include <algorithm>

#include "node/api/loop.h"
#include "node/api/session.h"
#include "node/util/numbers.h"

namespace skein::node {
namespace {

constexpr std::string_view kKeyspaceChannels = "__keyspace@", kKeyeventChannels = "__keyevent@";
static_assert(kKeyspaceChannels.size() == kKeyeventChannels.size());

// Whether the pattern can match keyspace notifications without spelling out their prefix, as __key*__:NAME does.
bool MayNameAnyKey(std::string_view pattern) {
  const size_t wildcard = pattern.find_first_of("*?[\\");
  return wildcard < kKeyspaceChannels.size() && kKeyspaceChannels.starts_with(pattern.substr(0, wildcard));
}

}  // namespace

Visibility::Visibility(const User& user)
    : user_(&user),
      unrestricted_(user.allows_all()),
      all_keys_(unrestricted_ || std::ranges::any_of(user.rules().selectors, &Selector::ReadsEverything)) {}

Visibility Visibility::Of(const Call& call) {
  if (call.script_user != nullptr) return Visibility(*call.script_user);
  Visibility result;
  // Without a loop there are no users.
  result.unrestricted_ = result.all_keys_ = call.caller.scripted || call.loop == nullptr;
  if (result.unrestricted_) return result;
  Session* const session = call.session != nullptr ? call.session : call.loop->FindSession(call.caller.client_id);
  return session != nullptr ? Visibility(*session->state().account) : result;
}

bool Visibility::ShowsMatches(uint32_t db, std::string_view pattern) const {
  const auto allows = [&](const Selector& selector) { return selector.AllowsReadingMatches(db, pattern); };
  return all_keys_ || (user_ != nullptr && std::ranges::any_of(user_->rules().selectors, allows));
}

bool Visibility::ShowsChannel(std::string_view channel, bool is_pattern) const {
  if (unrestricted_) return true;
  if (user_ == nullptr || !user_->AllowsChannel(channel, is_pattern)) return false;
  return !channel.starts_with(kKeyspaceChannels) || ShowsKeyspaceEvent(channel, "");
}

// The channel is __keyspace@DB__:KEY, or else __keyevent@DB__:EVENT with the key as the message.
bool Visibility::ShowsKeyspaceEvent(std::string_view channel, std::string_view message) const {
  if (all_keys_) return true;
  constexpr std::string_view kSeparator = "__:";
  const size_t begin = kKeyspaceChannels.size(), end = channel.find(kSeparator, begin);
  uint64_t db = 0;
  if (end == std::string_view::npos || !ParseUint64(channel.substr(begin, end - begin), &db)) return false;
  return ShowsKey(static_cast<uint32_t>(db),
                  channel.starts_with(kKeyeventChannels) ? message : channel.substr(end + kSeparator.size()));
}

Disclosure Visibility::OfCommand(CommandFootprint footprint) const {
  using Kind = CommandFootprint::Kind;
  const Kind kind = footprint.kind();
  const bool of_channels = kind == Kind::kChannels || kind == Kind::kPatterns;
  if (of_channels ? unrestricted_ : all_keys_) return Disclosure::kEverything;
  const bool trusted = all_keys_ || (user_ != nullptr && footprint.user_id() == user_->id());
  const auto shows = [&](std::string_view name) {
    if (kind == Kind::kPatterns && !trusted && MayNameAnyKey(name)) return false;
    return of_channels ? ShowsChannel(name, kind == Kind::kPatterns) : ShowsKey(footprint.db(), name);
  };
  if (user_ == nullptr || !footprint.AllNames(shows)) return Disclosure::kNothing;
  if (trusted) return Disclosure::kEverything;
  return kind == Kind::kAnything ? Disclosure::kNothing : Disclosure::kArguments;
}

}  // namespace skein::node
