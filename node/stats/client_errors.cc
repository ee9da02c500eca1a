#include "node/stats/client_errors.h"

#include <algorithm>
#include <initializer_list>

namespace skein::node {
namespace {

ErrorKind KindOfErrorCode(std::string_view code, ErrorOrigin origin) {
  const auto is_any = [code](std::initializer_list<std::string_view> codes) {
    return std::ranges::find(codes, code) != codes.end();
  };
  if (is_any({"MOVED", "ASK", "REDIRECT"})) return ErrorKind::kRedirection;
  if (is_any({"OOM", "MISCONF", "NOREPLICAS"})) return ErrorKind::kFailure;
  if (is_any({"CLUSTERDOWN", "MASTERDOWN", "READONLY", "INDOUBT"})) return ErrorKind::kPassing;
  if (origin == ErrorOrigin::kScript) return ErrorKind::kMistake;
  if (is_any({"TRYAGAIN", "LOADING", "UNBLOCKED"})) return ErrorKind::kPassing;
  if (code == "WRONGPASS") return ErrorKind::kDenial;
  if (origin == ErrorOrigin::kCommand || is_any({"EXECABORT", "NOSCRIPT", "WRONGTYPE"})) return ErrorKind::kMistake;
  return is_any({"ERR", "NOAUTH", "NOPERM", "CROSSSLOT"}) ? ErrorKind::kDenial : ErrorKind::kFailure;
}

}  // namespace

ClientError ClassifyError(std::string_view message, ErrorOrigin origin) {
  constexpr std::string_view kDiscarded = "EXECABORT Transaction discarded because of: ";
  constexpr size_t kCodeBytes = 32, kExampleBytes = 240;
  if (message.starts_with(kDiscarded)) message.remove_prefix(kDiscarded.size());
  message = message.substr(0, kExampleBytes);
  message = message.substr(0, message.find('\r'));
  const std::string_view code = message.substr(0, std::min(message.find(' '), kCodeBytes));
  const ErrorKind kind = message.ends_with("via CLIENT UNBLOCK") ? ErrorKind::kMistake : KindOfErrorCode(code, origin);
  const bool quotable = origin != ErrorOrigin::kScript && (kind == ErrorKind::kPassing || kind == ErrorKind::kFailure);
  return {kind, code, quotable ? message : code};
}

bool DenialStreak::Add(uint64_t successes, int64_t now_ms) {
  constexpr int64_t kStreakMs = 30'000, kStreakGapMs = 5000;
  constexpr uint64_t kStreakCalls = 20;
  if (count_ == 0 || successes != successes_ || now_ms - last_ms_ > kStreakGapMs) {
    successes_ = successes;
    count_ = 0;
    began_ms_ = now_ms;
  }
  last_ms_ = now_ms;
  return ++count_ >= kStreakCalls && now_ms - began_ms_ >= kStreakMs;
}

}  // namespace skein::node
