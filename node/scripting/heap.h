// The allocator of one Lua VM, which counts and limits its memory.
//
// Each script run allocates and frees a few small tables and strings, so small blocks are cached by size class.
#ifndef SKEIN_NODE_SCRIPTING_HEAP_H_
#define SKEIN_NODE_SCRIPTING_HEAP_H_

#include <array>
#include <cstddef>
#include <cstdint>

namespace skein::node::lua {

class Heap {
 public:
  Heap() = default;
  Heap(const Heap&) = delete;
  Heap& operator=(const Heap&) = delete;
  ~Heap();

  // As lua_Alloc.
  void* Resize(void* block, size_t old_size, size_t new_size);
  size_t used() const { return used_; }
  void set_limit(size_t bytes) { limit_ = bytes; }

 private:
  static constexpr size_t kStep = 16, kMaxSmall = 256;
  static constexpr size_t kMaxSpareBytes = 256u << 10;
  struct Spare {
    Spare* next;
  };
  static size_t ClassOf(size_t size) { return (size + kStep - 1) / kStep; }
  void* Take(size_t size);
  void Give(void* block, size_t size);

  size_t used_ = 0, limit_ = SIZE_MAX, spare_bytes_ = 0;
  std::array<Spare*, kMaxSmall / kStep + 1> spare_{};
};

}  // namespace skein::node::lua

#endif  // SKEIN_NODE_SCRIPTING_HEAP_H_
