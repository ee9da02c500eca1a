#include "node/config/shutdown_options.h"

#include <utility>

#include "node/config/text.h"

namespace skein::node {
namespace {

constexpr std::pair<std::string_view, bool ShutdownOptions::*> kShutdownOptions[] = {
    {"save", &ShutdownOptions::save},   {"nosave", &ShutdownOptions::nosave}, {"now", &ShutdownOptions::now},
    {"force", &ShutdownOptions::force}, {"safe", &ShutdownOptions::safe},     {"failover", &ShutdownOptions::failover},
};

}  // namespace

bool ShutdownOptions::Set(std::string_view name) {
  for (const auto& [known, option] : kShutdownOptions) {
    if (!SameName(name, known)) continue;
    this->*option = true;
    return true;
  }
  return false;
}

std::string ShutdownOptions::Text() const {
  std::string text;
  for (const auto& [name, option] : kShutdownOptions) {
    if (this->*option) Append(&text, text.empty() ? "" : " ", name);
  }
  return text.empty() ? "default" : text;
}

}  // namespace skein::node
