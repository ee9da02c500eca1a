// The inner loops of distances, in the best vector instructions that the processor has.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_KERNELS_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_KERNELS_H_

#include <array>
#include <cstddef>

namespace skein::storage::search::ann {

// Both arrays have `count` elements, at most 32,768, and are aligned as their type requires. Integers are summed
// exactly, FLOAT64 as double, and the other types as float. The order of additions is the same on every processor.
using Kernel = double (*)(const char* a, const char* b, size_t count);

struct Kernels {
  Kernel inner_product;
  Kernel squared_distance;
};

// The table is indexed by VectorType.
using KernelTable = std::array<Kernels, 6>;

const KernelTable& ChooseKernels();

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_KERNELS_H_
