#ifndef SKEIN_STORAGE_SEARCH_INDEX_SPARE_CAPACITY_H_
#define SKEIN_STORAGE_SEARCH_INDEX_SPARE_CAPACITY_H_

#include <iterator>
#include <vector>

namespace skein::storage::search {

// Shrinks a vector that is less than a third full. Its own shrink_to_fit does nothing in a build without exceptions.
template <typename Element>
void ReleaseSpareCapacity(std::vector<Element>* elements) {
  if (elements->size() * 3 >= elements->capacity()) return;
  *elements =
      std::vector<Element>(std::make_move_iterator(elements->begin()), std::make_move_iterator(elements->end()));
}

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_SPARE_CAPACITY_H_
