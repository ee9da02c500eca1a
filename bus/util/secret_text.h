// The rules by which the node and all tools read a secret that a person has typed or saved. The functions are pure.
//
// Only what marks the beginning and end of a file is removed. Other stray characters remain part of the secret, because
// clients may be sending them, and the caller warns about them. No description contains any visible part of its text.
#ifndef SKEIN_BUS_UTIL_SECRET_TEXT_H_
#define SKEIN_BUS_UTIL_SECRET_TEXT_H_

#include <optional>
#include <string>
#include <string_view>

namespace skein::bus {

// Returns the text of a file without its UTF-8 byte order mark and its final LF, CR LF or CR.
std::string WithoutFileMarks(std::string_view text);

// Says what an editor or a web page has probably added to the secret, such as "ends with blank lines". Returns an empty
// string if there is nothing of that kind.
std::string DescribeStrayCharacters(std::string_view secret);
// Returns a complete warning about those characters, or an empty string. `subject` names the secret, as in "the value
// of requirepass".
std::string StrayCharacterWarning(std::string_view subject, std::string_view secret);

// A character that looks like a space or like nothing, but does not separate words.
struct InvisibleCharacter {
  size_t offset;     // of its first byte
  std::string name;  // such as "a no-break space (U+00A0)"
};
// Returns the first invisible character in `text`, if there is one.
std::optional<InvisibleCharacter> FindInvisibleCharacter(std::string_view text);
// Returns a sentence that describes the first invisible character in a line of directives or rules and gives the
// remedy. Returns an empty string if there is no such character.
std::string InvisibleCharacterAdvice(std::string_view line);
// Truncates a word at its first invisible character, for use in an error message. The remainder was meant as separate
// words, and may be a password.
std::string UpToInvisibleCharacter(std::string_view word);

}  // namespace skein::bus

#endif  // SKEIN_BUS_UTIL_SECRET_TEXT_H_
