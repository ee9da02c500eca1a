#include "ops/admin/base/output.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>

#include "fmt/format.h"
#include "storage/base/utf8.h"

namespace skein::admin {
namespace {

using storage::MutexLock;

constexpr size_t kBarWidth = 30;

double Share(uint64_t done, uint64_t total) {
  return total == 0 ? 0 : std::min(1.0, static_cast<double>(done) / static_cast<double>(total));
}

// A line that wraps could not be replaced.
size_t ProgressWidth() {
  winsize size{};
  return ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 1 ? size.ws_col - 1 : 79;
}

std::string_view Variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

}  // namespace

std::string NumberText(uint64_t number) {
  std::string text = std::to_string(number);
  for (size_t at = text.size(); at > 3; at -= 3) text.insert(at - 3, ",");
  return text;
}

std::string ShortSizeText(uint64_t bytes) { return bytes < 1024 ? std::to_string(bytes) + " B" : SizeText(bytes); }

std::string DurationText(double seconds) {
  if (seconds < 1) return fmt::format("{:.0f} ms", seconds * 1000);
  if (seconds < 120) return fmt::format("{:.1f} s", seconds);
  return fmt::format("{} min {:02} s", std::llround(seconds) / 60, std::llround(seconds) % 60);
}

std::string BarText(uint64_t done, uint64_t total) {
  return fmt::format("[{:.<{}}]", std::string(static_cast<size_t>(Share(done, total) * kBarWidth), '#'), kBarWidth);
}

std::string SafeText(std::string_view text) {
  std::string safe;
  while (!text.empty()) {
    const auto byte = static_cast<unsigned char>(text[0]);
    const size_t length = storage::Utf8Length(text);
    const bool c1_control = length == 2 && byte == 0xc2 && static_cast<unsigned char>(text[1]) < 0xa0;
    const bool escaped = length == 0 || c1_control || byte == 0x7f || (byte < ' ' && byte != '\n');
    safe += escaped ? fmt::format("\\x{:02x}", byte) : std::string(text.substr(0, length));
    text.remove_prefix(escaped ? 1 : length);
  }
  return safe;
}

bool OutputIsTerminal() { return isatty(STDOUT_FILENO) != 0; }

std::string Paint(std::string_view text, Style style) {
  static const bool colored = OutputIsTerminal() && Variable("NO_COLOR").empty() && Variable("TERM") != "dumb";
  return colored ? fmt::format("\x1b[{}m{}\x1b[0m", static_cast<int>(style), text) : std::string(text);
}

bool CanDrawUnicode() {
  for (const char* name : {"LC_ALL", "LC_CTYPE", "LANG"}) {
    const std::string_view locale = Variable(name);
    if (locale.empty()) continue;
    return locale == "C" || locale == "POSIX" || locale.find("UTF") != std::string_view::npos ||
           locale.find("utf") != std::string_view::npos;
  }
  return true;
}

void Output::ClearProgress() {
  if (progress_shown_) console_->Err("\r\x1b[K");
  progress_shown_ = false;
}

void Output::Write(std::string_view bytes) {
  if (json_) return;
  const MutexLock lock(&mutex_);
  ClearProgress();
  console_->Out(bytes);
}

void Output::Say(std::string_view text) { Write(SafeText(text) + "\n"); }

void Output::Warn(std::string_view text) {
  const MutexLock lock(&mutex_);
  ClearProgress();
  console_->Err(SafeText(text) + "\n");
}

void Output::Result(const Json& document) {
  if (!json_) return;
  const MutexLock lock(&mutex_);
  ClearProgress();
  has_result_ = true;
  console_->Out(document.Text() + "\n");
}

bool Output::has_result() const {
  const MutexLock lock(&mutex_);
  return has_result_;
}

void Output::Progress(std::string_view text) {
  if (!shows_progress()) return;
  const MutexLock lock(&mutex_);
  if (text.empty()) return ClearProgress();
  console_->Err("\r" + SafeText(text.substr(0, ProgressWidth())) + "\x1b[K");
  progress_shown_ = true;
}

void Output::Progress(std::string_view label, uint64_t done, uint64_t total, std::string_view detail) {
  if (!shows_progress()) return;
  Progress(fmt::format("{} {} {:3.0f} % {}", label, BarText(done, total), Share(done, total) * 100, detail));
}

bool Output::Confirm(std::string_view question) {
  const std::string prompt = SafeText(question) + " [y/N] ";
  Progress("");
  Write(prompt);
  const bool yes = console_->Ask(json_ ? prompt : "");
  if (!console_->CanAsk()) json_ ? Warn("") : Say("");  // no terminal has echoed the end of the line
  return yes;
}

}  // namespace skein::admin
