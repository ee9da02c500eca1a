// Collections store integers in binary, so the text that they show for one is temporary. This keeps such texts.
#ifndef SKEIN_STORAGE_VALUES_KEPT_TEXTS_H_
#define SKEIN_STORAGE_VALUES_KEPT_TEXTS_H_

#include <array>
#include <cstddef>
#include <forward_list>
#include <string_view>

#include "storage/values/list_element.h"

namespace skein::storage {

class KeptTexts {
 public:
  // A view of the same text that is valid while this object lives and the collection does not change.
  std::string_view Keep(std::string_view shown) {
    if (!ListElement::MayBeNumber(shown)) return shown;
    if (free_ < shown.size()) free_ = chunks_.emplace_front().size();
    free_ -= shown.size();
    char* const copy = chunks_.front().data() + free_;
    return {copy, shown.copy(copy, shown.size())};
  }

 private:
  std::forward_list<std::array<char, 1016>> chunks_;
  size_t free_ = 0;  // at the start of the first chunk
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_KEPT_TEXTS_H_
