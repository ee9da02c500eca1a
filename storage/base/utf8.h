// UTF-8, through utf8proc. The functions are pure.
#ifndef SKEIN_STORAGE_BASE_UTF8_H_
#define SKEIN_STORAGE_BASE_UTF8_H_

#include <cstddef>
#include <string>
#include <string_view>

namespace skein::storage {

// How many bytes the UTF-8 character at the front has (RFC 3629); 0 if there is none.
size_t Utf8Length(std::string_view bytes);

// Names the first byte of `text` that is not UTF-8, or its first control character, format character or separator
// other than a space or tab, as in "an invisible character (U+00A0)". Returns an empty string if there is none.
std::string NameInvisibleCharacter(std::string_view text);
// Returns `word` with "..." in place of that character and the rest, which may be a password that was meant to follow.
std::string VisibleExcerpt(std::string_view word);
// Returns a warning if `secret` has characters that its owner cannot see, and otherwise an empty string. The warning
// starts with `subject`, such as "the value of requirepass", and shows no visible part of the secret.
std::string StrayCharacterWarning(std::string_view subject, std::string_view secret);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_UTF8_H_
