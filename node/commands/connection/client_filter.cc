#include "node/commands/connection/client_filter.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "fmt/format.h"
#include "node/acl/access_control.h"
#include "node/api/node.h"
#include "node/commands/parse.h"
#include "node/config/config.h"

namespace skein::node {
namespace {

using Condition = ClientFilter::Condition;

// One option with its value. The parsers below write the error if they return no condition.
struct FilterOption {
  Condition Refuse(const std::string& error) const {
    call.reply->Error(error);
    return nullptr;
  }
  const char* prefix() const { return negated ? "NOT-" : ""; }

  const Call& call;
  std::string_view value;
  bool negated;
};

// An attribute that is not set equals nothing.
Condition Equals(std::string_view ListedClient::*field, std::string_view value) {
  return [field, value = std::string(value)](const ListedClient& c) { return !value.empty() && c.*field == value; };
}

template <std::string_view ListedClient::*kField>
Condition ByText(const FilterOption& o) {
  return Equals(kField, o.value);
}

Condition ByUser(const FilterOption& o) {
  if (o.call.node->acl()->Find(o.value) == nullptr) return o.Refuse(fmt::format("ERR No such user '{}'", o.value));
  return Equals(&ListedClient::user, o.value);
}

Condition ByType(const FilterOption& o) {
  constexpr std::pair<std::string_view, ClientType> kTypes[] = {
      {"normal", ClientType::kNormal}, {"master", ClientType::kPrimary},  {"primary", ClientType::kPrimary},
      {"slave", ClientType::kReplica}, {"replica", ClientType::kReplica}, {"pubsub", ClientType::kPubsub}};
  for (const auto& named : kTypes) {
    if (IsWord(o.value, named.first)) return [type = named.second](const ListedClient& c) { return c.type == type; };
  }
  return o.Refuse(fmt::format("ERR Unknown client type '{}'", o.value));
}

Condition ByIp(const FilterOption& o) {
  return [wanted = std::string(o.value)](const ListedClient& c) {
    std::string_view ip = c.addr.substr(0, c.addr.rfind(':'));
    if (ip.starts_with('[')) ip = ip.substr(1, ip.size() - 2);
    return ip == wanted;
  };
}

Condition ByDatabase(const FilterOption& o) {
  int64_t db;
  if (!ParseInt64(o.value, &db)) return o.Refuse(fmt::format("ERR {}DB is not an integer or out of range", o.prefix()));
  const int64_t last = int64_t{o.call.config->databases} - 1;
  if (db < 0 || db > last) return o.Refuse(fmt::format("ERR {}DB number should be between 0 and {}", o.prefix(), last));
  return [db](const ListedClient& c) { return c.db == db; };
}

Condition AtLeastSeconds(const FilterOption& o, std::string_view name, int64_t ListedClient::*field) {
  int64_t seconds;
  if (!ParseInt64(o.value, &seconds)) return o.Refuse(fmt::format("ERR {} is not an integer or out of range", name));
  if (seconds <= 0) return o.Refuse(fmt::format("ERR {} should be greater than 0", name));
  return [field, seconds](const ListedClient& c) { return c.*field >= seconds; };
}

Condition ByAge(const FilterOption& o) { return AtLeastSeconds(o, "maxage", &ListedClient::age); }

Condition ByIdleTime(const FilterOption& o) { return AtLeastSeconds(o, "idle", &ListedClient::idle); }

// The client must have every letter of the value.
template <typename Text>
Condition ByLetters(const FilterOption& o, std::string_view what, std::string_view negation, std::string_view known,
                    Text ListedClient::*field) {
  if (o.value.find_first_not_of(known) != std::string_view::npos) {
    return o.Refuse(
        fmt::format("ERR Unknown {} found in the {} filter: {}", what, o.negated ? negation : "provided", o.value));
  }
  std::string wanted;
  for (const char letter : known) {
    if (o.value.find(letter) != std::string_view::npos) wanted += letter;
  }
  return [field, wanted](const ListedClient& c) { return wanted.find_first_not_of(c.*field) == std::string::npos; };
}

Condition ByFlags(const FilterOption& o) {
  return ByLetters(o, "flags", "NOT-FLAGS", "OSMPxbtRBdcuAUreTIiEN", &ListedClient::flags);
}

Condition ByCapabilities(const FilterOption& o) {
  return ByLetters(o, "capa", "NOT-CAPA", "r", &ListedClient::capabilities);
}

Condition SkipCaller(const Call& call, bool skips) {
  return [skips, me = call.caller.client_id](const ListedClient& c) { return !skips || c.id != me; };
}

Condition BySkipMe(const FilterOption& o) {
  if (!IsWord(o.value, "yes") && !IsWord(o.value, "no")) return o.Refuse("ERR syntax error");
  return SkipCaller(o.call, IsWord(o.value, "yes"));
}

struct FilterRow {
  std::string_view name;
  bool negatable;
  Condition (*parse)(const FilterOption&);  // null for ID, which takes a list
};

constexpr FilterRow kFilterRows[] = {
    {"skipme", false, BySkipMe},
    {"id", true, nullptr},
    {"type", true, ByType},
    {"user", true, ByUser},
    {"addr", true, ByText<&ListedClient::addr>},
    {"laddr", true, ByText<&ListedClient::laddr>},
    {"name", true, ByText<&ListedClient::name>},
    {"lib-name", true, ByText<&ListedClient::lib_name>},
    {"lib-ver", true, ByText<&ListedClient::lib_ver>},
    {"ip", true, ByIp},
    {"db", true, ByDatabase},
    {"flags", true, ByFlags},
    {"capa", true, ByCapabilities},
    {"maxage", false, ByAge},
    {"idle", false, ByIdleTime},
};

// The row is null if the word is not an option.
std::pair<const FilterRow*, bool> FindFilterRow(std::string_view word) {
  const bool negated = IsWord(word.substr(0, 4), "not-");
  for (const FilterRow& row : kFilterRows) {
    if (IsWord(word.substr(negated ? 4 : 0), row.name) && (row.negatable || !negated)) return {&row, negated};
  }
  return {nullptr, false};
}

// Adds the IDs that follow argv[*at] to `ids`, and leaves *at on the last.
Condition ByIds(const FilterOption& o, ClientFilter::Use use, size_t* at,
                const std::shared_ptr<std::set<uint64_t>>& ids) {
  constexpr char kNotPositive[] = "ERR client-id should be greater than 0";
  const Args argv = o.call.argv;
  const bool lists = use == ClientFilter::Use::kList && !o.negated;
  // As in Redis, the last ID option of CLIENT KILL wins.
  if (use == ClientFilter::Use::kKill && !o.negated) ids->clear();
  const size_t first = *at + 1;
  for (int64_t id; *at + 1 < argv.size() && ParseInt64(argv[*at + 1], &id); ++*at) {
    if (id < 1 && !lists) return o.Refuse(kNotPositive);
    ids->insert(static_cast<uint64_t>(id));
  }
  const bool none = *at < first, junk_follows = *at + 1 < argv.size() && FindFilterRow(argv[*at + 1]).first == nullptr;
  if (lists && (none || junk_follows)) return o.Refuse("ERR Invalid client ID");
  if (none) return o.Refuse(o.negated ? "ERR syntax error" : kNotPositive);
  return [ids](const ListedClient& c) { return ids->contains(c.id); };
}

}  // namespace

std::optional<ClientFilter> ClientFilter::Parse(Call& call, Use use) {
  // An option that is repeated replaces its earlier condition.
  std::map<std::pair<const FilterRow*, bool>, Condition> conditions;
  conditions[FindFilterRow("skipme")] = SkipCaller(call, use == Use::kKill);
  const auto ids = std::make_shared<std::set<uint64_t>>(), excluded_ids = std::make_shared<std::set<uint64_t>>();
  for (size_t i = 2; i < call.argv.size(); ++i) {
    const auto [row, negated] = FindFilterRow(call.argv[i]);
    if (row == nullptr || i + 1 == call.argv.size()) {
      call.reply->SyntaxError();
      return std::nullopt;
    }
    const FilterOption option{call, call.argv[i + 1], negated};
    Condition condition =
        row->parse != nullptr ? row->parse(option) : ByIds(option, use, &i, negated ? excluded_ids : ids);
    if (condition == nullptr) return std::nullopt;
    if (row->parse != nullptr) ++i;
    conditions[{row, negated}] = negated ? Condition(std::not_fn(std::move(condition))) : std::move(condition);
  }
  ClientFilter filter;
  for (auto& [option, condition] : conditions) filter.conditions_.push_back(std::move(condition));
  return filter;
}

ClientFilter ClientFilter::OfAddress(std::string_view addr) {
  ClientFilter filter;
  filter.conditions_.push_back(Equals(&ListedClient::addr, addr));
  return filter;
}

bool ClientFilter::Matches(const ListedClient& client) const {
  return std::ranges::all_of(conditions_, [&client](const Condition& holds) { return holds(client); });
}

}  // namespace skein::node
