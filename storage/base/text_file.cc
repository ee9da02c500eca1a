#include "storage/base/text_file.h"

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"

namespace skein::storage {
namespace {

std::string_view WithoutByteOrderMark(std::string_view text) {
  constexpr std::string_view kMark = "\xef\xbb\xbf";
  while (text.starts_with(kMark)) text.remove_prefix(kMark.size());
  return text;
}

}  // namespace

absl::StatusOr<std::string> ReadText(std::istream& in, const std::string& name, size_t max_bytes) {
  std::string text;
  char block[4096];
  while (text.size() <= max_bytes && in.read(block, sizeof block).gcount() > 0) text.append(block, in.gcount());
  if (in.bad()) return absl::InvalidArgumentError(name + " cannot be read");
  if (text.size() > max_bytes) {
    return absl::InvalidArgumentError(absl::StrCat(name, " is too large: the limit is ", max_bytes, " bytes"));
  }
  if (const size_t zero = text.find('\0'); zero != std::string::npos) {
    return absl::InvalidArgumentError(absl::StrCat(name, " is not text: line ", SplitLines({text.data(), zero}).size(),
                                                   " has a zero byte. If it is in UTF-16, save it as UTF-8"));
  }
  return std::string(WithoutByteOrderMark(text));
}

absl::StatusOr<std::string> ReadTextFile(const std::string& path, std::string_view what, size_t max_bytes) {
  const std::string name = std::string(what) + " '" + path + "'";
  if (std::error_code ignored; std::filesystem::is_directory(path, ignored)) {
    return absl::FailedPreconditionError(name + " is a directory");
  }
  std::ifstream in(path, std::ios::binary);
  if (in) return ReadText(in, name, max_bytes);
  const int error = errno;
  const std::string message = "can't open " + name + ": " + std::strerror(error);
  return error == ENOENT || error == ENOTDIR ? absl::NotFoundError(message) : absl::FailedPreconditionError(message);
}

std::vector<std::string_view> SplitLines(std::string_view text) {
  std::vector<std::string_view> lines;
  while (true) {
    const size_t end = text.find_first_of("\r\n");
    lines.push_back(WithoutByteOrderMark(text.substr(0, end)));
    if (end == std::string_view::npos) return lines;
    text.remove_prefix(end + (text.substr(end, 2) == "\r\n" ? 2 : 1));
  }
}

std::string ValueOfText(std::string_view text) {
  if (text.ends_with('\n')) text.remove_suffix(1);
  if (text.ends_with('\r')) text.remove_suffix(1);
  return std::string(WithoutByteOrderMark(text));
}

}  // namespace skein::storage
