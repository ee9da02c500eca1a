#include "node/resp/client.h"

#include "storage/base/resp_array.h"

namespace skein::node {

std::string EncodeCommand(const std::vector<std::string>& arguments) {
  std::string text;
  storage::AppendResp({arguments.begin(), arguments.end()}, &text);
  return text;
}

ReplyLine ReplyLine::Find(std::string_view input, size_t max_size, Ending ending) {
  input = input.substr(0, max_size);
  for (size_t end = input.find('\n'); end != std::string_view::npos; end = input.find('\n', end + 1)) {
    if (end != 0 && input[end - 1] == '\r') return {State::kComplete, input.substr(0, end - 1), end + 1};
    if (ending == Ending::kLfOrCrLf) return {State::kComplete, input.substr(0, end), end + 1};
  }
  return {input.size() == max_size ? State::kTooLong : State::kIncomplete};
}

std::string WithoutEchoedArguments(std::string_view error) {
  return std::string(error.substr(0, error.find(", with args")));
}

bool RefusesConnection(std::string_view line) {
  return line.starts_with("-DENIED ") || line.starts_with("-ERR max number of clients");
}

void AuthHandshake::Add(const std::string& user, const std::string& password) {
  std::vector<std::string> arguments{"AUTH"};
  if (!user.empty()) arguments.push_back(user);
  arguments.push_back(password);
  attempts_.push_back({EncodeCommand(arguments), /*optional=*/false});
}

void AuthHandshake::AddOptional(const std::vector<std::string>& arguments) {
  if (!arguments.empty()) attempts_.push_back({EncodeCommand(arguments), /*optional=*/true});
}

void AuthHandshake::OnReply(bool accepted) {
  rejected_ = !accepted && !attempts_[next_].optional;
  accepted_optional_ = accepted && attempts_[next_].optional;
  next_ = accepted ? attempts_.size() : next_ + 1;
}

}  // namespace skein::node
